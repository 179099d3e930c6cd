// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/preflight/obstacles.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "lvsd/firewall/firewall.hpp"
#include "lvsd/preflight/preflight.hpp"

namespace lvs::preflight {
namespace {

using model::Forward;
using Found = std::optional<Obstacle>;
using Names = std::set<std::string>;

// As ip(8) writes it.
std::string first_hop(const FoundRoute& route) {
    const auto& [interface, gateway] = *route.hops.begin();
    return gateway ? fmt::format("via {} dev {}", to_string(*gateway), interface) : "dev " + interface;
}

class WayWalk {
public:
    WayWalk(const Way& way, const firewall::Ruleset& ruleset, const Network& network, Search search)
        : way_(way), ruleset_(ruleset), network_(network), search_(search) {}

    [[nodiscard]] Found run() const {
        auto before = among(way_.entrances);
        if (before && before->is_total && before->kind != Obstacle::Kind::closed_port) return before;
        auto behind = among(way_.servers);
        return !before || (behind && (behind->is_total || search_ == Search::all)) ? behind : before;
    }

private:
    // The first obstacle. It is total if every place has a total one.
    template <class Place>
    [[nodiscard]] Found among(const std::vector<Place>& places) const {
        Found out;
        bool is_total = true;
        for (const auto& place : places) {
            const auto found = obstacle_at(place);
            is_total = is_total && found && found->is_total;
            if (!out) out = found;
            if (!is_total && (out || search_ == Search::total)) break;
        }
        if (out) out->is_total = is_total;
        return out;
    }

    [[nodiscard]] bool is_ipvs() const {
        const bool is_stock = network_.module == Network::Module::stock;
        return model::kind_of(is_stock ? model::with_stock_module(way_.plane) : way_.plane) == model::Planes::ipvs;
    }

    [[nodiscard]] Network::Interface interface(const std::string& name) const {
        const auto found = network_.interfaces.find(name);
        return found == network_.interfaces.end() ? Network::Interface{} : found->second;
    }

    [[nodiscard]] std::string holder_of(const Way::Entrance& entrance) const {
        const auto found = network_.addresses.find(entrance.address.address);
        return entrance.interface.empty() && found != network_.addresses.end() ? found->second : entrance.interface;
    }

    [[nodiscard]] Names with_macvlans(const Names& names) const {
        auto out = names;
        for (const auto& name : names)
            out.merge(interface(name).macvlans);
        return out;
    }

    [[nodiscard]] firewall::Arrival packet_of_service() const {
        return {.family = way_.family, .protocol = static_cast<std::uint8_t>(way_.protocol), .is_for_ipvs = is_ipvs()};
    }

    // ---- from the client to the service --------------------------------------------------------------------

    [[nodiscard]] Found obstacle_at(const Way::Entrance& entrance) const {
        const auto holder = holder_of(entrance);
        if (auto found = vrf_of(holder)) return found;
        if (holder.empty() || entrance.address.address.is_loopback() || entrance.address.port == 0) return std::nullopt;
        auto packet = packet_of_service();
        packet.destination = entrance.address.address;
        packet.port = entrance.address.port;
        if (auto found = port_forward(packet, holder)) return found;
        // Any other address may be there for the programs of this host.
        const auto chain = entrance.interface.empty() ? std::nullopt : firewall::dropping_chain(ruleset_, packet);
        if (!chain) return std::nullopt;
        return Obstacle{Obstacle::Kind::closed_port, fmt::format("the firewall drops its clients (chain {})", *chain)};
    }

    // Direct routing and tunnels need no route back into the VRF.
    [[nodiscard]] Found vrf_of(const std::string& holder) const {
        const auto vrf = interface(holder).vrf;
        if (vrf.empty()) return std::nullopt;
        const auto place = fmt::format("{} is in the VRF {}", holder, vrf);
        if (!is_ipvs() && !network_.accepts_in_vrfs)
            return Obstacle{Obstacle::Kind::vrf, place + ", and lvsd-proxy listens outside of it",
                            "sysctl -w net.ipv4.tcp_l3mdev_accept=1"};
        const auto has_nat = [](const Way::Server& server) { return is_nat(server.forward); };
        if (!is_ipvs() || std::ranges::none_of(way_.servers, has_nat)) return std::nullopt;
        return Obstacle{Obstacle::Kind::vrf, place + ", and IPVS knows only the routes outside of VRFs",
                        fmt::format("ip link set {} nomaster  # put the other networks into VRFs instead", holder)};
    }

