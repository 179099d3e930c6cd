// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/drivers/resolver.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "lvsd/base/messages.hpp"
#include "lvsd/runner/resolver.hpp"

namespace lvs::director {
namespace {

constexpr Duration kAskAgain = std::chrono::seconds(30);
constexpr Duration kTimeout = std::chrono::seconds(10);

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

void Resolver::configure(const model::Config& config, runner::Runner& runner) {
    runner_ = &runner;
    const auto wanted = host_names_in(config);
    std::erase_if(names_, [&wanted](const auto& entry) { return !wanted.contains(entry.first); });
    std::erase_if(known_, [&wanted](const auto& entry) { return !wanted.contains(entry.first); });
    for (const auto& [key, resolve] : wanted) {
        names_[key].resolve = resolve;
        ask(key);
    }
    ask_later();
}

bool Resolver::is_waiting() const {
    return std::ranges::any_of(names_, [](const auto& entry) { return !entry.second.was_asked; });
}

void Resolver::stop() {
    timer_.cancel();
    names_.clear();
}

void Resolver::ask(const model::HostKey& key) {
    const auto& [name, family] = key;
    const auto* version = family == Family::ipv4 ? "4" : "6";
    const auto task = fmt::format("host/{}/{}", version, name);
    runner::Command command{.argv = {program_, name, version}, .timeout = kTimeout};  // it drops its privileges itself
    if (const auto current = known_.find(key); current != known_.end())
        command.argv.push_back(to_string(current->second));
    runner_->cancel(task);
    runner_->run(task, std::move(command), [this, key](const runner::CommandEnd& end) { on_answer(key, end); });
}

void Resolver::on_answer(const model::HostKey& key, const runner::CommandEnd& end) {
    const auto name = names_.find(key);
    if (name == names_.end()) return;
    const auto before = known_.find(key);
    const auto current = before == known_.end() ? std::nullopt : std::optional(before->second);
    const auto choice = end.is_success() ? runner::parse_choice(end.output, key.second) : std::nullopt;
    const bool is_first = !std::exchange(name->second.was_asked, true);
    const auto emit = [&](Level level, std::string message) {
        callbacks_.emit(events::daemon_event(ev::host_name, level, std::move(message), {{"host", key.first}}));
    };
    const bool had_failed = std::exchange(name->second.has_failed, !choice);
    if (!choice && !had_failed) emit(Level::warning, describe_failed_lookup(key, end, current));
    const bool is_new = choice && choice->address != current;
    if (is_new) {
        known_.insert_or_assign(key, choice->address);
        emit(Level::notice, fmt::format("{} is {}", key.first, to_string(choice->address)));
    }
    if (choice && !std::exchange(name->second.has_several, choice->count > 1) && choice->count > 1)
        emit(Level::warning, fmt::format("{} has {} addresses, but a name is one server: lvsd uses only {}, even if it "
                                         "is down; write one server for each address",
                                         key.first, choice->count, to_string(choice->address)));
    if (is_new || is_first) callbacks_.on_change();
}

void Resolver::ask_later() {
    if (names_.empty()) return timer_.cancel(), void();
    timer_.expires_after(kAskAgain);
    timer_.async_wait([this](error_code error) {
        if (error) return;
        for (const auto& [key, name] : names_)
            if (name.resolve == model::Resolve::follow || name.has_failed || !known_.contains(key)) ask(key);
        ask_later();
    });
}

}  // namespace lvs::director
