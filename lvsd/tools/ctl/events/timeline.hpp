// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads the cluster's timeline from lvsd, for lvsctl events. Private to lvs_ctl.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "lvsd/tools/ctl/watch.hpp"

namespace lvs::ctl {

struct TimelineEvent {
    WatchedEvent watched{};
    std::string director{};
    Duration clock_ahead{};         // lvsd has corrected its time by this much
    bool is_of_former_run = false;  // the director that has answered made it before its last start
    std::string json{};
};
struct Timeline {
    std::vector<TimelineEvent> events;  // the oldest first
    std::vector<std::string> notes;     // sentences on events that may be missing
};

// Returns one page of events, in the JSON of the method Timeline() (lvsd/api/dbus/api.md).
using ReadPage = std::function<Result<std::string>(const events::Query&)>;

// Returns the last `count` wanted events in the span of `query`. Fails with the error of `read_page`, or with
// bad_message for a malformed page.
[[nodiscard]] Result<Timeline> read_timeline(const ReadPage& read_page, events::Query query, std::uint64_t count,
                                             const std::function<bool(const TimelineEvent&)>& is_wanted);

// Calls read_timeline() with the pages of the running lvsd. `deadline_us` applies to each page. It also fails if lvsd
// cannot be reached, and with operation_canceled if lvsd refuses.
[[nodiscard]] Result<Timeline> fetch_timeline(const Source& source, events::Query query, std::uint64_t count,
                                              const std::function<bool(const TimelineEvent&)>& is_wanted,
                                              std::uint64_t deadline_us = MethodCall{}.deadline_us);

// Reads a local time: "3am", "3:30pm" or "03:30:15" (the last one before `now`); "today", "yesterday" or "2026-11-22",
// each also with a time; "2h", "-2h" or "2 hours ago"; "now"; "@1795000000". Absent: it is none of these.
[[nodiscard]] std::optional<status::WallTime> parse_past_time(std::string text, status::WallTime now);

}  // namespace lvs::ctl
