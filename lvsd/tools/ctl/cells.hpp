// SPDX-License-Identifier: GPL-2.0-or-later
//
// Formats values of the state as cells of a table, the same way in every table. Pure. Private to lvs_ctl.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "lvsd/tools/ctl/ctl.hpp"

namespace lvs::ctl {

[[nodiscard]] Style style_of(status::RouterState value);
[[nodiscard]] Style style_of(status::ServerState value);
[[nodiscard]] Style style_of(status::ServiceState value);
[[nodiscard]] Style style_of(status::CheckState value);

template <class E>
[[nodiscard]] Cell state_cell(E value) {
    return {std::string(status::to_string(value)), style_of(value)};
}
[[nodiscard]] Cell state_cell(status::RouterState value);  // FAULT for the state that JSON calls `waiting`

[[nodiscard]] Cell number_cell(std::uint64_t value);  // 0 is dimmed

// Returns the time that has passed, or "-" if `since` is not set.
[[nodiscard]] Cell since_cell(status::WallTime since, status::WallTime now);

// Returns "140", or "140 (150)" if the director advertises 140 and the configuration has 150.
[[nodiscard]] std::string priority_text(const status::RouterInstance& instance);

// Returns "5", or "5 (10)" if the weight 5 is in effect and the configuration has 10.
[[nodiscard]] std::string weight_text(const status::Server& server);

[[nodiscard]] std::string addresses_text(const std::vector<Prefix>& addresses);
[[nodiscard]] std::string rate_text(std::uint64_t bytes_per_second);
[[nodiscard]] std::string match_text(const status::Service& service);      // "tcp 192.0.2.10:80", "fwmark 7 IPv4"
[[nodiscard]] std::string scheduler_text(const status::Service& service);  // "wlc", or "routes"
[[nodiscard]] std::string latency_text(Duration latency);                  // "1.2ms"

// Describes an override: "draining", or "weight 10, 55m left".
[[nodiscard]] std::string override_text(const status::Override& what, status::WallTime now);

// Describes all overrides of a server, and says if it was added at run time. Returns "-" if there is nothing to say.
[[nodiscard]] std::string overrides_text(const status::Server& server, status::WallTime now);

[[nodiscard]] std::string target_text(const status::HttpRoute& route);                     // "2 servers", "redirect"
[[nodiscard]] Cell revision_cell(const status::Revision& revision, status::WallTime now);  // "current"

// A bar of 0 to 8 eighths, as one character.
[[nodiscard]] const char* bar_text(std::size_t eighths, bool is_utf8);

// The rates of the last minute as bars, scaled to the greatest. `is_utf8`: the terminal has block characters.
[[nodiscard]] std::string curve_text(const std::vector<std::uint64_t>& rates, bool is_utf8);

// ---- parts of both lvsctl status and lvsctl top; status.cpp

[[nodiscard]] std::string role_text(const status::Snapshot& snapshot);    // "lb-a is master"
[[nodiscard]] std::string member_text(const status::Snapshot& snapshot);  // "lb-a announces 192.0.2.10"
[[nodiscard]] Cell peer_cell(const status::Peer& peer, status::WallTime now);
[[nodiscard]] Cell alert_cell(const status::Alert& alert, status::WallTime now);
[[nodiscard]] std::string totals_text(const status::Totals& totals);

// Describes the traffic of all services, with the age of the counts if they are old. Empty: nothing was counted yet.
[[nodiscard]] std::string traffic_text(const status::Daemon& daemon, status::WallTime now);

[[nodiscard]] std::string service_text(const status::Service& service, status::WallTime now);
[[nodiscard]] Table table_of_servers(std::span<const status::Server> servers, status::WallTime now,
                                     bool has_routes = false);
[[nodiscard]] Table table_of_routes(const status::Service& service);
[[nodiscard]] Table table_of_queues(const status::Service& service);
[[nodiscard]] inline bool reads_http(const status::Service& service) {
    return service.mode == status::ServiceMode::http;
}

// Returns three cells: the number of all requests, and the share of errors and the mean time of the recent ones.
[[nodiscard]] std::array<Cell, 3> response_cells(const status::Responses& responses);

}  // namespace lvs::ctl
