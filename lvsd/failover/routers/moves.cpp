// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/routers/moves.hpp"

#include <algorithm>
#include <utility>

#include "lvsd/status/snapshot/event_of.hpp"

namespace lvs::director {
namespace {

// The kernel loses the address a moment after the router's event, and the workers need a moment to see the move.
constexpr Duration kAfterMove = std::chrono::seconds(1);

std::set<std::uint16_t> proxied_ports(const std::vector<proxy::Service>& services, const IpAddress& address) {
    std::set<std::uint16_t> out;
    for (const auto& service : services)
        for (const auto& at : service.addresses)
            if (at.address == address || (at.address.is_unspecified() && at.address.family() == address.family()))
                out.insert(at.port);
    return out;
}

}  // namespace

Moves::ByAddress Moves::proxied_addresses(const Names& routers) const {
    ByAddress out;
    if (routers.empty()) return out;
    for (const auto& router : engine_.config().routers) {
        if (!routers.contains(router.name)) continue;
        for (const auto* list : {&router.addresses, &router.excluded})
            for (const auto& each : *list) {
                auto ports = proxied_ports(out_.desired().proxy.value, each.address);
                if (!ports.empty()) out.emplace(each.address, Move{router.name, std::move(ports)});
            }
    }
    return out;
}

Moves::ByAddress Moves::held_addresses(const Names& routers) const {
    auto out = proxied_addresses(routers);
    std::erase_if(out,
                  [this](const auto& entry) { return !engine_.is_master(entry.second.router, entry.first.family()); });
    return out;
}

void Moves::on_master(const std::string& router, Family family) {
    if (moves_.value.empty()) return;
    for (const auto& [address, move] : proxied_addresses({router}))
        if (address.family() == family) moves_.edit().erase(address);
}

void Moves::on_loss(Time now, const std::string& router, Family family) {
    for (const auto& [address, move] : proxied_addresses({router}))
        if (address.family() == family) moves_.edit()[address] = {router, move.ports, Stage::gone, now + kAfterMove};
}

void Moves::advance(Time now, const IpAddress& address, Move& move, const proxy::OpenConnections& open) {
    const auto counted = open.find(address);
    const bool is_empty = counted != open.end() && counted->second == 0;
    if (move.stage >= Stage::drained || (!is_empty && now < move.until)) return;

    if (is_empty || move.stage == Stage::resetting) {
        move.stage = Stage::drained;
        move.until = Time::max();
        return;
    }

    move.stage = Stage::resetting;
    move.until = now + kResetTime;
    if (counted != open.end()) out_.emit(now, reset_event(move.router, address, counted->second));
}

void Moves::update(Time now, const Names& leaving, const proxy::OpenConnections& open) {
    auto next = held_addresses(leaving);
    for (auto& [address, move] : next)
        move.until = now + proxy::kMoveDrain;

    for (auto [address, move] : moves_.value) {
        if (move.stage == Stage::gone) {
            if (now < move.until) next[address] = move;
        } else if (next.contains(address)) {
            advance(now, address, move, open);
            next[address] = move;
        } else if (move.stage == Stage::drained) {
            next[address] = {move.router, move.ports, Stage::gone, now + kAfterMove};
        }
    }

    proxy::Moves desired;
    for (const auto& [address, move] : next) {
        const auto action = move.stage == Stage::draining ? proxy::Move::Action::drain : proxy::Move::Action::reset;
        desired[address] = {action, move.ports};
    }
    own_.moves.set(std::move(desired));
    moves_.set(std::move(next));
}

bool Moves::are_drained(const Names& routers) const {
    return std::ranges::all_of(held_addresses(routers), [this](const auto& entry) {
        const auto move = moves_.value.find(entry.first);
        return move != moves_.value.end() && move->second.stage >= Stage::drained;
    });
}

Deadline Moves::deadline() const {
    Deadline due;
    for (const auto& [address, move] : moves_.value)
        due = earliest({due, move.until});
    return due;
}

}  // namespace lvs::director
