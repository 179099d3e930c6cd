// SPDX-License-Identifier: GPL-2.0-or-later
//
// An event that lvsctl has read from D-Bus, and its line. Private to lvs_ctl.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "lvsd/status/events.hpp"
#include "lvsd/tools/ctl/ctl.hpp"

namespace lvs::ctl {

struct WatchedEvent {
    events::Event event;  // without id: a newer lvsd may have events that this lvsctl does not know
    std::string name;
};

struct Context;

// An empty member filters nothing. The lists have shell patterns.
struct EventFilter {
    std::vector<std::string> events;
    std::vector<std::string> objects;
    std::vector<std::string> users;
    status::WallTime since{};

    friend bool operator==(const EventFilter&, const EventFilter&) = default;
};

// Prints the `last` events of this director that pass `filter`. With `follows` it goes on until lvsd stops. Returns
// the exit status. In watch.cpp.
[[nodiscard]] int print_local_events(const Context& context, const EventFilter& filter, std::uint64_t last,
                                     bool follows);

// Returns the value of the detail `name`, or an empty text.
[[nodiscard]] std::string detail_in(const events::Event& event, std::string_view name);

// These parse the words of an event. An unknown word gives Level::notice, or Subject::table.
[[nodiscard]] Level level_of(std::string_view word);
[[nodiscard]] events::Subject subject_of(std::string_view word);

// Returns the local time with milliseconds: "2026-11-22 15:04:05.123".
[[nodiscard]] std::string event_time(status::WallTime time);

// Returns at most `count` of the last events of lvsd, the oldest first. Fails if lvsd cannot be reached, refuses, or
// misses the deadline. In watch.cpp.
[[nodiscard]] Result<std::vector<WatchedEvent>> past_events(const Source& source, std::uint64_t count,
                                                            std::uint64_t deadline_us = MethodCall{}.deadline_us);

// Returns true if the event is not older than `since`, and matches a pattern of each list that is not empty. `objects`
// also applies to the event's service and server.
[[nodiscard]] bool passes(const EventFilter& filter, const WatchedEvent& watched);

// Returns an event as one line, such as this one:
// "2026-11-22 15:04:05.123  42  warning  server-state  10.0.0.7:80 is down (up, connection refused)
//                           service=web"
[[nodiscard]] std::string watch_line(const WatchedEvent& watched, const View& view);

// Returns the event as a sentence, in the colour of its level.
[[nodiscard]] Cell event_cell(const events::Event& event);

// The last few events of these services, virtual routers and servers ("web 10.0.0.7:80"), as sentences. It has a title
// and at most ten events, without those of checks. Empty: there are none.
[[nodiscard]] std::string last_events_text(const std::vector<WatchedEvent>& events, const std::set<std::string>& names,
                                           const View& view);

// Returns the event as one line of JSON, with a line end.
[[nodiscard]] std::string watch_json(const WatchedEvent& watched);

}  // namespace lvs::ctl