    [[nodiscard]] Found port_forward(firewall::Arrival packet, const std::string& holder) const {
        Names names{holder};
        for (const auto& [name, each] : network_.interfaces)
            if (each.is_uplink) names.insert(name);
        std::optional<std::string> rule;
        for (const auto& name : with_macvlans(names)) {
            packet.interface = name;
            packet.interface_index = interface(name).index;
            rule = firewall::redirecting_rule(ruleset_, packet);
            if (!rule) return std::nullopt;
        }
        return Obstacle{Obstacle::Kind::port_forward,
                        fmt::format("a port forward takes the clients of {} away (rule {})",
                                    to_string(Endpoint{*packet.destination, packet.port}), *rule),
                        "nft -a list ruleset  # limit the rule to another address; with Docker: -p ADDRESS:PORT:PORT"};
    }

    // ---- to the server and back ----------------------------------------------------------------------------

    [[nodiscard]] Found obstacle_at(const Way::Server& server) const {
        const auto& address = server.address.address;
        const auto route =
            address.is_unspecified()
                ? FoundRoute{}
                : network_.route({.to = address, .tcp_port = is_ipvs() ? std::uint16_t{0} : server.address.port});
        if (route.kind == FoundRoute::Kind::local || address.is_loopback()) return std::nullopt;
        if (route.kind == FoundRoute::Kind::none || route.kind == FoundRoute::Kind::by_default)
            if (auto found = hidden_route(server, route)) return found;
        const bool has_responses = is_ipvs() && is_nat(server.forward) && address.family() == way_.family;
        return has_responses && !ruleset_.tables.empty() ? dropped_responses(server, route) : std::nullopt;
    }

    // The clients have `plain`, which is no route of the server's own. Does a rule or a VRF have one?
    [[nodiscard]] Found hidden_route(const Way::Server& server, const FoundRoute& plain) const {
        const auto& address = server.address.address;
        auto queries = server.checks;
        for (const auto& source : way_.sources)
            queries.push_back({.to = address, .from = source});
        Names vrfs;
        for (const auto& [name, each] : network_.interfaces)
            if (!each.vrf.empty() && vrfs.insert(each.vrf).second)
                queries.push_back({.to = address, .interface = each.vrf});
        const auto is_shared = [&plain](const auto& hop) { return plain.hops.contains(hop); };
        for (std::size_t i = 0; i < queries.size(); ++i) {
            const auto other = network_.route(queries[i]);
            const bool is_check = i < server.checks.size();
            const bool counts =
                other.kind == FoundRoute::Kind::specific || (is_check && other.kind == FoundRoute::Kind::by_default);
            if (!counts || std::ranges::any_of(other.hops, is_shared)) continue;
            const auto vrf = interface(other.hops.begin()->first).vrf;
            const auto instead = plain.hops.empty() ? "have no route" : "take the default route " + first_hop(plain);
            return Obstacle{Obstacle::Kind::route,
                            fmt::format("only {} leads to {} ({}); the clients {}",
                                        vrf.empty() ? "policy routing" : "the VRF " + vrf, to_string(address),
                                        first_hop(other), instead),
                            vrf.empty() ? fmt::format("ip route add {} {}", to_string(address), first_hop(other))
                                        : fmt::format("ip link set {} nomaster", other.hops.begin()->first)};
        }
        return std::nullopt;
    }

    [[nodiscard]] Found dropped_responses(const Way::Server& server, const FoundRoute& route) const {
        const bool is_full = server.forward == Forward::fullnat;
        if (is_full && network_.module == Network::Module::none) return std::nullopt;
        auto packet = packet_of_service();
        if (!server.address.address.is_unspecified()) packet.source = server.address.address;
        packet.source_port = server.address.port;
        packet.is_forwarded = !is_full || network_.module == Network::Module::stock;
        packet.is_established = network_.conntrack || (is_full && packet.is_forwarded);
        packet.is_invalid = way_.protocol != model::Protocol::udp;  // conntrack has not seen the SYN
        const auto chain = dropping_chain(packet, route);
        if (!chain) return std::nullopt;
        const auto* why = packet.is_established ? ""
                          : is_full
                              ? "; with full NAT they are addressed to this director, and no `ct state` rule knows them"
                          : packet.is_invalid ? ", which have `ct state invalid` while net.ipv4.vs.conntrack is 0"
                                              : "";
        return Obstacle{Obstacle::Kind::responses,
                        fmt::format("the firewall drops the responses of the real servers (chain {}){}", *chain, why),
                        accepting_command(*chain, server), needs_responses(server)};
    }

