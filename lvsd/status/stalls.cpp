// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/stalls.hpp"

#include <fmt/core.h>

#include <algorithm>

namespace lvs::status {
namespace {

constexpr std::string_view kListFilters = "nft list ruleset; iptables-legacy-save; tc -s qdisc";

// Responses do not pass the tunnel.
Mistake of_large_segments(const std::string& server, bool passes_tunnel) {
    if (passes_tunnel)
        return {"the tunnel takes smaller packets, and the clients get no ICMP that says so",
                fmt::format("ip route change $(ip route show default) advmss 1400  # on {}", server)};
    return {"a link on the way has a smaller MTU, and no ICMP says so",
            fmt::format("ping -c 1 -M do -s 1452 {}  # then compare the MTU of each card and switch", server)};
}

Mistake of_first_packets(const Service& service, const std::string& server, std::string_view forward) {
    if (forward == "dr" || forward == "tun")
        return {
            fmt::format("the server may lack the virtual address{}, or its rp_filter or a firewall drops the packets",
                        forward == "tun" ? " or the tunnel" : ""),
            fmt::format("ip address show to {}; sysctl -ar '\\.rp_filter'  # on {}",
                        to_string(service.stall->address.address), server)};

    const std::string also = ", or a filter or a route of this director loses the responses";
    if (forward == "fullnat")
        return {"the server may have no route to the source address" + also,
                fmt::format("lvsctl status {}; {}  # the first names the source", service.name, kListFilters),
                HostFault::forwarding_off};
    return {"the server may have another gateway, forwarding may be off" + also,
            "set forward = \"fullnat\" in the service, or make the directors the gateway: see forwarding.md",
            HostFault::forwarding_off};
}

}  // namespace

std::string symptom_of(const Stall& stall) {
    if (stall.packet == Stall::Packet::datagram)
        return fmt::format("at least {} clients have sent a datagram, and none has got an answer", stall.clients);
    if (stall.packet == Stall::Packet::response)
        return fmt::format("at least {} clients have sent a request, and none has got a byte in return", stall.clients);
    if (stall.packet == Stall::Packet::part_of_response)
        return fmt::format("at least {} clients wait for a lost part of their response, and none gets such a part",
                           stall.clients);

    std::string_view packet = "their SYN";
    if (stall.packet == Stall::Packet::segment) packet = "their data";
    if (stall.packet == Stall::Packet::large_segment) packet = "a large segment";
    return fmt::format("at least {} clients repeat {}, and none gets through", stall.clients, packet);
}

Mistake likely_mistake(const Service& service) {
    const auto& stall = service.stall.value();
    const auto named = std::ranges::find(service.servers, stall.server, &Server::address);
    const auto& forward = named != service.servers.end() ? named->forward : service.forward;
    const auto server = stall.server ? to_string(stall.server->address) : "SERVER";

    if (stall.packet == Stall::Packet::large_segment) return of_large_segments(server, forward == "tun");
    if (stall.packet == Stall::Packet::part_of_response) return of_large_segments(server, false);
    if (stall.packet == Stall::Packet::response)
        return {"the server may hang, or a link on the way back may have a smaller MTU",
                fmt::format("ss -tni  # on {}: unread requests show a hang, and retransmissions a loss", server)};
    if (stall.packet == Stall::Packet::segment)
        return {"a filter on the way passes only the handshake",
                fmt::format("{}  # here, and on the servers", kListFilters)};
    if (!stall.server)
        return {"a filter or a route of this director may drop their packets", std::string(kListFilters)};
    return of_first_packets(service, server, forward);
}

std::string note_of_uncertain_stall(const Service& service) {
    const auto mistake = likely_mistake(service);
    return fmt::format("a client of {} gets no response, and none has got one yet: {}; {}", service.name, mistake.cause,
                       mistake.command);
}

}  // namespace lvs::status
