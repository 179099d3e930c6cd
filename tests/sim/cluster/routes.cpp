// SPDX-License-Identifier: GPL-2.0-or-later
//
// Routes with weights of their own, a monitor or a password.
#include <algorithm>

#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {

void add_special_routes(model::VirtualService& service) {
    const model::Pool pool{.servers = service.pools.front().servers};
    if (pool.servers.empty()) return;
    add_route(service, {{.match = {.paths = {"/monitor"}}, .action = model::ToPool{.monitor = 2}}, pool});
    add_route(service, {{.match = {.paths = {"/weights"}}}, pool});
    service.pools.back().servers.front().weight = Weight::of(0);
    add_route(service, {{.match = {.paths = {"/password"}}}, pool});
    service.routes.back().rules.basic_auth.users = {"ann:$6$" + std::string(30, 'x')};
}

// A monitor agrees with the status, and a request without a password reaches no server.
void World::check_own_response(Host& host, const status::Service& service, const status::HttpRoute& route) {
    const auto is_up = [&route](const status::Server& each) {
        return each.state == status::ServerState::up && each.effective_weight != 0 &&
               std::ranges::count(route.servers, each.address) != 0 &&
               std::ranges::count(route.standby, each.address) == 0;
    };
    const bool has_enough = std::ranges::count_if(service.servers, is_up) >= route.monitor;
    const std::string wanted = route.access.needs_password ? "401" : has_enough ? "200" : "503";
    const auto outcome = host.daemon->worker().request(service.addresses.back(), route.path);
    if (outcome.is_accepted && (outcome.server || !outcome.response.starts_with("HTTP/1.1 " + wanted)))
        fail(host, fmt::format("a request for {} of {} does not get status {}", route.path, service.name, wanted));
}

}  // namespace lvs::sim
