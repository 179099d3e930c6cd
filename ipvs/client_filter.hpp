// SPDX-License-Identifier: GPL-2.0-or-later
//
// `allow` and `deny` for services in IPVS. A table of lvsd's own in nftables drops the packets of other clients just
// before IPVS would get them, so it works with both modules and every forwarding method. With TCP it drops only the
// SYN: a reload ends no connection. io/nft_table.hpp keeps the table as desired.
#pragma once

#include "ipvs/ipvs.hpp"
#include "lvsd/config/model/networks.hpp"

namespace lvs::ipvs {

inline constexpr std::string_view kClientFilterTable = "inet lvsd_clients";

// The networks whose clients may and may not reach one virtual service.
struct ClientFilter {
    std::vector<ServiceMatch> matches{};  // all belong to one service
    model::Networks allow{}, deny{};
    friend bool operator==(const ClientFilter&, const ClientFilter&) = default;
};

// The content of the table, as nft(8) reads it. A service that filters nothing matters only beside one for all ports.
[[nodiscard]] std::string nft_table(const std::vector<ClientFilter>& services);

// `lvsctl block` has a second table, which drops the packets of open connections, too.
inline constexpr std::string_view kBlockTable = "inet lvsd_blocks";

// The networks that `lvsctl block` has blocked, and the services that they must not reach.
struct BlockedClients {
    model::Networks networks{};
    std::vector<ServiceMatch> matches{};  // the services in IPVS; empty: no table in nftables
    friend bool operator==(const BlockedClients&, const BlockedClients&) = default;
};

// Returns the content of that table, as nft(8) reads it.
[[nodiscard]] std::string block_table(const BlockedClients& blocked);

}  // namespace lvs::ipvs
