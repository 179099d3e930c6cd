// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/routers/io/stale_neighbors.hpp"

#include <utility>

#include "lvsd/base/io/route.hpp"

namespace lvs::director {

void StaleNeighbors::configure(const std::vector<model::VirtualRouter>& routers) {
    by_router_.clear();
    for (const auto& router : routers)
        for (const auto* list : {&router.addresses, &router.excluded})
            for (const auto& each : *list)
                if (!each.address.is_link_local()) by_router_[router.name].push_back(each.address);
}

void StaleNeighbors::on_event(const vrrp::Event& event) {
    if (event.kind != vrrp::Event::Kind::state || event.to != vrrp::State::master) return;
    const auto& addresses = by_router_[event.router];
    pending_.insert(addresses.begin(), addresses.end());
    remove_pending();
}

void StaleNeighbors::remove_pending() {
    if (pending_.empty() || is_removing_) return;
    is_removing_ = true;

    worker_.run([addresses = std::exchange(pending_, {})] { return remove_neighbors(addresses); },
                [this](bool) {
                    is_removing_ = false;
                    remove_pending();
                });
}

}  // namespace lvs::director
