// SPDX-License-Identifier: GPL-2.0-or-later
//
// Addresses that move. Every port of lvsd-proxy has a client, which may or may not finish during a drain.
#include <algorithm>
#include <utility>

#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {

void Proxy::set_moves(const proxy::Moves& moves) {
    const auto former = std::exchange(last_client_ends_, {});
    for (const auto& [address, move] : moves)
        for (const auto port : move.ports) {
            const Endpoint at{address, port};
            auto end = world_.now + 2ms + world_.delay(move.action == proxy::Move::Action::reset ? 100ms : 4s);
            if (former.contains(at)) end = std::min(end, former.at(at));
            last_client_ends_[at] = end;
            world_.at(end, [&host = host_] {
                if (host.daemon) host.daemon->turn();
            });
        }
}

proxy::OpenConnections Proxy::open_connections() const {
    proxy::OpenConnections out;
    for (const auto& [at, end] : last_client_ends_)
        out[at.address][at.port] = world_.now < end ? 1 : 0;
    return out;
}

std::vector<IpAddress> Proxy::addresses_with_clients(const model::VirtualRouter& router) const {
    std::vector<IpAddress> out;
    if (configured_ == world_.now) return out;
    for (const auto& at : listening_)
        for (const auto& each : router.addresses)
            if (each.address == at.address) out.push_back(at.address);
    return out;
}

// A planned move leaves no client behind.
void World::check_drained(Host& host, const Router& router) {
    const auto open = host.daemon->worker().open_connections();
    const auto has_client = [](const auto& port) { return port.second != 0; };
    for (const auto& address : host.daemon->worker().addresses_with_clients(router.config))
        if (!open.contains(address) || std::ranges::any_of(open.at(address), has_client))
            fail(host, "a planned move strands a client of " + to_string(address));
}

// A master that has lost an election resets its connections, and a new master resets none.
void World::check_move(Host& host, const Router& router, const vrrp::StateChanged& change) {
    using vrrp::Reason;
    if (!host.daemon || !host.daemon->has_routers()) return;
    if (change.reason == Reason::held || change.reason == Reason::failover) check_drained(host, router);
    // Only a master that is cut off, is one of two, or cannot serve may yield at once. The first two probe their neighbors.
    const auto& desired = host.daemon->desired();
    const auto cannot_serve = [](const heartbeat::ElectionState& own) {
        return !own.may_hold || own.claim_fails || own.priority <= vrrp::kMaxPenalizedPriority;
    };
    const bool may_hurry =
        !desired.probes.value.searched.empty() || std::ranges::any_of(desired.election_states.value, cannot_serve);
    if (change.reason == Reason::yielded && !may_hurry) check_drained(host, router);
    const bool has_lost = change.reason == Reason::higher_priority || change.reason == Reason::higher_address;
    if (has_lost && are_moves_planned_) check_drained(host, router);
    const auto number = ++host.role_changes;
    if (!has_lost && change.to != vrrp::State::master) return;
    for (const auto& address : host.daemon->worker().addresses_with_clients(router.config))
        at(now + 1ms, [this, &host, address, has_lost, number] {
            if (!host.daemon || !host.daemon->has_routers() || host.role_changes != number) return;
            const auto& moves = host.daemon->desired().moves.value;
            const bool resets = moves.contains(address) && moves.at(address).action == proxy::Move::Action::reset;
            if (resets != has_lost)
                fail(host, has_lost ? "a former master keeps its connections" : "a master resets its connections");
        });
}

}  // namespace lvs::sim
