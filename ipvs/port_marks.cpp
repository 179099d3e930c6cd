// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/port_marks.hpp"

#include <fmt/format.h>

#include <utility>

namespace lvs::ipvs {

std::string nft_match(const ServiceMatch& match) {
    const bool is_v4 = family_of(match.key) == Family::ipv4;
    if (const auto* mark = std::get_if<FwmarkKey>(&match.key))
        return fmt::format("meta nfproto {} meta mark {}", is_v4 ? "ipv4" : "ipv6", mark->mark);

    const auto& [protocol, at] = std::get<AddressKey>(match.key);
    auto text = fmt::format("{} daddr {} meta l4proto {}", is_v4 ? "ip" : "ip6", to_string(at.address),
                            std::to_underlying(protocol));
    if (at.port != 0) text += fmt::format(" th dport {}", at.port);
    if (match.last_port != 0) text += fmt::format("-{}", match.last_port);
    return text;
}

// IPVS takes a packet from another host at priority 99 of `input`, and one from this host at priority -98 of `output`.
// The mark that full NAT gives an invalid segment at priority 95 must stay.
std::string nft_table(const PortMarks& marks) {
    auto rules = fmt::format("meta mark {}-{} return\n", marks.check_mark, marks.check_mark + (model::kCheckMarks - 1));
    if (!marks.service_marks.empty())
        rules += fmt::format("meta mark {{ {} }} return\n", fmt::join(marks.service_marks, ", "));
    for (const auto& [key, matches] : marks.sets)
        for (const auto& match : matches)
            rules += fmt::format("{} meta mark set {} return\n", nft_match(match), key.mark);

    return fmt::format(R"(chain sets {{
{}}}
chain input {{
type filter hook input priority 94;
jump sets
}}
chain output {{
type filter hook output priority -99;
jump sets
}}
)",
                       rules);
}

}  // namespace lvs::ipvs
