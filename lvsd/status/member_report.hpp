// SPDX-License-Identifier: GPL-2.0-or-later
//
// The part of a director's state that the other members need for the view of the cluster (cluster_view.hpp): its
// alerts, and the figures of its clients. lvsd/cluster/items.proto has the bytes. Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "lvsd/status/status.hpp"
#include "lvsd/status/trends.hpp"

namespace lvs::status {

// The clients of a service or of a server. The members mean what their namesakes in Server and Traffic do.
struct Load {
    std::uint64_t active_connections = 0, inactive_connections = 0, sessions = 0;
    std::uint64_t connection_rate = 0, in_packet_rate = 0, out_packet_rate = 0, in_byte_rate = 0, out_byte_rate = 0;
    Responses responses{};
    friend bool operator==(const Load&, const Load&) = default;
};

struct PoolFigures {  // see ServerInPool
    std::string pool;
    Responses responses{};
    std::string outlier{};
    bool is_ejected = false;
    friend bool operator==(const PoolFigures&, const PoolFigures&) = default;
};

struct ServerFigures {
    Endpoint address;
    Load load{};
    std::vector<PoolFigures> pools{};
    friend bool operator==(const ServerFigures&, const ServerFigures&) = default;
};

struct RouteFigures {  // see HttpRoute
    std::string name;
    Responses responses{};
    std::string failure{};  // empty: it does not fail
    friend bool operator==(const RouteFigures&, const RouteFigures&) = default;
};

struct ServiceFigures {
    bool has_clients = false;  // false: the director has only former connections, or copies
    ServiceState state = ServiceState::down;
    std::string reason{};
    WallTime since{};
    std::uint32_t servers_up = 0;
    Load load{};
    std::vector<std::uint64_t> recent_rates{};
    std::vector<Queue> queues{};
    std::vector<RouteFigures> routes{};    // only those with requests, within kReportedRows
    std::vector<ServerFigures> servers{};  // likewise
    friend bool operator==(const ServiceFigures&, const ServiceFigures&) = default;
};

// A report has the routes and servers of the wanted services, and beyond these only so many.
inline constexpr std::size_t kReportedRows = 1000;

struct MemberReport {
    WallTime taken{};  // all its times are by the clock of its director
    bool has_clients = false;
    std::vector<Alert> alerts{};
    Totals totals{};
    std::map<std::string, ServiceFigures> services{};  // by name; only those that have clients or a load
    std::map<std::string, TrendPoint> trend{};         // Trends::last_points()
    std::vector<Selection> wanted{};                   // the readers of that director wait for these services
    friend bool operator==(const MemberReport&, const MemberReport&) = default;
};

// Returns the report of the director that has taken `own`, without `has_clients`, `trend` and `wanted`. `wanted_by_others`: the readers
// of the other directors wait for these services.
[[nodiscard]] MemberReport report_of(const Snapshot& own, const std::vector<Selection>& wanted_by_others);

// Makes a report that has arrived fit for this director. `taken` is its time by this director's clock. A value that only
// a later version knows gets a harmless one.
void adapt(MemberReport& report, WallTime taken);

// Adds another director's figures to a service, its routes and its servers. `are_copies`: both directors count the same
// connections, because they synchronise them.
void add_figures(Service& service, const ServiceFigures& figures, bool are_copies);

}  // namespace lvs::status
