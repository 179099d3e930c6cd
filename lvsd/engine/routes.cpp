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
        if (service.servers[index].eligibility == Eligibility::ready) ready.at(status.tier) += wanted_weight(status);
    }
    const auto needed = std::min(weight_for_quorum(config, service.status.routes[route].has_quorum), all);
    const auto weight = std::accumulate(ready.begin(), ready.end(), std::int64_t{0});
    return {weight > 0 && weight >= needed, last_tier_of(config, ready)};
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
