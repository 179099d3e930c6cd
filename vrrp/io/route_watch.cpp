// SPDX-License-Identifier: GPL-2.0-or-later
#include <linux/fib_rules.h>
#include <linux/filter.h>
#include <linux/rtnetlink.h>
#include <netlink/attr.h>
#include <netlink/msg.h>

#include <array>
#include <bit>
#include <cstddef>

#include "vrrp/io/route.hpp"

namespace lvs::vrrp::io {

namespace {

constexpr int kRounds = 256;  // messages of one turn

// A socket filter reads in network byte order, but netlink headers are in host byte order.
constexpr std::uint32_t as_read(std::uint16_t value) {
    return std::endian::native == std::endian::little ? static_cast<std::uint16_t>(value << 8U | value >> 8U) : value;
}

// Filters in the kernel, so that the route changes on a host with a full routing table do not wake the VRRP thread.
std::array<sock_filter, 7> only_removals() {
    constexpr auto type_at = offsetof(nlmsghdr, nlmsg_type);
    constexpr auto protocol_at = NLMSG_HDRLEN + offsetof(rtmsg, rtm_protocol);
    return {{
        BPF_STMT(BPF_LD | BPF_H | BPF_ABS, type_at),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, as_read(RTM_DELRULE), 3, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, as_read(RTM_DELROUTE), 0, 3),
        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, protocol_at),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, kAddressMark, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, 0xffffffff),
        BPF_STMT(BPF_RET | BPF_K, 0),
    }};
}

bool is_our_rule(nlmsghdr* message) {
    auto* protocol = nlmsg_find_attr(message, sizeof(fib_rule_hdr), FRA_PROTOCOL);
    return protocol != nullptr && nla_len(protocol) == 1 && nla_get_u8(protocol) == kAddressMark;
}

}  // namespace

Result<void> RouteWatch::open(std::uint32_t ours) {
    ours_ = ours;
    auto code = only_removals();
    const sock_fprog filter{.len = code.size(), .filter = code.data()};
    const auto opened = netlink_.open(
        {.groups = {RTNLGRP_IPV4_ROUTE, RTNLGRP_IPV6_ROUTE, RTNLGRP_IPV4_RULE, RTNLGRP_IPV6_RULE}, .filter = &filter});
    return opened ? opened : fail_in("vrrp", opened.error());
}

RouteWatch::Gone RouteWatch::read() {
    Gone gone;
    const auto reading = netlink_.read(kRounds, [this, &gone](nlmsghdr& message) {
        // Our own removal of a rule counts, because another master may have the same rule.
        if (message.nlmsg_pid == ours_ && message.nlmsg_type != RTM_DELRULE) return;
        if (nlmsg_datalen(&message) < 1) return;
        if (message.nlmsg_type == RTM_DELRULE && !is_our_rule(&message)) return;
        const auto family = *static_cast<const std::uint8_t*>(nlmsg_data(&message));  // first in both headers
        gone.ipv4 = gone.ipv4 || family == AF_INET;
        gone.ipv6 = gone.ipv6 || family == AF_INET6;
    });
    return reading.lost ? Gone{.ipv4 = true, .ipv6 = true} : gone;
}

}  // namespace lvs::vrrp::io
