// SPDX-License-Identifier: GPL-2.0-or-later
//
// The firewall of one director keeps the clients from one service, and then from all. The checks pass meanwhile.
#include <algorithm>

#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {

void World::block_services(Host& host) {
    const auto config = *host.daemon->desired().config;
    if (config.services.empty()) return;
    const bool can_give_way = config.global.track_self_check && (!config.routers.empty() || config.announcing.table);
    for (const auto count : {std::size_t{1}, config.services.size(), std::size_t{0}}) {
        host.obstacles.clear();
        for (std::size_t i = 0; i < count; ++i)
            host.obstacles[config.services[i].name] = {preflight::Obstacle::Kind::responses, "the firewall drops them"};
        host.once_blocked.insert(host.obstacles.begin(), host.obstacles.end());
        wait(2s);
        const auto status = host.daemon->status();
        for (const auto& service : status.services)
            if (host.obstacles.contains(service.name) && service.state != status::ServiceState::down)
                fail(host, "nobody is served, but the status does not call " + service.name + " down");
        if ((std::ranges::count(status.daemon.alerts, status::AlertKind::no_answers, &status::Alert::kind) != 0) !=
            (count != 0))
            fail(host, "the alerts do not fit the obstacles");
        if (status.daemon.self_check_error.empty() == (can_give_way && count == config.services.size()))
            fail(host, "the self-check does not fit the obstacles");
    }
}

}  // namespace lvs::sim