    // Only if it drops the packet between all interfaces that it can have. An empty name is any interface.
    [[nodiscard]] std::optional<std::string> dropping_chain(firewall::Arrival packet, const FoundRoute& route) const {
        Names ins, outs;
        for (const auto& hop : route.hops)
            ins.insert(hop.first);
        for (const auto& entrance : way_.entrances)
            outs.insert(holder_of(entrance));
        for (const auto& [name, each] : network_.interfaces) {
            if (each.is_uplink || each.may_have_clients) outs.insert(name);
            // A virtual address may bring the route to the server, once this director is master.
            if (route.kind == FoundRoute::Kind::by_default && !each.has_address) ins.insert(name);
        }
        if (ins.empty()) ins.emplace();
        if (outs.empty() || !packet.is_forwarded) outs = Names{std::string()};
        std::optional<std::string> chain;
        for (const auto& in : with_macvlans(ins))
            for (const auto& out : outs) {
                packet.interface = in;
                packet.interface_index = interface(in).index;
                packet.out_interface = out;
                packet.out_interface_index = interface(out).index;
                chain = firewall::dropping_chain(ruleset_, packet);
                if (!chain) return std::nullopt;
            }
        return chain;
    }

    // Syslog needs none. These ports of UDP are DNS, NTP, QUIC and RADIUS. A firewall mark has any protocol.
    [[nodiscard]] bool needs_responses(const Way::Server& server) const {
        if (way_.entrances.empty()) return false;
        const std::set<std::uint16_t> known{53, 123, 443, 1812};
        return way_.protocol != model::Protocol::udp || known.contains(server.address.port) ||
               known.contains(way_.entrances.front().address.port);
    }

    // iptables refuses a table in which nft has written a set.
    [[nodiscard]] std::string accepting_command(const std::string& chain, const Way::Server& server) const {
        constexpr std::size_t kMost = 8;
        const bool is_v4 = way_.family == Family::ipv4;
        Names addresses;
        for (std::size_t i = 0; i < std::min(kMost, way_.servers.size()); ++i)
            addresses.insert(to_string(way_.servers[i].address.address));
        const bool is_listed = way_.servers.size() <= kMost && !server.address.address.is_unspecified();
        const auto from = is_listed ? fmt::format("{}", fmt::join(addresses, ",")) : "SERVERS";
        const auto port = server.address.port;
        const auto table = std::string(is_v4 ? "ip" : "ip6") + " filter ";
        for (const auto* name : {"INPUT", "FORWARD"})
            if (chain == table + name)
                return fmt::format("{} -I {} -s {} -p {} --sport {} -j ACCEPT", is_v4 ? "iptables" : "ip6tables", name,
                                   from, to_string(way_.protocol), port == 0 ? "1:65535" : std::to_string(port));
        return fmt::format("nft insert rule {} {} saddr {{ {} }} {} sport {} accept", chain, is_v4 ? "ip" : "ip6", from,
                           to_string(way_.protocol), port == 0 ? "1-65535" : std::to_string(port));
    }

    const Way& way_;
    const firewall::Ruleset& ruleset_;
    const Network& network_;
    Search search_;
};

Way::Server way_to(const model::RealServer& server, model::Protocol protocol) {
    Way::Server out{server.address, server.forward};
    if (server.follows_port) out.address.port = 0;
    for (const auto& check : server.checks) {
        if (check.address || check.via != model::Via::server) continue;
        const auto port =
            protocol == model::Protocol::tcp ? check.port.value_or(server.address.port) : std::uint16_t{0};
        out.checks.push_back(
            {server.address.address, check.source, check.interface, check.fwmark ? check.fwmark->value() : 0U, port});
    }
    return out;
}

}  // namespace

std::vector<Way> ways_of(const model::Config& config) {
    const auto holders = holders_of(config);
    std::vector<Way> out;
    for (const auto& service : config.services) {
        Way way{service.name, service.family, service.protocol, service.plane, service.source_addresses};
        for (const auto& at : addresses_of(service))
            way.entrances.push_back({at, holders.contains(at.address) ? holders.at(at.address) : ""});
        for (const auto& server : service.servers)
            way.servers.push_back(way_to(server, service.protocol));
        out.push_back(std::move(way));
    }
    return out;
}

Obstacles find_obstacles(const std::vector<Way>& ways, const firewall::Ruleset& ruleset, const Network& network,
                         Search search) {
    Obstacles out;
    for (const auto& way : ways) {
        auto found = WayWalk(way, ruleset, network, search).run();
        if (found && (found->is_total || search == Search::all)) out.emplace(way.service, std::move(*found));
    }
    return out;
}

}  // namespace lvs::preflight
