// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/host_names.hpp"

#include <fmt/core.h>
#include <algorithm>
#include <utility>

#include "lvsd/base/messages.hpp"
#include "lvsd/runner/resolver.hpp"

namespace lvs::director {
namespace {

constexpr Duration kAskAgain = std::chrono::seconds(30);

std::optional<runner::AddressChoice> choice_in(const runner::CommandEnd& answer, Family family) {
    return answer.is_success() ? runner::parse_choice(answer.output, family) : std::nullopt;
}

std::string describe_failed_lookup(const model::HostKey& key, const runner::CommandEnd& end,
                                   const std::optional<IpAddress>& current) {
    const auto ended_with = [&end](runner::LookupStatus status) {
        return end.how == runner::CommandEnd::How::exited && end.number == static_cast<int>(status);
    };
    const auto result = current ? "keeping " + to_string(*current) : "the server is not used";
    if (ended_with(runner::LookupStatus::no_address))
        return fmt::format("{} has no {} address; {}", key.first, to_string(key.second), result);
    const auto why = ended_with(runner::LookupStatus::no_name)     ? "the name does not exist"
                     : ended_with(runner::LookupStatus::no_answer) ? "no name server gave a response"
                                                                   : "lvsd-resolver " + to_string(end);
    return fmt::format("{} cannot be looked up, {}: {}", key.first, result, why);
}

}  // namespace

std::optional<IpAddress> address_in(const runner::CommandEnd& answer, Family family) {
    const auto choice = choice_in(answer, family);
    return choice ? std::optional(choice->address) : std::nullopt;
}

void HostNames::configure(Time now, const model::Config& config) {
    const auto wanted = host_names_in(config);
    std::erase_if(names_, [&wanted](const auto& entry) { return !wanted.contains(entry.first); });
    std::erase_if(known_, [&wanted](const auto& entry) { return !wanted.contains(entry.first); });
    waiting_ = 0;
    for (const auto& [key, resolve] : wanted) {
        auto& name = names_[key];
        name.resolve = resolve;
        name.is_asked = true;
        waiting_ += name.was_answered ? 0 : 1;
    }
    due_ = now + kAskAgain;
}

std::optional<IpAddress> HostNames::address_of(const model::HostKey& key) const {
    const auto found = known_.find(key);
    return found == known_.end() ? std::nullopt : std::optional(found->second);
}

bool HostNames::is_waiting_for_address() const {
    return std::ranges::any_of(
        names_, [this](const auto& entry) { return !entry.second.was_answered && !known_.contains(entry.first); });
}

bool HostNames::on_answer(const model::HostKey& key, const runner::CommandEnd& answer,
                          std::vector<events::Event>& out) {
    const auto found = names_.find(key);
    if (found == names_.end() || !std::exchange(found->second.is_asked, false)) return false;
    auto& name = found->second;
    if (!std::exchange(name.was_answered, true)) --waiting_;
    const auto current = address_of(key);
    const auto choice = choice_in(answer, key.second);
    const auto emit = [&](Level level, std::string message) {
        out.push_back(events::daemon_event(ev::host_name, level, std::move(message), {{"host", key.first}}));
    };
    if (!std::exchange(name.has_failed, !choice) && !choice)
        emit(Level::warning, describe_failed_lookup(key, answer, current));
    if (!choice) return false;
    known_.insert_or_assign(key, choice->address);
    if (choice->address != current) emit(Level::notice, fmt::format("{} is {}", key.first, to_string(choice->address)));
    if (!std::exchange(name.has_several, choice->count > 1) && choice->count > 1)
        emit(Level::warning, fmt::format("{} has {} addresses, but a name is one server: lvsd uses only {}, even if it "
                                         "is down; write one server for each address",
                                         key.first, choice->count, to_string(choice->address)));
    return choice->address != current;
}

std::vector<model::HostKey> HostNames::take_due(Time now) {
    std::vector<model::HostKey> out;
    if (now < due_) return out;
    due_ = now + kAskAgain;
    for (auto& [key, name] : names_)
        if (name.resolve == model::Resolve::follow || name.has_failed || !known_.contains(key)) {
            name.is_asked = true;
            out.push_back(key);
        }
    return out;
}

}  // namespace lvs::director
