// SPDX-License-Identifier: GPL-2.0-or-later
//
// Service -> Route -> Pool -> Server. The file has the keys of a pool in a route or in a [server_group].
#pragma once

#include "lvsd/config/model/model.hpp"

namespace lvs::model {

// An item of `routes` in the file. The pool counts only if the route takes_servers().
struct RouteEntry {
    HttpRoute route{};
    Pool pool{};
};

// Returns an entry without servers that has the route settings and the scheduler of the service.
[[nodiscard]] RouteEntry default_route(const VirtualService& service);

// Returns the route together with a copy of its pool. A route without servers gets the pool of default_route().
[[nodiscard]] RouteEntry entry_of(const VirtualService& service, const HttpRoute& route);

// Appends the route, with a pool of its own if it takes servers, and resolves `service.plane` again. It does not add to
// `service.servers`. Call merge_pools() after the last route.
void add_route(VirtualService& service, RouteEntry entry);

// Makes one pool of the equal pools of a group, and names all pools: after the group if that is unambiguous in the
// service, and otherwise after the first route.
void merge_pools(VirtualService& service);

// Returns the pool of the route, or null if the route takes no servers.
// The route must belong to the service: a pool that the service lacks throws std::out_of_range.
[[nodiscard]] const Pool* pool_of(const VirtualService& service, const HttpRoute& route);

// Returns the servers of the route's pool. The list is empty if the route takes no servers.
[[nodiscard]] const std::vector<PoolServer>& route_servers(const VirtualService& service, const HttpRoute& route);

// Returns the name under which the pool has its persistent clients: "[server_group.NAME]", or without a group the
// pool's name. The pools of a service with the same result share these clients. No other route can change it.
[[nodiscard]] std::string persistence_name(const Pool& pool);

}  // namespace lvs::model
