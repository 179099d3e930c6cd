// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/host/preflight/obstacles.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "lvsd/host/firewall/balanced.hpp"
#include "lvsd/host/firewall/firewall.hpp"
#include "lvsd/host/preflight/preflight.hpp"

namespace lvs::preflight {
namespace {

using model::Forward;
using Found = std::optional<Obstacle>;
using Names = std::set<std::string>;

// They stand for the ports of the clients, and of full NAT.
// An unknown port would pass any rule such as `dport 22 accept`.
constexpr std::array<std::uint16_t, 5> kClientPorts{1531, 20011, 35023, 50021, 63029};

// `chain_for(port)` gives the chain that drops a packet. This gives it only if all those ports have one.
template <class Function>
std::optional<std::string> for_all_ports(Function chain_for) {
    std::optional<std::string> chain;
    for (const auto port : kClientPorts) {
        chain = chain_for(port);
        if (!chain) break;
    }
    return chain;
}

// As ip(8) writes it.
std::string first_hop(const FoundRoute& route) {
    const auto& [interface, gateway] = *route.hops.begin();
    return gateway ? fmt::format("via {} dev {}", to_string(*gateway), interface) : "dev " + interface;
}

bool has_full_nat(const Way& way) {
    return std::ranges::any_of(way.servers,
                               [](const Way::Server& server) { return server.forward == Forward::fullnat; });
}

bool has_router(const Way& way) {
    return std::ranges::any_of(way.entrances, [](const auto& entrance) { return !entrance.interface.empty(); });
}

class WayWalk {
public:
    WayWalk(const Way& way, const firewall::Ruleset& ruleset, const Network& network)
        : way_(way), ruleset_(ruleset), network_(network) {}

    [[nodiscard]] Found run() const {
        auto before = among(way_.entrances);
        if (before && before->is_total) return before;
        if (auto behind = among(way_.servers)) return behind;
        return before ? before : doubt();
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
            if (!is_total && out) break;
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
        if (auto found = missing_source(entrance)) return found;
        if (holder.empty() || entrance.address.address.is_loopback() || entrance.address.port == 0) return std::nullopt;

        auto packet = packet_of_service();
        packet.destination = entrance.address.address;
        packet.port = entrance.address.port;
        if (auto found = port_forward(packet, holder)) return found;

        // Any other address may be there for the programs of this host.
        if (entrance.interface.empty()) return std::nullopt;

        const bool is_closed = firewall::dropping_chain(ruleset_, packet).has_value();
        return is_closed ? std::nullopt : dropped_segments(packet);
    }

    // The helper for FTP asks for conntrack by itself, and lvsd does for full NAT with the kernel's module.
    [[nodiscard]] bool may_be_tracked() const {
        const auto is_ftp = [](const Way::Entrance& entrance) { return entrance.address.port == 21; };
        return network_.conntrack || std::ranges::any_of(way_.entrances, is_ftp) ||
               (network_.module != Network::Module::ours && has_full_nat(way_));
    }

    [[nodiscard]] Found dropped_segments(const firewall::Arrival& syn) const {
        if (!is_ipvs() || way_.protocol != model::Protocol::tcp || may_be_tracked()) return std::nullopt;
        const auto chain = firewall::dropping_chain_after(ruleset_, syn);
        // Conntrack sees the responses of a server on this host.
        const auto is_local = [this](const Way::Server& server) {
            return network_.addresses.contains(server.address.address);
        };
        if (!chain || std::ranges::any_of(way_.servers, is_local)) return std::nullopt;
        return Obstacle{fmt::format("the firewall accepts only the SYN of a client (chain {}); the rest is not "
                                    "`ct state established` while net.ipv4.vs.conntrack is 0",
                                    *chain),
                        accepting_command(*chain, 'd', to_string(*syn.destination), syn.port)};
    }

