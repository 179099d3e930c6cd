// SPDX-License-Identifier: GPL-2.0-or-later
#include "tests/sim/availability/site.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace lvs::sim {

using enum Fault::Kind;

std::string name_of(const Fault& fault) {
    constexpr std::array kNames{"uplink",
                                "dead port",
                                "deaf port",
                                "mute port",
                                "second port",
                                "link to the next director",
                                "both links to the next director",
                                "link to the clients",
                                "default route",
                                "link to the servers",
                                "link to the small pool",
                                "server",
                                "link to etcd",
                                "etcd",
                                "light tracker",
                                "heavy tracker",
                                "vital tracker",
                                "token",
                                "power",
                                "stop",
                                "drain"};
    static_assert(kNames.size() == static_cast<std::size_t>(count));

    if (fault.kind == dead_etcd) return "etcd";
    if (fault.kind == dead_server) return fmt::format("server {}", fault.director);
    return fmt::format("{} of d{}", kNames.at(static_cast<std::size_t>(fault.kind)), fault.director);
}

Site::Site(Random& random, std::size_t number_of_directors, bool with_witness)
    : directors(number_of_directors),
      has_witness(with_witness),
      has_second_network(random.chance(70)),
      has_gateway(random.chance(65)),
      is_etcd_routed(random.chance(60)),
      is_cloud(random.chance(20) && has_gateway),
      preempts(random.chance(80)),
      has_clients_on_link(!has_gateway || (random.chance(40) && !is_cloud)),
      racks_{1, 2, random.chance(50) ? 1U : 2U} {
    for (auto& rack : server_racks_)
        rack = has_second_network && random.chance(50) ? kSecond : static_cast<std::size_t>(random.between(0, 2));
}

std::string Site::describe() const {
    auto text = fmt::format("{} directors", directors);
    text += has_second_network ? ", two networks" : ", one network";
    text += has_gateway ? ", a gateway" : ", no gateway";
    if (has_gateway && has_clients_on_link) text += ", clients also on the link";
    if (has_witness) text += is_etcd_routed ? ", routed etcd" : ", etcd at the core";
    if (is_cloud) text += ", a cloud";
    if (!preempts) text += ", no preemption";

    for (const auto& fault : faults)
        text += "; " + name_of(fault);
    return text;
}

bool Site::allows(Fault::Kind kind) const {
    if (kind == second_port || kind == to_director_2) return has_second_network;
    if (kind == to_etcd || kind == dead_etcd) return has_witness;
    if (kind == expired_token) return is_cloud;
    if (kind == to_clients) return has_gateway;  // otherwise lost clients look like idle ones
    if (kind == default_route) return has_gateway;
    if (kind == heavy_tracker) return preempts;
    return true;
}

// ---- the network ------------------------------------------------------------------------------------------

bool Site::sends(std::size_t director) const {
    return !has(dead_port, director) && !has(mute_port, director);
}

bool Site::receives(std::size_t director) const {
    return !has(dead_port, director) && !has(deaf_port, director);
}

bool Site::has_uplink(std::size_t rack) const {
    return std::ranges::none_of(
        faults, [&](const Fault& each) { return each.kind == uplink && racks_[each.director] == rack; });
}

bool Site::are_joined(std::size_t rack, std::size_t other) const {
    return rack == other || (has_uplink(rack) && has_uplink(other));
}

bool Site::reaches_rack(std::size_t director, std::size_t rack) const {
    if (rack == kSecond) return !has(second_port, director);
    return sends(director) && receives(director) && are_joined(racks_[director], rack);
}

bool Site::has_between(Fault::Kind kind, std::size_t one, std::size_t other) const {
    const auto is_next = [this](std::size_t first, std::size_t second) { return (first + 1) % directors == second; };
    return (has(kind, one) && is_next(one, other)) || (has(kind, other) && is_next(other, one));
}

bool Site::passes(std::size_t from, std::size_t to, Network network) const {
    if (has_between(to_director_2, from, to)) return false;
    if (network == Network::second) return has_second_network && !has(second_port, from) && !has(second_port, to);
    return sends(from) && receives(to) && are_joined(racks_[from], racks_[to]) && !has_between(to_director, from, to);
}

bool Site::reaches_clients(std::size_t director) const {
    const bool has_route = has_clients_on_link || !has(default_route, director);
    return has_route && reaches_rack(director, kCore) && !has(to_clients, director);
}

bool Site::reaches_server(std::size_t director, std::size_t server) const {
    if (has(dead_server, server) || has(to_servers, director)) return false;
    if (server == kServers - 1 && has(to_small_pool, director)) return false;
    return reaches_rack(director, server_racks_.at(server));
}

bool Site::reaches_etcd(std::size_t director) const {
    const bool is_dead = std::ranges::count(faults, dead_etcd, &Fault::kind) != 0;
    if (!has_witness || is_dead || has(to_etcd, director)) return false;
    return is_etcd_routed || reaches_rack(director, kCore);
}

// ---- the oracle -------------------------------------------------------------------------------------------

bool Site::runs(std::size_t director) const {
    return !has(power_off, director) && !has(stopped, director);
}

bool Site::are_linked(std::size_t one, std::size_t other) const {
    const auto works = [&](Network network) { return passes(one, other, network) && passes(other, one, network); };
    return runs(one) && runs(other) && (works(Network::clients) || works(Network::second));
}

bool Site::can_talk(std::size_t one, std::size_t other) const {
    if (!runs(one) || !runs(other)) return false;
    if (are_linked(one, other) || (reaches_etcd(one) && reaches_etcd(other))) return true;

    const auto third = 3 - one - other;
    return directors == 3 && are_linked(one, third) && are_linked(third, other);
}

bool Site::is_alone(std::size_t director) const {
    for (std::size_t other = 0; other < directors; ++other)
        if (other != director && can_talk(director, other)) return false;
    return true;
}

bool Site::is_known_to(std::size_t director, std::size_t other) const {
    if (passes(director, other, Network::clients)) return true;

    const auto third = 3 - director - other;
    return directors == 3 && passes(director, third, Network::clients) && are_linked(third, other);
}

bool Site::is_isolated(std::size_t director) const {
    if (!has_gateway || has(default_route, director) || reaches_clients(director)) return false;

    for (std::size_t other = 0; other < directors; ++other)
        for (const auto network : {Network::clients, Network::second})
            if (other != director && runs(other) && passes(other, director, network)) return false;
    return true;
}

bool Site::is_linked_to_all(std::size_t director) const {
    for (std::size_t other = 0; other < directors; ++other)
        if (other != director && !are_linked(director, other)) return false;
    return true;
}

// Without etcd it needs the promise of every other director.
bool Site::may_hold(std::size_t director) const {
    if (!runs(director) || has(drained, director) || has(vital_tracker, director)) return false;
    return !has_witness || reaches_etcd(director) || is_linked_to_all(director);
}

int Site::services_of(std::size_t director) const {
    if (!reaches_clients(director)) return 0;

    const bool has_large = reaches_server(director, 0) || reaches_server(director, 1);
    const bool has_small = reaches_server(director, 2);
    return int{has_large} + int{has_small};
}

}  // namespace lvs::sim
