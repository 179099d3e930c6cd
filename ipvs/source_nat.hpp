// SPDX-License-Identifier: GPL-2.0-or-later
//
// Full NAT with the kernel's own IPVS module. That module replaces only the destination address. With
// net.ipv4.vs.conntrack, a table of lvsd's own in nftables can replace the source address. io/nft_table.hpp
// keeps that table as desired.
//
// A server knows a client only by its source port, and may remember it for longer than connection tracking does. So:
//   TCP    Only a SYN gets a port, and only the handshake passes until the server has accepted it. The client keeps its
//          own port if that is free, because a server in TIME_WAIT accepts the same client again.
//   UDP    Ports are random. A port stays reserved for the answer, even if its entry is evicted. Clients with many
//          flows share one half of the ports, and all others the other half.
//   ICMP   A path MTU below 1,280 does not reach the server. The packets to that client lose the DF flag instead.
#pragma once

#include <set>

#include "ipvs/ipvs.hpp"

namespace lvs::ipvs {

inline constexpr std::string_view kSourceNatTable = "inet lvsd_fullnat";

struct SourceNat {
    // By service and server: the source addresses, at least one, which the connections get in turn.
    std::map<std::pair<ServiceKey, IpAddress>, std::vector<IpAddress>> sources{};
    // These services masquerade if `sources` lacks the server. That happens because a reload changes IPVS and nftables
    // at different moments, and because a removed server can get connections while it drains. No key has the port 0.
    std::set<ServiceKey> for_any_server{};
    // How long a silent UDP flow keeps its port. Other services: 30 s, or 300 s once the flow has lasted 2 s.
    std::map<ServiceKey, std::chrono::seconds> udp_timeouts{};
    friend bool operator==(const SourceNat&, const SourceNat&) = default;
};

// The content of the table, as nft(8) reads it.
[[nodiscard]] std::string nft_table(const SourceNat& desired);

}  // namespace lvs::ipvs
