// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/routers/moves.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "lvsd/config/model/tcp_proxy.hpp"
#include "lvsd/status/snapshot/event_of.hpp"

namespace lvs::director {
namespace {

// The kernel loses the address a moment after the router's event, and the workers need a moment to see the move.
constexpr Duration kAfterMove = std::chrono::seconds(1);

// Returns the number of connections to these ports. Absent: they are not all counted yet.
std::optional<std::size_t> count_open(const proxy::OpenConnections& open, const IpAddress& address,
                                      const std::set<std::uint16_t>& ports) {
    const auto by_port = open.find(address);
    if (by_port == open.end()) return std::nullopt;

    std::size_t sum = 0;
    for (const auto port : ports) {
        if (!by_port->second.contains(port)) return std::nullopt;
        sum += by_port->second.at(port);
    }
    return sum;
}

}  // namespace

proxy::Move Moves::Move::desired() const {
    using Action = proxy::Move::Action;
    if (stage == Stage::draining_tunnels) return {Action::drain_tunnels, tunnel_ports};
    if (stage == Stage::draining) return {Action::drain, ports};
    return {Action::reset, ports};
}

Moves::Move Moves::Move::gone(Time now) const {
    return {router, ports, tunnel_ports, Stage::gone, now + kAfterMove};
}

// Returns the first stage of a move. It has no ports if lvsd-proxy does not listen on the address.
Moves::Move Moves::new_move(const std::string& router, const IpAddress& address) const {
    Move move{.router = router};
    for (const auto& service : out_.desired().proxy.value)
        for (const auto& listener : service.addresses) {
            if (!model::listens_on(listener, address)) continue;
            move.ports.insert(listener.port);
            if (service.mode != proxy::Mode::http) move.tunnel_ports.insert(listener.port);
        }

    if (move.tunnel_ports.empty()) move.stage = Stage::draining;
    return move;
}

Moves::ByAddress Moves::proxied_addresses(const Names& routers) const {
    ByAddress out;
    if (routers.empty()) return out;
    for (const auto& router : engine_.config().routers) {
        if (!routers.contains(router.name)) continue;
        for (const auto* list : {&router.addresses, &router.excluded})
            for (const auto& each : *list) {
                auto move = new_move(router.name, each.address);
                if (!move.ports.empty()) out.emplace(each.address, std::move(move));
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
        if (address.family() == family) moves_.edit()[address] = move.gone(now);
}

void Moves::on_loss(Time now, const IpAddress& address) {
    const auto move = new_move({}, address);
    if (!move.ports.empty()) moves_.edit()[address] = move.gone(now);
}

void Moves::advance(Time now, const IpAddress& address, Move& move, const proxy::OpenConnections& open) {
    const auto remaining = count_open(open, address, move.desired().ports);
    const bool is_empty = remaining == 0U;
    if (move.stage >= Stage::drained || (!is_empty && now < move.until)) return;

    if (move.stage == Stage::draining_tunnels) {
        if (remaining > 0U) out_.emit(now, sessions_reset_event(move.router, address, *remaining));
        move.stage = Stage::draining;
        move.until = now + proxy::kMoveDrain;
        return;
    }

    if (is_empty || move.stage == Stage::resetting) {
        move.stage = Stage::drained;
        move.until = Time::max();
        return;
    }

    move.stage = Stage::resetting;
    move.until = now + kResetTime;
    if (remaining) out_.emit(now, reset_event(move.router, address, *remaining));
}

void Moves::update(Time now, const Names& leaving, const std::set<IpAddress>& silent,
                   const proxy::OpenConnections& open) {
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
            next[address] = move.gone(now);
        }
    }

    proxy::Moves desired;
    for (const auto& [address, move] : next)
        desired[address] = move.desired();
    for (const auto& address : silent)
        if (!new_move({}, address).ports.empty()) desired.try_emplace(address, proxy::Move{proxy::Move::Action::keep});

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
