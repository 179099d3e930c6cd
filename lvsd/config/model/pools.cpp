// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/config/model/pools.hpp"

#include <map>
#include <set>
#include <utility>

namespace lvs::model {
namespace {

void name_pools(VirtualService& service) {
    std::map<std::string, std::set<std::uint32_t>> meanings;  // the pools that a name could mean
    for (const auto& route : service.routes) {
        const auto* to = std::get_if<ToPool>(&route.action);
        if (to == nullptr) continue;
        auto& pool = service.pools[to->pool];
        if (!pool.name.empty()) continue;

        pool.name = name_of(route);
        meanings[pool.name].insert(to->pool);
        if (!pool.group.name.empty()) meanings[pool.group.name].insert(to->pool);
    }

    for (auto& pool : service.pools)
        if (meanings[pool.group.name].size() == 1) pool.name = pool.group.name;
}

}  // namespace

RouteEntry default_route(const VirtualService& service) {
    RouteEntry out;
    out.route.settings = service.route_settings;
    out.pool.scheduler = service.scheduler;
    return out;
}

RouteEntry entry_of(const VirtualService& service, const HttpRoute& route) {
    auto out = default_route(service);
    out.route = route;
    if (const auto* pool = pool_of(service, route)) out.pool = *pool;
    return out;
}

void add_route(VirtualService& service, RouteEntry entry) {
    if (auto* to = std::get_if<ToPool>(&entry.route.action)) {
        to->pool = static_cast<std::uint32_t>(service.pools.size());
        service.pools.push_back(std::move(entry.pool));
    }
    service.routes.push_back(std::move(entry.route));
    service.plane = resolve_plane(service);
}

void merge_pools(VirtualService& service) {
    const auto written = std::exchange(service.pools, {});
    std::multimap<std::string, std::uint32_t> by_group;
    for (auto& route : service.routes) {
        auto* to = std::get_if<ToPool>(&route.action);
        if (to == nullptr) continue;

        auto pool = written.at(to->pool);
        pool.name.clear();
        const auto [first, end] = by_group.equal_range(pool.group.name);
        const auto same =
            std::find_if(first, end, [&](const auto& each) { return service.pools[each.second] == pool; });
        if (same != end) {
            to->pool = same->second;
            continue;
        }

        to->pool = static_cast<std::uint32_t>(service.pools.size());
        if (!pool.group.name.empty()) by_group.emplace(pool.group.name, to->pool);
        service.pools.push_back(std::move(pool));
    }

    name_pools(service);
}

const Pool* pool_of(const VirtualService& service, const HttpRoute& route) {
    const auto* to = std::get_if<ToPool>(&route.action);
    return to != nullptr ? &service.pools.at(to->pool) : nullptr;
}

const std::vector<PoolServer>& route_servers(const VirtualService& service, const HttpRoute& route) {
    static const std::vector<PoolServer> kNone;
    const auto* pool = pool_of(service, route);
    return pool != nullptr ? pool->servers : kNone;
}

// A route can have the name of a group.
std::string persistence_name(const Pool& pool) {
    return pool.group.name.empty() ? pool.name : "[server_group." + pool.group.name + "]";
}

}  // namespace lvs::model
