// SPDX-License-Identifier: GPL-2.0-or-later
//
// Formats values of the state as cells of a table, the same way in every table. Pure. Private to lvs_ctl.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "lvsd/tools/ctl/ctl.hpp"

namespace lvs::ctl {

// These return the colour of a state: good if it is up or master, bad after a failure, and warn in between. A backup
// router is plain. A stopped router and a standby server are dim.
[[nodiscard]] Style style_of(status::RouterState value);
[[nodiscard]] Style style_of(status::ServerState value);
[[nodiscard]] Style style_of(status::ServiceState value);
[[nodiscard]] Style style_of(status::CheckState value);

// Returns the name of a state, in the colour of style_of().
template <class E>
[[nodiscard]] Cell state_cell(E value) {
    return {std::string(status::to_string(value)), style_of(value)};
}
[[nodiscard]] Cell state_cell(status::RouterState value);  // FAULT for the state that JSON calls `waiting`

// Returns the number in decimal. 0 is dimmed.
[[nodiscard]] Cell number_cell(std::uint64_t value);

// Returns the time that has passed, or "-" if `since` is not set.
[[nodiscard]] Cell since_cell(status::WallTime since, status::WallTime now);

// Returns "140", or "140 (150)" if the director advertises 140 and the configuration has 150.
[[nodiscard]] std::string priority_text(const status::RouterInstance& instance);

// Returns "5", or "5 (10)" if the weight 5 is in effect and the configuration has 10.
[[nodiscard]] std::string weight_text(const status::Server& server);

// Joins the addresses with blanks. Without addresses the text is empty.
[[nodiscard]] std::string addresses_text(const std::vector<Prefix>& addresses);

// Returns a text such as "512 B/s" or "1.5 MB/s". The units are powers of 1000, up to GB/s.
[[nodiscard]] std::string rate_text(std::uint64_t bytes_per_second);

// Returns the first address of a service, or its mark: "tcp 192.0.2.10:80", "tcp *:80", "fwmark 7 IPv4".
[[nodiscard]] std::string match_text(const status::Service& service);

// Returns the scheduler, such as "wlc", or "routes" for a service with routes.
[[nodiscard]] std::string scheduler_text(const status::Service& service);

// Returns a text such as "850us", "1.2ms" or "2.50s".
[[nodiscard]] std::string latency_text(Duration latency);

// Describes an override: "draining", or "weight 10, 55m left".
[[nodiscard]] std::string override_text(const status::Override& what, status::WallTime now);

// Describes all overrides of a server, and says if it was added at run time. Returns "-" if there is nothing to say.
[[nodiscard]] std::string overrides_text(const status::Server& server, status::WallTime now);

// Returns where a route leads: "2 servers", "status 404", or another action such as "redirect".
[[nodiscard]] std::string target_text(const status::HttpRoute& route);

// Returns "current", "confirm within 55s" or "not confirmed". The text is empty for any other revision.
[[nodiscard]] Cell revision_cell(const status::Revision& revision, status::WallTime now);

// A bar of 0 to 8 eighths, as one character. Throws std::out_of_range above 8.
[[nodiscard]] const char* bar_text(std::size_t eighths, bool is_utf8);

// The rates of the last minute as bars, scaled to the greatest. `is_utf8`: the terminal has block characters. One bar
// shows the greater of two rates. The text is empty if all rates are 0.
[[nodiscard]] std::string curve_text(const std::vector<std::uint64_t>& rates, bool is_utf8);

// ---- parts of both lvsctl status and lvsctl top; status.cpp

// Returns this director's role: "lb-a is master", "lb-a is master of 1 of 2 virtual routers", "lb-a is starting". With
// [announce] and without a virtual router, it returns member_text().
[[nodiscard]] std::string role_text(const status::Snapshot& snapshot);

// Returns a text such as "lb-a announces 192.0.2.10", or "lb-a has no [announce]".
[[nodiscard]] std::string member_text(const status::Snapshot& snapshot);

// Returns the summary of another director, with the time since it went silent or stopped. The style is good if it is
// present, ready and agrees with this one, and otherwise warn.
[[nodiscard]] Cell peer_cell(const status::Peer& peer, status::WallTime now);

// Returns "SUMMARY (on d1)", or only the summary if all directors have the alert.
[[nodiscard]] std::string alert_title(const status::Alert& alert);

// Returns "SUMMARY: DETAIL", and the directors as in the title. It is the same on all directors.
[[nodiscard]] std::string alert_text(const status::Alert& alert);

// Returns alert_text() and its age, as "(5m ago)". The style is bad for an urgent alert, and otherwise warn.
[[nodiscard]] Cell alert_cell(const status::Alert& alert, status::WallTime now);

// Returns a text such as "2 of 3 services and 5 of 6 servers are up".
[[nodiscard]] std::string totals_text(const status::Totals& totals);

// Describes the traffic of all services, with the age of the counts if they are old. Empty: nothing was counted yet.
[[nodiscard]] std::string traffic_text(const status::Daemon& daemon, status::WallTime now);

// Returns a text such as "web (tcp 192.0.2.10:80, wlc, nat) is up for 5m", followed by the reason if there is one.
[[nodiscard]] std::string service_text(const status::Service& service, status::WallTime now);

// Returns one row for each server: its state, weight, load and reason. `has_routes` adds the columns for requests.
[[nodiscard]] Table table_of_servers(std::span<const status::Server> servers, status::WallTime now,
                                     bool has_routes = false);

// Returns one row for each route, with its responses. Under the first route of a pool, its servers get rows if it has
// several, or if one has a problem.
[[nodiscard]] Table table_of_routes(const status::Service& service);

// Returns one row for each queue of the service, with its waiting, total, rejected and abandoned counts.
[[nodiscard]] Table table_of_queues(const status::Service& service);

// Returns the reason of a service or a server, behind a text such as "12 sessions; " if it has any.
[[nodiscard]] std::string with_sessions(std::uint64_t sessions, const std::string& reason);

[[nodiscard]] inline bool reads_http(const status::Service& service) {
    return service.mode == status::ServiceMode::http;
}

// Returns three cells: the number of all requests, and the share of errors and the mean time of the recent ones.
// Without recent requests, the last two are "-".
[[nodiscard]] std::array<Cell, 3> response_cells(const status::Responses& responses);

}  // namespace lvs::ctl
