// SPDX-License-Identifier: GPL-2.0-or-later
//
// Formats values of the state as cells of a table, the same way in every table. Pure. Private to lvs_ctl.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "lvsd/ctl/ctl.hpp"

namespace lvs::ctl {

[[nodiscard]] Style style_of(state::RouterState value);
[[nodiscard]] Style style_of(state::ServerState value);
[[nodiscard]] Style style_of(state::ServiceState value);
[[nodiscard]] Style style_of(state::CheckState value);

template <class E>
[[nodiscard]] Cell state_cell(E value) {
    return {std::string(state::to_string(value)), style_of(value)};
}
[[nodiscard]] Cell state_cell(state::RouterState value);  // FAULT for the state that JSON calls `waiting`

[[nodiscard]] Cell number_cell(std::uint64_t value);  // 0 is dimmed
[[nodiscard]] Cell since_cell(state::WallTime since, state::WallTime now);
// "140", or "140 (150)" if the director advertises 140 and the configuration has 150.
[[nodiscard]] std::string priority_text(const state::RouterInstance& instance);
[[nodiscard]] std::string weight_text(const state::Server& server);  // the same for weights
[[nodiscard]] std::string addresses_text(const std::vector<Prefix>& addresses);
[[nodiscard]] std::string rate_text(std::uint64_t bytes_per_second);
[[nodiscard]] std::string match_text(const state::Service& service);      // "tcp 192.0.2.10:80", "fwmark 7 IPv4"
[[nodiscard]] std::string scheduler_text(const state::Service& service);  // "wlc", or "routes"
[[nodiscard]] std::string latency_text(Duration latency);                 // "1.2ms"
// "draining", "weight 10, 55m left"
[[nodiscard]] std::string override_text(const state::Override& what, state::WallTime now);
[[nodiscard]] std::string overrides_text(const state::Server& server, state::WallTime now);

[[nodiscard]] std::string target_text(const state::HttpRoute& route);                    // "2 servers", "redirect"
[[nodiscard]] Cell revision_cell(const state::Revision& revision, state::WallTime now);  // "current"

// A bar of 0 to 8 eighths, as one character.
[[nodiscard]] const char* bar_text(std::size_t eighths, bool is_utf8);
// The rates of the last minute as bars, scaled to the greatest. `is_utf8`: the terminal has block characters.
[[nodiscard]] std::string curve_text(const std::vector<std::uint64_t>& rates, bool is_utf8);

// ---- parts of both lvsctl status and lvsctl top; status.cpp

[[nodiscard]] std::string role_text(const state::Snapshot& snapshot);    // "lb-a is master"
[[nodiscard]] std::string member_text(const state::Snapshot& snapshot);  // "lb-a announces 192.0.2.10"
[[nodiscard]] Cell peer_cell(const state::Peer& peer, state::WallTime now);
[[nodiscard]] Cell alert_cell(const state::Alert& alert, state::WallTime now);
[[nodiscard]] std::string totals_text(const state::Totals& totals);
[[nodiscard]] std::string traffic_text(const state::Daemon& daemon, state::WallTime now);  // with its age, if it is old
[[nodiscard]] std::string service_text(const state::Service& service, state::WallTime now);
[[nodiscard]] Table table_of_servers(std::span<const state::Server> servers, state::WallTime now,
                                     bool has_routes = false);
[[nodiscard]] Table table_of_routes(const state::Service& service);
[[nodiscard]] Table table_of_queues(const state::Service& service);
[[nodiscard]] inline bool reads_http(const state::Service& service) {
    return service.mode == state::ServiceMode::http;
}
// All requests, and the share of errors and the mean time of the recent ones.
[[nodiscard]] std::array<Cell, 3> response_cells(const state::Responses& responses);

}  // namespace lvs::ctl
