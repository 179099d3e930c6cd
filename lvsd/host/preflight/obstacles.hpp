// SPDX-License-Identifier: GPL-2.0-or-later
//
// A check goes from the director to a server. A client takes another way: through the firewall, the VRF of its
// interface, and the routes of IPVS. This file follows that way, and finds the obstacles that no check would meet.
// `lvsd --check` refuses them, and `lvsctl doctor` explains with them why clients fail. The running lvsd does not search
// for them. Pure; io/network.hpp reads the facts.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "lvsd/config/model/model.hpp"
#include "lvsd/host/firewall/ruleset.hpp"

namespace lvs::preflight {

struct RouteQuery {  // a packet of this host; the defaults leave a selector out
    IpAddress to;
    std::optional<IpAddress> from{};
    std::string interface {};
    std::uint32_t mark = 0;
    std::uint16_t tcp_port = 0;
};
struct FoundRoute {
    enum class Kind : std::uint8_t { unknown, none, local, by_default, specific };
    Kind kind = Kind::unknown;
    std::set<std::pair<std::string, std::optional<IpAddress>>> hops{};  // interface and gateway
};

struct Network {
    struct Interface {
        std::uint32_t index = 0;
        std::string vrf{};                 // empty: none
        std::set<std::string> macvlans{};  // they receive for a virtual MAC address
        bool has_address = false;
        bool is_uplink = false;         // it has a default route
        bool may_have_clients = false;  // it has an address, and is neither lo nor a bridge, as for containers
    };
    using Module = model::IpvsModule;
    std::map<std::string, Interface> interfaces{};
    std::map<IpAddress, std::string> addresses{};  // with their interfaces
    Module module = Module::unknown;
    bool conntrack = false;                                // net.ipv4.vs.conntrack
    bool accepts_in_vrfs = false;                          // net.ipv4.tcp_l3mdev_accept
    std::function<FoundRoute(const RouteQuery&)> route{};  // most servers need no lookup, so this is no table
};

// The part of a service that decides the way of its clients.
struct Way {
    struct Entrance {
        Endpoint address;
        std::string interface;  // empty: no virtual router has the address
    };
    struct Server {
        Endpoint address;  // 0.0.0.0 or :: for a host name; port 0: the client's
        model::Forward forward = model::Forward::nat;
        std::vector<RouteQuery> checks{};
    };
    std::string service;
    Family family = Family::ipv4;
    model::Protocol protocol = model::Protocol::tcp;  // its first port and all `entrances` have it
    model::DataPlane plane{};
    std::vector<IpAddress> sources{};   // `source_addresses`
    std::vector<Entrance> entrances{};  // empty: a firewall mark
    std::vector<Server> servers{};
};

// Returns the way of each service, in the order of the configuration.
[[nodiscard]] std::vector<Way> ways_of(const model::Config& config);

struct Obstacle {
    std::string text{};     // a clause
    std::string command{};  // a shell command that helps
    bool is_total = true;   // false: other addresses or servers work, or the clients may need no response
};
using Obstacles = std::map<std::string, Obstacle>;  // by service

// Returns at most one obstacle for each service. A closed port is none, because it may be meant; host_warnings() names it.
[[nodiscard]] Obstacles find_obstacles(const std::vector<Way>& ways, const firewall::Ruleset& ruleset,
                                       const Network& network);

}  // namespace lvs::preflight
