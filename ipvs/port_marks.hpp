// SPDX-License-Identifier: GPL-2.0-or-later
//
// Sets of ports with the kernel's own IPVS module. Its only service for several ports is one with a firewall mark. So a
// table of lvsd's own in nftables marks their packets just before IPVS gets them, after all usual rules have seen the
// marks of other programs. io/nft_table.hpp keeps the table as desired.
#pragma once

#include "ipvs/ipvs.hpp"

namespace lvs::ipvs {

inline constexpr std::string_view kPortMarkTable = "inet lvsd_ports";

struct PortMarks {
    std::map<FwmarkKey, std::vector<ServiceMatch>> sets{};  // the ports that get each mark; empty: no table in nftables
    std::set<std::uint32_t> service_marks{};                // packets with the `fwmark` of a service keep it
    std::uint32_t check_mark = 0;                           // so do the model::kCheckMarks marks from this one on
    friend bool operator==(const PortMarks&, const PortMarks&) = default;
};

// Returns the content of the table, as nft(8) reads it.
[[nodiscard]] std::string nft_table(const PortMarks& marks);

// Returns the conditions of a rule of nft(8) for these packets, before IPVS has changed them.
[[nodiscard]] std::string nft_match(const ServiceMatch& match);

}  // namespace lvs::ipvs
