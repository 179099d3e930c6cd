// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/timeline/timeline.hpp"

#include <algorithm>

#include "lvsd/base/messages.hpp"
#include "lvsd/config/model/states.hpp"
#include "lvsd/status/user.hpp"

namespace lvs::timeline {
namespace {

// A drain and its end lead a server through these states. A failure and a recovery need none of them.
bool is_state_of_drain(std::string_view word) {
    using enum model::ServerState;
    const auto state = model::from_word<model::ServerState>(word);
    return state == draining || state == drained || state == starting;
}

Quota quota_of(const events::Event& event) {
    using events::Subject;
    const auto has = [&event](std::string_view name) {
        return std::ranges::any_of(event.details, [name](const auto& detail) { return detail.first == name; });
    };

    if (has("user") || event.name() == ev::override_changed.name) return Quota::operators;
    if (event.name() == ev::alert.name) return Quota::directors;
    if (event.name() == ev::server_state.name && (is_state_of_drain(event.from) || is_state_of_drain(event.to)))
        return Quota::drains;

    const bool is_frequent = has("service") || event.subject == Subject::check || event.subject == Subject::table;
    return is_frequent ? Quota::servers : Quota::directors;
}

// The consequences of a command, such as a server's new state, name no user. They count for their service, so an
// account with `may_drain` cannot push out the events of other services with them.
std::string owner_of(const events::Event& event) {
    std::string owner;
    for (const auto& [name, value] : event.details) {
        if (name == "user") return "account " + status::account_of(value);
        if (name == "service" && !value.empty()) owner = "service " + value;
    }
    return owner;
}

}  // namespace

std::uint64_t microseconds_of(status::WallTime time) {
    return static_cast<std::uint64_t>(std::max<std::int64_t>(time.time_since_epoch().count() / 1000, 0));
}

Record record_of(const events::Event& event, std::uint64_t run, const std::string& director) {
    return {run,
            event.sequence,
            director,
            microseconds_of(event.time),
            static_cast<std::uint32_t>(quota_of(event)),
            events::to_json(event),
            owner_of(event)};
}

std::size_t bytes_of(const Record& record) {
    return record.json.size() + record.director.size() + record.owner.size();
}

// The answer was under way for some part of the round trip. So the difference of the clocks lies in a known range.
void correct_times(cluster::Events& answer, Time asked, Clocks now) {
    constexpr std::int64_t kTolerance = 1'000'000;
    const auto bounded = [](std::uint64_t time) {
        return static_cast<std::int64_t>(std::min<std::uint64_t>(time, INT64_MAX / 1000));
    };

    const auto round_trip = std::max(now.monotonic - asked - answer.held, Duration{}).count() / 1000;
    const auto least = bounded(answer.now) - bounded(microseconds_of(now.wall));
    const auto ahead = std::clamp<std::int64_t>(0, least, least + round_trip);
    if (ahead >= -kTolerance && ahead <= kTolerance) return;

    for (auto& record : answer.records)
        if (record.run == answer.run)
            record.time = static_cast<std::uint64_t>(std::max<std::int64_t>(bounded(record.time) - ahead, 0));
}

}  // namespace lvs::timeline
