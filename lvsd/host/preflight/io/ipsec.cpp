// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/host/preflight/io/ipsec.hpp"

#include <netinet/in.h>
#include <netlink/attr.h>
#include <netlink/msg.h>

#include <linux/xfrm.h>

#include <cstring>

#include "lvsd/base/io/interface_counters.hpp"
#include "lvsd/base/io/netlink.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/text.hpp"

namespace lvs::preflight {
namespace {

// The policies of single sockets do not count.
bool has_ipsec_policies() {
    netlink::Socket socket;
    if (!socket.open({.protocol = NETLINK_XFRM})) return false;

    constexpr std::uint32_t kFlags = 0;
    xfrmu_spdinfo counts{};
    socket.request(netlink::bytes_of(netlink::make_message(XFRM_MSG_GETSPDINFO, 0, kFlags)),
                   [&counts](nlmsghdr& answer) {
                       nla_memcpy(&counts, nlmsg_find_attr(&answer, sizeof kFlags, XFRMA_SPD_INFO), sizeof counts);
                   });
    return counts.incnt != 0 || counts.outcnt != 0;
}

Prefix prefix_of(const xfrm_address_t& address, std::uint8_t length, std::uint16_t family) {
    const std::size_t size = family == AF_INET ? sizeof address.a4 : sizeof address.a6;
    return {IpAddress::from_bytes({address.in6.s6_addr, size}), length};
}

}  // namespace

std::vector<IpsecSelector> read_protected_traffic() {
    netlink::Socket socket;
    if (!socket.open({.protocol = NETLINK_XFRM})) return {};

    std::vector<IpsecSelector> selectors;
    const auto on_policy = [&selectors](nlmsghdr& answer) {
        xfrm_userpolicy_info policy{};
        const bool has_transform = nlmsg_find_attr(&answer, sizeof policy, XFRMA_TMPL) != nullptr;
        if (!has_transform) return;

        std::memcpy(&policy, nlmsg_data(&answer), sizeof policy);
        if (policy.dir != XFRM_POLICY_OUT) return;

        const auto& selector = policy.sel;
        selectors.push_back({.source = prefix_of(selector.saddr, selector.prefixlen_s, selector.family),
                             .destination = prefix_of(selector.daddr, selector.prefixlen_d, selector.family)});
    };
    const auto request = netlink::make_message(XFRM_MSG_GETPOLICY, NLM_F_DUMP, xfrm_userpolicy_id{});
    socket.request(netlink::bytes_of(request), on_policy);
    return selectors;
}

IpsecDrops read_ipsec_drops() {
    const auto statistics = read_file("/proc/net/xfrm_stat").value_or("");

    IpsecDrops drops;
    for (const auto line : lines_of(statistics)) {
        const auto words = split_words(line, " \t");
        if (words.size() != 2) continue;

        if (words[0] == "XfrmInNoStates") drops.inbound = parse_number(words[1]).value_or(0);
        if (words[0] == "XfrmOutNoStates" && words[1] != "0")
            drops.outbound = read_interface_counters(InterfaceCounter::transmit_errors);
    }
    return drops;
}

std::optional<std::string> ipsec_warning(const model::Config& config, const HostFacts& facts) {
    if (facts.has_our_module || !config.uses(model::Planes::ipvs) || !has_ipsec_policies()) return std::nullopt;
    return "this machine has IPsec policies, and only with lvsd's module can you rely on them for services in IPVS; "
           "use that module or `forward = \"proxy\"`; see hosts.md";
}

}  // namespace lvs::preflight
