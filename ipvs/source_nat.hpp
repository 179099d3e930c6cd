// SPDX-License-Identifier: GPL-2.0-or-later
//
// Full NAT with the kernel's own IPVS module. That module replaces only the destination address. With
// net.ipv4.vs.conntrack, a table of lvsd's own in nftables can replace the source address. io/nft_table.hpp
// keeps that table as desired.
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
    std::set<AddressKey> for_any_server{};
    friend bool operator==(const SourceNat&, const SourceNat&) = default;
};

// The content of the table, as nft(8) reads it.
[[nodiscard]] std::string nft_table(const SourceNat& desired);

}  // namespace lvs::ipvs