    // For a service that is here without a virtual router. The module passes over a missing source. But if the service
    // has only a local route, the sources are announced, and the responses for other directors come here, too.
    [[nodiscard]] Found missing_source(const Way::Entrance& entrance) const {
        if (way_.sources.empty() || !is_ipvs() || has_router(way_)) return std::nullopt;
        if (network_.route({.to = entrance.address.address}).kind != FoundRoute::Kind::local) return std::nullopt;

        auto missing = way_.sources;
        std::erase_if(missing, [this](const IpAddress& source) {
            const auto kind = network_.route({.to = source}).kind;
            return kind == FoundRoute::Kind::local || kind == FoundRoute::Kind::unknown;
        });
        if (missing.empty()) return std::nullopt;

        const auto first = to_string(missing.front());
        return Obstacle{fmt::format("this director lacks {} of `source_addresses`, so it takes no responses", first),
                        fmt::format("ip route add local {} dev lo", first),
                        missing.size() == way_.sources.size() || holder_of(entrance).empty()};
    }

    // Direct routing and tunnels need no route back into the VRF.
    [[nodiscard]] Found vrf_of(const std::string& holder) const {
        const auto vrf = interface(holder).vrf;
        if (vrf.empty()) return std::nullopt;
        const auto place = fmt::format("{} is in the VRF {}", holder, vrf);
        if (!is_ipvs() && !network_.accepts_in_vrfs)
            return Obstacle{place + ", and lvsd-proxy listens outside of it", "sysctl -w net.ipv4.tcp_l3mdev_accept=1"};
        const auto has_nat = [](const Way::Server& server) { return is_nat(server.forward); };
        if (!is_ipvs() || std::ranges::none_of(way_.servers, has_nat)) return std::nullopt;
        return Obstacle{place + ", and IPVS knows only the routes outside of VRFs",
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
        return Obstacle{fmt::format("a port forward takes the clients of {} away (rule {})",
                                    to_string(Endpoint{*packet.destination, packet.port}), *rule),
                        "nft -a list ruleset  # limit the rule to another address; with Docker: -p ADDRESS:PORT:PORT"};
    }

    // ---- warnings about hosts that may well work -----------------------------------------------------------

    [[nodiscard]] Found doubt() const {
        if (!is_ipvs()) return std::nullopt;
        for (const auto& entrance : way_.entrances) {
            if (entrance.address.address.is_loopback()) continue;
            if (auto found = invalid_segments(entrance.address)) return found;
            if (auto found = hidden_clients(entrance.address.address)) return found;
        }
        return std::nullopt;
    }

    [[nodiscard]] bool is_remote(const Way::Server& server) const {
        return !server.address.address.is_loopback() && !network_.addresses.contains(server.address.address);
    }

    // Conntrack misses the SYN-ACK, unless this director is also a router or a bridge for the servers.
    [[nodiscard]] Found invalid_segments(const Endpoint& service) const {
        if (!network_.conntrack || way_.protocol != model::Protocol::tcp) return std::nullopt;
        const auto is_direct = [this](const Way::Server& each) { return !is_nat(each.forward) && is_remote(each); };
        if (std::ranges::none_of(way_.servers, is_direct)) return std::nullopt;

        auto packet = packet_of_service();
        packet.destination = service.address;
        packet.port = service.port;
        if (firewall::dropping_chain(ruleset_, packet)) return std::nullopt;  // the port is closed

        packet.is_invalid = true;
        const auto chain = firewall::dropping_chain(ruleset_, packet);
        if (!chain) return std::nullopt;
        return Obstacle{fmt::format("the firewall accepts only the SYN of a client (chain {}); the rest is `ct state "
                                    "invalid` while net.ipv4.vs.conntrack is 1 and the responses bypass this director",
                                    *chain),
                        accepting_command(*chain, 'd', to_string(service.address), service.port), false};
    }

    // The kernel routes a response before IPVS gives it the VIP as its source. But all clients may be near.
    [[nodiscard]] Found hidden_clients(const IpAddress& vip) const {
        // These addresses of RFC 5737 and RFC 3849 stand for the Internet.
        const auto far = *IpAddress::parse(vip.is_v4() ? "203.0.113.254" : "2001:db8:ffff::1");
        if (network_.route({.to = far}).kind != FoundRoute::Kind::none) return std::nullopt;

        const auto route_from = [&](const IpAddress& source) {
            return network_.route({far, source, network_.addresses.contains(source) ? "" : "lo"});
        };
        const auto lacks_route = [&](const Way::Server& server) {
            const bool is_forwarded = server.forward == Forward::nat ||
                                      (server.forward == Forward::fullnat && network_.module == Network::Module::stock);
            return is_forwarded && is_remote(server) && route_from(server.address.address).hops.empty();
        };

        const auto route = route_from(vip);
        if (route.hops.empty() || std::ranges::none_of(way_.servers, lacks_route)) return std::nullopt;
        return Obstacle{fmt::format("only policy routing leads to remote clients ({}); the responses of the real "
                                    "servers need a route before they get the source {}",
                                    first_hop(route), to_string(vip)),
                        fmt::format("ip{} route add default {}", vip.is_v4() ? "" : " -6", first_hop(route)), false};
    }

    // ---- to the server and back ----------------------------------------------------------------------------

    [[nodiscard]] Found obstacle_at(const Way::Server& server) const {
        const auto& address = server.address.address;
        const auto route =
            address.is_unspecified()
                ? FoundRoute{}
                : network_.route({.to = address, .tcp_port = is_ipvs() ? std::uint16_t{0} : server.address.port});
        if (route.kind == FoundRoute::Kind::local || address.is_loopback()) return std::nullopt;

        const bool lacks_route = route.kind == FoundRoute::Kind::none || route.kind == FoundRoute::Kind::by_default;
        auto hidden = lacks_route ? hidden_route(server, route) : std::nullopt;
        if (hidden && hidden->is_total) return hidden;

        if (!is_ipvs() || address.family() != way_.family || ruleset_.tables.empty()) return hidden;
        if (auto found = stopped_requests(server)) return found;
        if (!is_nat(server.forward)) return hidden;
        if (auto found = dropped_responses(server, route)) return found;
        if (auto found = stopped_responses(server)) return found;
        return hidden;
    }

    [[nodiscard]] firewall::Departure departure() const {
        return {.family = way_.family,
                .protocol = static_cast<std::uint8_t>(way_.protocol),
                .may_be_tracked = may_be_tracked()};
    }

    // It is unknown if the service has several.
    [[nodiscard]] firewall::End end_of_service() const {
        if (way_.entrances.size() != 1) return {};
        return {way_.entrances.front().address.address, way_.entrances.front().address.port};
    }

    [[nodiscard]] Found stopped_requests(const Way::Server& server) const {
        if (server.forward == Forward::tun || server.address.address.is_unspecified()) return std::nullopt;

        auto packet = departure();
        const bool is_direct = !is_nat(server.forward);
        packet.destination = is_direct ? end_of_service() : firewall::End{server.address.address, server.address.port};
        const auto chain = for_all_ports([&](std::uint16_t port) {
            packet.source.port = port;
            return firewall::chain_that_stops(ruleset_, packet);
        });
        if (!chain) return std::nullopt;

        return Obstacle{
            fmt::format("the firewall drops the requests that IPVS sends to the real servers (chain {})", *chain),
            accepting_command(*chain, 'd', is_direct ? listed(way_.entrances, "VIPS") : listed(way_.servers, "SERVERS"),
                              packet.destination.port)};
    }

    [[nodiscard]] Found stopped_responses(const Way::Server& server) const {
        const bool is_full = server.forward == Forward::fullnat;
        if (is_full && network_.module == Network::Module::unknown) return std::nullopt;

        auto packet = departure();
        packet.source = end_of_service();
        packet.is_forwarded = !is_full || network_.module == Network::Module::stock;
        const auto chain = for_all_ports([&](std::uint16_t port) {
            packet.destination.port = port;
            return firewall::chain_that_stops(ruleset_, packet);
        });
        if (!chain) return std::nullopt;

        return Obstacle{
            fmt::format("the firewall drops the responses that IPVS sends to the clients (chain {})", *chain),
            accepting_command(*chain, 's', listed(way_.entrances, "VIPS"), packet.source.port),
            needs_responses(server)};
    }

    // Returns the next hops that the clients can take to `server`. `plain` is the route by its address alone.
    // With NAT and full NAT, lvsd's module also obeys the rules for the port and the source of the requests.
    [[nodiscard]] decltype(FoundRoute::hops) hops_of_clients(const Way::Server& server, const FoundRoute& plain) const {
        auto hops = plain.hops;
        if (network_.module != Network::Module::ours || !is_ipvs() || !is_nat(server.forward)) return hops;

        RouteQuery flow{.to = server.address.address};
        if (way_.protocol == model::Protocol::tcp) flow.tcp_port = server.address.port;
        hops.merge(network_.route(flow).hops);
        if (server.forward != Forward::fullnat) return hops;

        for (const auto& source : way_.sources) {
            flow.from = source;
            hops.merge(network_.route(flow).hops);
        }
        return hops;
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

        const auto hops = hops_of_clients(server, plain);
        const auto is_shared = [&hops](const auto& hop) { return hops.contains(hop); };
        for (std::size_t i = 0; i < queries.size(); ++i) {
            const auto other = network_.route(queries[i]);
            const bool is_check = i < server.checks.size();
            const bool counts =
                other.kind == FoundRoute::Kind::specific || (is_check && other.kind == FoundRoute::Kind::by_default);
            if (!counts || std::ranges::any_of(other.hops, is_shared)) continue;

            const auto vrf = interface(other.hops.begin()->first).vrf;
            // A VRF for management often has a route to all inner networks.
            // A check shows whether the default route works.
            const bool may_work =
                !is_check && !vrf.empty() && !plain.hops.empty() && other.hops.begin()->second.has_value();
            if (may_work && !server.checks.empty()) continue;

            const auto instead = plain.hops.empty() ? "have no route" : "take the default route " + first_hop(plain);
            return Obstacle{fmt::format("only {} leads to {} ({}); the clients {}",
                                        vrf.empty() ? "policy routing" : "the VRF " + vrf, to_string(address),
                                        first_hop(other), instead),
                            vrf.empty() ? fmt::format("ip route add {} {}", to_string(address), first_hop(other))
                                        : fmt::format("ip link set {} nomaster", other.hops.begin()->first),
                            !may_work};
        }
        return std::nullopt;
    }

    [[nodiscard]] Found dropped_responses(const Way::Server& server, const FoundRoute& route) const {
        const bool is_full = server.forward == Forward::fullnat;
        if (is_full && network_.module == Network::Module::unknown) return std::nullopt;

        auto packet = packet_of_service();
        if (!server.address.address.is_unspecified()) packet.source = server.address.address;
        packet.source_port = server.address.port;
        packet.is_forwarded = !is_full || network_.module == Network::Module::stock;
        packet.is_established = network_.conntrack || (is_full && packet.is_forwarded);
        packet.is_invalid = way_.protocol != model::Protocol::udp;  // conntrack has not seen the SYN

        const auto chain = for_all_ports([&](std::uint16_t port) {
            packet.port = port;
            return dropping_chain(packet, route);
        });
        if (!chain) return std::nullopt;

        const char* why = "";
        if (!packet.is_established && is_full)
            why = "; with full NAT they are addressed to this director, and no `ct state` rule knows them";
        else if (!packet.is_established && packet.is_invalid)
            why = ", which have `ct state invalid` while net.ipv4.vs.conntrack is 0";
        return Obstacle{fmt::format("the firewall drops the responses of the real servers (chain {}){}", *chain, why),
                        accepting_command(*chain, 's', listed(way_.servers, "SERVERS"), server.address.port),
                        needs_responses(server)};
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

    // The addresses with commas, or `placeholder` if they are many or unknown.
    template <class Place>
    [[nodiscard]] static std::string listed(const std::vector<Place>& places, const char* placeholder) {
        constexpr std::size_t kMost = 8;
        if (places.empty() || places.size() > kMost) return placeholder;
        Names addresses;
        for (const auto& place : places) {
            if (place.address.address.is_unspecified()) return placeholder;
            addresses.insert(to_string(place.address.address));
        }
        return fmt::format("{}", fmt::join(addresses, ","));
    }

    // `side`: 's' for the source, 'd' for the destination. iptables refuses a table in which nft has written a set.
    [[nodiscard]] std::string accepting_command(const std::string& chain, char side, const std::string& addresses,
                                                std::uint16_t port) const {
        const bool is_v4 = way_.family == Family::ipv4;
        const auto* family = is_v4 ? "ip" : "ip6";
        for (const std::string table : {"filter", "mangle", "raw"})
            for (const auto* name : {"PREROUTING", "INPUT", "FORWARD", "OUTPUT"})
                if (chain == fmt::format("{} {} {}", family, table, name))
                    return fmt::format("{}tables{} -I {} -{} {} -p {} --{}port {} -j ACCEPT", family,
                                       table == "filter" ? "" : " -t " + table, name, side, addresses,
                                       to_string(way_.protocol), side, port == 0 ? "1:65535" : std::to_string(port));
        return fmt::format("nft insert rule {} {} {}addr {{ {} }} {} {}port {} accept", chain, family, side, addresses,
                           to_string(way_.protocol), side, port == 0 ? "1-65535" : std::to_string(port));
    }

    const Way& way_;
    const firewall::Ruleset& ruleset_;
    const Network& network_;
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
    std::vector<Way> ways;
    for (const auto& service : config.services) {
        const auto protocol = service.fwmark ? model::Protocol::tcp : service.ports.front().protocol;
        Way way{service.name, service.family, protocol, service.plane, service.source_addresses};
        const bool has_way_per_family = service.is_dual_stack() && service.runs_on(model::Planes::ipvs);
        const auto is_on_way = [&](const IpAddress& at) { return !has_way_per_family || at.family() == way.family; };

        for (const auto& entry : entries_of(service)) {
            const auto holder = holders.find(entry.first.address);
            if (entry.protocol == protocol && is_on_way(entry.first.address))
                way.entrances.push_back({entry.first, holder != holders.end() ? holder->second : ""});
        }

        const auto is_virtual = [&holders](const IpAddress& source) { return holders.contains(source); };
        if (!way.entrances.empty() && !has_router(way) && std::ranges::any_of(way.sources, is_virtual))
            way.sources.clear();  // a backup lacks them, and that is no fault

        for (const auto& server : service.servers)
            if (is_on_way(server.address.address)) way.servers.push_back(way_to(server, protocol));
        ways.push_back(std::move(way));
    }
    return ways;
}

Obstacles find_obstacles(const std::vector<Way>& ways, const firewall::Ruleset& ruleset, const Network& network) {
    // With the kernel's module, one service with full NAT makes lvsd turn conntrack on for all.
    const auto needs_conntrack = [](const Way& way) {
        return model::kind_of(model::with_stock_module(way.plane)) == model::Planes::ipvs && has_full_nat(way);
    };
    auto running = network;
    running.conntrack |= network.module == Network::Module::stock && std::ranges::any_of(ways, needs_conntrack);

    Obstacles obstacles;
    for (const auto& way : ways) {
        auto found = WayWalk(way, ruleset, running).run();
        if (found) obstacles.emplace(way.service, std::move(*found));
    }
    return obstacles;
}

}  // namespace lvs::preflight
