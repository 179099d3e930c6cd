// SPDX-License-Identifier: GPL-2.0-or-later
//
// The panels that lvsctl top shows below its table on a large terminal. Pure. Private to lvs_ctl.
//
// A panel is a title line and its rows, the most important first. It is empty if it has no rows.
#pragma once

#include <span>
#include <vector>

#include "lvsd/tools/ctl/watch.hpp"

namespace lvs::ctl {

// The new connections of the last minute, as bars of several lines. `is_utf8`: the terminal has block characters. It is
// empty if all rates are 0, or if `width` is too small.
[[nodiscard]] Lines chart_panel(const status::Service& service, std::size_t width, bool is_utf8);

// Returns one row for each route of the HTTP services, with its requests, errors and response time.
[[nodiscard]] Lines routes_panel(const status::Services& services, std::size_t width);

// The events of this service and its servers. An empty name means all events. The newest comes first. Events of checks
// and debug events are left out.
[[nodiscard]] Lines events_panel(std::span<const WatchedEvent> events, std::string_view service, const View& view);

// Returns one row for each revision of the configuration, the newest first.
[[nodiscard]] Lines history_panel(std::span<const status::Revision> history, const View& view);

// The panels, each after an empty line, in at most `room` lines. They share the room equally, and lose their last rows.
[[nodiscard]] Lines stack_panels(std::vector<Lines> panels, std::size_t room);

}  // namespace lvs::ctl
