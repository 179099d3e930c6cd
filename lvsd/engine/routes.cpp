// SPDX-License-Identifier: GPL-2.0-or-later
//
// The quorum and the tiers of each route. A verdict updates only the routes of its server.
#include <algorithm>
#include <numeric>

#include "lvsd/engine/impl.hpp"

namespace lvs::engine {
namespace {

// A route can be too small for the quorum of its service. It then has its quorum while all its servers are ready.
RouteStatus next_status(const Service& service, std::size_t route) {
    const auto& config = *service.status.config;
    if (!takes_servers(config.routes[route])) return {.has_quorum = true};
    std::array<std::int64_t, kTiers> ready{};
    std::int64_t all = 0;
    for (const auto index : service.routes.servers_of[route]) {
        const auto& status = service.status.servers[index];
        all += wanted_weight(status);
        if (service.servers[index].eligibility == Eligibility::ready && !status.failed_routes.contains(route))
            ready.at(status.tier) += wanted_weight(status);
    }
    const auto needed = std::min(weight_for_quorum(config, service.status.routes[route].has_quorum), all);
    const auto weight = std::accumulate(ready.begin(), ready.end(), std::int64_t{0});
    return {weight > 0 && weight >= needed, last_tier_of(config, ready)};
}

// By the name of the route.
std::map<std::string, Health> health_in_routes(const Service* service, const Endpoint& address) {
    std::map<std::string, Health> out;
    if (service == nullptr || !service->index.contains(address)) return out;
    const auto index = service->index.at(address);
    const auto& server = service->servers[index];
    for (const auto route : routes_of(*service, index))
        out[name_of(service->status.config->routes[route])] =
            server.route_checks.empty() ? server.health : server.route_checks.at(route).health;
    return out;
}

}  // namespace

// A route keeps its quorum across a reload, because of the hysteresis.
void index_routes(Service& service, const Service* before) {
    const auto& routes = service.status.config->routes;
    if (routes.empty()) return;
    std::set<std::string> had_quorum;
    for (std::size_t i = 0; before != nullptr && i < before->status.routes.size(); ++i)
        if (before->status.routes[i].has_quorum) had_quorum.insert(name_of(before->status.config->routes[i]));
    service.routes.routes_of.resize(service.configured);
    for (std::size_t i = 0; i < routes.size(); ++i) {
        const auto& status = service.status.routes.emplace_back(RouteStatus{had_quorum.contains(name_of(routes[i]))});
        if (!status.has_quorum) ++service.routes.without_quorum;
        for (auto& servers = service.routes.servers_of.emplace_back(); const auto& address : routes[i].servers)
            service.routes.routes_of.at(servers.emplace_back(service.index.at(address))).push_back(i);
    }
}

// Until new checks have results, a route goes on with the health that the server had in it. In a new route the server
// waits for them.
void index_route_checks(Service& service, const Service* before) {
    const auto& config = *service.status.config;
    std::set<std::size_t> apart;
    for (const auto& route : config.routes)
        for (const auto& each : route.servers)
            if (each.checks) apart.insert(service.index.at(each));
    for (auto& server : service.servers)
        server.route_checks.clear();
    for (const auto index : apart) {
        const auto& server = config.servers[index];
        const auto former = health_in_routes(before, server.address);
        for (const auto route : routes_of(service, index)) {
            const auto& use =
                *std::ranges::find(config.routes[route].servers, server.address, &model::RouteServer::endpoint);
            auto& own = service.servers[index].route_checks[route];
            for (const auto& check : use.checks.value_or(server.checks))
                own.ids.push_back(service.status.servers[index].checks.at(
                    static_cast<std::size_t>(std::ranges::find(server.checks, check) - server.checks.begin())));
            if (const auto found = former.find(name_of(config.routes[route])); found != former.end())
                own.health = found->second;
        }
    }
}

std::span<const std::size_t> routes_of(const Service& service, std::size_t index) {
    if (index >= service.routes.routes_of.size()) return {};
    return service.routes.routes_of[index];
}

std::set<std::size_t> update_routes(Service& service, std::optional<std::size_t> only) {
    std::set<std::size_t> out;
    const auto update = [&](std::size_t route) {
        auto& status = service.status.routes[route];
        const auto next = next_status(service, route);
        if (next == status) return;
        if (next.has_quorum != status.has_quorum)
            next.has_quorum ? --service.routes.without_quorum : ++service.routes.without_quorum;
        status = next;
        out.insert(service.routes.servers_of[route].begin(), service.routes.servers_of[route].end());
    };
    if (only)
        std::ranges::for_each(routes_of(service, *only), update);
    else
        for (std::size_t route = 0; route < service.status.routes.size(); ++route)
            update(route);
    return out;
}

}  // namespace lvs::engine
