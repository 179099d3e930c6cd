// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/net/names/host_names.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "lvsd/base/messages.hpp"
#include "lvsd/net/names/resolver.hpp"

namespace lvs::director {
namespace {

using std::chrono::seconds;

constexpr Duration kShortestPause = seconds(2), kLongestPause = seconds(30), kAfterFailure = seconds(5);
constexpr Duration kPausePerName = std::chrono::milliseconds(30);  // each lookup starts a process

std::optional<resolver::Answer> answer_in(const runner::CommandEnd& end, const model::HostKey& key) {
    return end.is_success() ? resolver::parse_answer(end.output, key) : std::nullopt;
}

std::string describe(const std::vector<model::HostRecord>& records) {
    constexpr std::size_t kShown = 5;
    std::vector<std::string> shown;
    for (const auto& each : std::span(records).first(std::min(records.size(), kShown)))
        shown.push_back(each.port == 0 ? to_string(each.address) : to_string(Endpoint{each.address, each.port}));
    return fmt::format("{}{}", fmt::join(shown, ", "),
                       records.size() > kShown ? fmt::format(" and {} more", records.size() - kShown) : "");
}

std::string describe_failed_lookup(const model::HostKey& key, const runner::CommandEnd& end,
                                   const std::string& result) {
    using enum resolver::LookupStatus;
    const auto ended_with = [&end](resolver::LookupStatus status) {
        return end.how == runner::CommandEnd::How::exited && end.number == static_cast<int>(status);
    };
    if (ended_with(no_address)) return fmt::format("{} has no {} address; {}", key.name, to_string(key.family), result);

    std::string why;
    if (ended_with(no_name))
        why = "the name does not exist";
    else if (ended_with(no_answer))
        why = "no name server gave a response";
    else if (ended_with(too_many))
        why = "it has too many addresses";
    else if (answer_in(end, key))
        why = "the name server no longer answers by TCP";
    else
        why = "lvsd-resolver " + to_string(end);

    const auto where = key.name_servers.empty() ? "" : " at " + key.name_servers;
    return fmt::format("{} cannot be looked up{}, {}: {}", key.name, where, result, why);
}

}  // namespace

std::vector<model::HostRecord> records_in(const runner::CommandEnd& answer, const model::HostKey& key) {
    return answer_in(answer, key).value_or(resolver::Answer{}).records;
}

model::HostAddresses HostNames::known_for(const Wanted& wanted) const {
    model::HostAddresses addresses;
    for (const auto& [key, records] : known()) {
        if (wanted.contains(key)) {
            addresses[key] = records;
            continue;
        }

        const model::HostKey first{key.name, key.family, key.is_srv};
        for (auto next = wanted.lower_bound(first); next != wanted.end() && next->first.name == key.name; ++next)
            if (next->first.family == key.family && next->first.is_srv == key.is_srv)
                addresses.emplace(next->first, records);
    }
    return addresses;
}

void HostNames::configure(const Wanted& wanted) {
    const auto is_unwanted = [&wanted](const auto& entry) { return !wanted.contains(entry.first); };
    std::erase_if(names_, is_unwanted);
    if (auto next = known_for(wanted); next != known()) known_.edit() = std::move(next);

    waiting_ = 0;
    for (const auto& [key, resolve] : wanted) {
        auto& name = names_[key];
        name.resolve = resolve;
        name.is_asked = true;
        name.needs_tcp = false;
        name.due = Time::max();
        waiting_ += name.was_answered ? 0 : 1;
    }
    due_ = Time::max();
}

bool HostNames::is_waiting_for_address() const {
    return std::ranges::any_of(
        names_, [this](const auto& entry) { return !entry.second.was_answered && !known().contains(entry.first); });
}

void HostNames::on_answer(Time now, const model::HostKey& key, const runner::CommandEnd& end,
                          std::vector<events::Event>& out) {
    using Transport = resolver::Answer::Transport;
    const auto found = names_.find(key);
    if (found == names_.end() || !found->second.is_asked) return;

    auto& name = found->second;
    name.is_asked = false;
    if (!name.was_answered) --waiting_;
    name.was_answered = true;

    auto answer = answer_in(end, key);
    if (answer && name.needs_tcp && answer->transport == Transport::tcp_failed) answer.reset();

    const auto shortest = std::max(kShortestPause, std::ssize(names_) * kPausePerName);
    const Duration pause = answer ? std::min<Duration>(seconds(answer->ttl), kLongestPause) : kAfterFailure;
    if (!answer || name.resolve == model::Resolve::follow) name.due = now + std::max(pause, shortest);
    due_ = std::min(due_, name.due);

    const auto emit = [&](Level level, std::string message) {
        out.push_back(events::daemon_event(ev::host_name, level, std::move(message), {{"host", key.name}}));
    };
    const auto current = known().find(key);
    const bool had_failed = !name.failure.empty();
    if (!answer) {
        const auto result =
            current != known().end() ? "keeping " + describe(current->second) : "the server is not used";
        name.failure = describe_failed_lookup(key, end, result);
        if (!had_failed) emit(Level::warning, name.failure);
        return;
    }

    name.needs_tcp = answer->transport == Transport::tcp;
    const bool is_new = current == known().end() || current->second != answer->records;
    name.failure.clear();
    if (had_failed || is_new) emit(Level::notice, fmt::format("{} is {}", key.name, describe(answer->records)));
    if (is_new) known_.edit().insert_or_assign(key, std::move(answer->records));
}

std::vector<model::HostKey> HostNames::take_due(Time now) {
    std::vector<model::HostKey> keys;
    if (now < due_) return keys;

    due_ = Time::max();
    for (auto& [key, name] : names_) {
        if (name.due <= now) {
            name.is_asked = true;
            name.due = Time::max();
            keys.push_back(key);
        }
        due_ = std::min(due_, name.due);
    }
    return keys;
}

std::vector<std::string> HostNames::failures() const {
    std::vector<std::string> out;
    for (const auto& [key, name] : names_)
        if (!name.failure.empty()) out.push_back(name.failure);
    return out;
}

}  // namespace lvs::director
