// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/member_report.hpp"

#include <algorithm>
#include <ranges>
#include <set>

namespace lvs::status {
namespace {

// `Counted` is a Service or a Server.
template <class Counted>
Load load_of(const Counted& counted) {
    const auto& traffic = counted.traffic;
    return {.active_connections = counted.active_connections,
            .inactive_connections = counted.inactive_connections,
            .sessions = counted.sessions,
            .connection_rate = traffic.connection_rate,
            .in_packet_rate = traffic.in_packet_rate,
            .out_packet_rate = traffic.out_packet_rate,
            .in_byte_rate = traffic.in_byte_rate,
            .out_byte_rate = traffic.out_byte_rate,
            .responses = counted.responses};
}

template <class Counted>
void add_load(Counted& counted, const Load& load, bool are_copies) {
    const auto add_count = [are_copies]<class Count>(Count& own, std::uint64_t other) {
        own = static_cast<Count>(are_copies ? std::max<std::uint64_t>(own, other) : own + other);
    };
    add_count(counted.active_connections, load.active_connections);
    add_count(counted.inactive_connections, load.inactive_connections);
    add_count(counted.sessions, load.sessions);

    auto& traffic = counted.traffic;
    traffic.connection_rate += load.connection_rate;
    traffic.in_packet_rate += load.in_packet_rate;
    traffic.out_packet_rate += load.out_packet_rate;
    traffic.in_byte_rate += load.in_byte_rate;
    traffic.out_byte_rate += load.out_byte_rate;
    counted.responses.add(load.responses);
}

void list_rows(ServiceFigures& figures, const Service& service) {
    for (const auto& route : service.routes)
        if (route.responses.requests != 0 || route.is_failing)
            figures.routes.push_back({route.name, route.responses, route.is_failing ? route.failure : ""});

    for (const auto& server : service.servers) {
        if (load_of(server) == Load{}) continue;

        auto& row = figures.servers.emplace_back(server.address, load_of(server));
        for (const auto& each : server.pools)
            row.pools.push_back({each.pool, each.responses, each.outlier, each.is_ejected});
    }
}

void add_queues(std::vector<Queue>& queues, const std::vector<Queue>& more) {
    for (const auto& other : more) {
        auto queue = std::ranges::find(queues, other.pool, &Queue::pool);
        if (queue == queues.end()) queue = queues.insert(queue, {.pool = other.pool});

        queue->waiting += other.waiting;
        queue->queued += other.queued;
        queue->rejected += other.rejected;
        queue->abandoned += other.abandoned;
    }
}

void add_routes(std::vector<HttpRoute>& routes, const std::vector<RouteFigures>& more) {
    std::map<std::string_view, const RouteFigures*> by_name;
    for (const auto& other : more)
        by_name.emplace(other.name, &other);

    for (auto& route : routes) {
        const auto found = by_name.find(route.name);
        if (found == by_name.end()) continue;

        route.responses.add(found->second->responses);
        if (route.is_failing || found->second->failure.empty()) continue;
        route.is_failing = true;
        route.failure = found->second->failure;
    }
}

void add_pools(std::vector<ServerInPool>& pools, const std::vector<PoolFigures>& more) {
    for (const auto& other : more) {
        auto pool = std::ranges::find(pools, other.pool, &ServerInPool::pool);
        if (pool == pools.end()) pool = pools.insert(pool, {.pool = other.pool});

        pool->responses.add(other.responses);
        pool->is_ejected |= other.is_ejected;
        if (pool->outlier.empty()) pool->outlier = other.outlier;
    }
}

void add_servers(std::vector<Server>& servers, const std::vector<ServerFigures>& more, bool are_copies) {
    std::map<Endpoint, const ServerFigures*> by_address;
    for (const auto& other : more)
        by_address.emplace(other.address, &other);

    for (auto& server : servers) {
        const auto found = by_address.extract(server.address);
        if (!found) continue;

        add_load(server, found.mapped()->load, are_copies);
        add_pools(server.pools, found.mapped()->pools);
    }
}

template <class Enum>
bool is_known(Enum value) {
    return std::ranges::any_of(words(value), [value](const auto& row) { return row.value == value; });
}

}  // namespace

MemberReport report_of(const Snapshot& own, const std::vector<Selection>& wanted_by_others) {
    std::set<std::size_t> wanted;
    for (const auto& selection : wanted_by_others)
        if (selection.with_servers) wanted.insert_range(select_services(own.services, selection).positions);

    MemberReport report{.taken = own.taken, .alerts = own.daemon.alerts, .totals = own.daemon.totals};
    std::size_t rows = 0;
    for (std::size_t position = 0; position < own.services.size(); ++position) {
        const auto& service = own.services[position];
        ServiceFigures figures{.has_clients = !service.served_by.empty(),
                               .state = service.state,
                               .reason = service.reason,
                               .since = service.since,
                               .servers_up = service.servers_up,
                               .load = load_of(service),
                               .recent_rates = service.recent_rates,
                               .queues = service.queues};
        const bool has_load = figures.load != Load{};
        if (!has_load && !figures.has_clients) continue;

        const auto own_rows = service.routes.size() + service.servers.size();
        if (has_load && (wanted.contains(position) || rows + own_rows <= kReportedRows)) {
            list_rows(figures, service);
            rows += own_rows;
        }
        report.services.emplace(service.name, std::move(figures));
    }
    return report;
}

// The delay of the link would change all times with each report. So they move only by whole seconds.
void adapt(MemberReport& report, WallTime taken) {
    const auto offset = std::chrono::round<std::chrono::seconds>(taken - report.taken);
    const auto correct = [offset](WallTime& time) {
        if (time != WallTime{}) time += offset;
    };

    correct(report.taken);
    for (auto& alert : report.alerts) {
        correct(alert.since);
        if (!is_known(alert.possible_cause)) alert.possible_cause = HostFault::none;
        if (!is_known(alert.kind)) alert.kind = AlertKind::peer;
    }

    for (auto& [name, service] : report.services) {
        correct(service.since);
        if (!is_known(service.state)) service.state = ServiceState::degraded;
    }
    std::erase_if(report.wanted, [](const Selection& each) { return !is_known(each.order); });
    for (auto& [name, point] : report.trend) {
        correct(point.from);
        correct(point.to);
    }
}

void add_figures(Service& service, const ServiceFigures& figures, bool are_copies) {
    add_load(service, figures.load, are_copies);
    add_queues(service.queues, figures.queues);
    add_routes(service.routes, figures.routes);
    add_servers(service.servers, figures.servers, are_copies);

    if (!figures.recent_rates.empty()) service.recent_rates.resize(kRecentRates);
    for (auto [own, other] : std::views::zip(service.recent_rates, figures.recent_rates))
        own += other;
}

}  // namespace lvs::status
