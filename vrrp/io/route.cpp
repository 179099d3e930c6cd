// SPDX-License-Identifier: GPL-2.0-or-later
#include "vrrp/io/route.hpp"

#include <linux/fib_rules.h>
#include <linux/rtnetlink.h>
#include <netlink/attr.h>
#include <netlink/msg.h>

#include <algorithm>
#include <array>

#include "vrrp/io/queues.hpp"

namespace lvs::vrrp::io {

namespace {

std::uint8_t family_of(const IpAddress& address) {
    return address.is_v4() ? AF_INET : AF_INET6;
}

void put(nl_msg* message, int type, const IpAddress& address) {
    const auto bytes = address.bytes();
    nla_put(message, type, static_cast<int>(bytes.size()), bytes.data());
}

// The kernel refuses prefixes with bits set beyond their length.
IpAddress network_of(const Prefix& prefix) {
    const auto bytes = prefix.address.bytes();
    std::array<std::uint8_t, 16> out{};
    std::copy(bytes.begin(), bytes.end(), out.begin());
    for (std::size_t i = 0; i < bytes.size(); ++i) {
        const int kept = std::clamp(int{prefix.length} - static_cast<int>(i) * 8, 0, 8);
        out[i] = static_cast<std::uint8_t>(out[i] & (0xff00U >> static_cast<unsigned>(kept)));
    }
    return IpAddress::from_bytes({out.data(), bytes.size()});
}

std::uint8_t type_of(model::RouteType type) {
    switch (type) {
        case model::RouteType::unicast:
            return RTN_UNICAST;
        case model::RouteType::blackhole:
            return RTN_BLACKHOLE;
        case model::RouteType::unreachable:
            return RTN_UNREACHABLE;
        case model::RouteType::prohibit:
            return RTN_PROHIBIT;
    }
    return RTN_UNSPEC;
}

std::uint8_t action_of(model::RuleAction action) {
    switch (action) {
        case model::RuleAction::lookup:
            return FR_ACT_TO_TBL;
        case model::RuleAction::blackhole:
            return FR_ACT_BLACKHOLE;
        case model::RuleAction::unreachable:
            return FR_ACT_UNREACHABLE;
        case model::RuleAction::prohibit:
            return FR_ACT_PROHIBIT;
    }
    return FR_ACT_UNSPEC;
}

std::uint8_t small_table(std::uint32_t table) {
    return table < 256 ? static_cast<std::uint8_t>(table) : std::uint8_t{RT_TABLE_UNSPEC};
}

netlink::Bytes route_message(const model::Route& route, int device, bool add) {
    rtmsg header{};
    header.rtm_family = family_of(route.to.address);
    header.rtm_dst_len = route.to.length;
    header.rtm_table = small_table(route.table);
    header.rtm_protocol = kAddressMark;
    const bool local = route.type == model::RouteType::unicast && !route.via && route.to.address.is_v4();
    header.rtm_scope = local ? RT_SCOPE_LINK : RT_SCOPE_UNIVERSE;
    header.rtm_type = type_of(route.type);
    if (route.onlink) header.rtm_flags = RTNH_F_ONLINK;
    const auto message =
        netlink::make_message(add ? RTM_NEWROUTE : RTM_DELROUTE, add ? NLM_F_CREATE | NLM_F_EXCL : 0, header);
    if (route.to.length > 0) put(message.get(), RTA_DST, network_of(route.to));
    if (route.via) put(message.get(), RTA_GATEWAY, *route.via);
    if (route.source) put(message.get(), RTA_PREFSRC, *route.source);
    if (device != 0) nla_put_u32(message.get(), RTA_OIF, static_cast<std::uint32_t>(device));
    if (route.metric != 0) nla_put_u32(message.get(), RTA_PRIORITY, route.metric);
    nla_put_u32(message.get(), RTA_TABLE, route.table);
    return netlink::bytes_of(message);
}

netlink::Bytes rule_message(const model::Rule& rule, bool add) {
    fib_rule_hdr header{};
    header.family = rule.family == Family::ipv4 ? AF_INET : AF_INET6;
    header.action = action_of(rule.action);
    if (rule.from) header.src_len = rule.from->length;
    if (rule.to) header.dst_len = rule.to->length;
    const bool lookup = rule.action == model::RuleAction::lookup;
    if (lookup) header.table = small_table(rule.table);
    const auto message =
        netlink::make_message(add ? RTM_NEWRULE : RTM_DELRULE, add ? NLM_F_CREATE | NLM_F_EXCL : 0, header);
    if (rule.from && rule.from->length > 0) put(message.get(), FRA_SRC, network_of(*rule.from));
    if (rule.to && rule.to->length > 0) put(message.get(), FRA_DST, network_of(*rule.to));
    if (!rule.input.empty()) nla_put_string(message.get(), FRA_IIFNAME, rule.input.c_str());
    if (!rule.output.empty()) nla_put_string(message.get(), FRA_OIFNAME, rule.output.c_str());
    if (rule.mark) {
        nla_put_u32(message.get(), FRA_FWMARK, *rule.mark);
        nla_put_u32(message.get(), FRA_FWMASK, 0xffffffff);
    }
    if (lookup) nla_put_u32(message.get(), FRA_TABLE, rule.table);
    nla_put_u32(message.get(), FRA_PRIORITY, rule.priority);
    nla_put_u8(message.get(), FRA_PROTOCOL, kAddressMark);
    return netlink::bytes_of(message);
}

// ---- leftovers --------------------------------------------------------------------------------------------

bool is_ours(nlmsghdr* message) {
    if (message->nlmsg_type == RTM_NEWROUTE)
        return static_cast<const rtmsg*>(nlmsg_data(message))->rtm_protocol == kAddressMark;
    if (message->nlmsg_type != RTM_NEWRULE) return false;
    auto* protocol = nlmsg_find_attr(message, sizeof(fib_rule_hdr), FRA_PROTOCOL);
    return protocol != nullptr && nla_len(protocol) == 1 && nla_get_u8(protocol) == kAddressMark;
}

// Ignores the kernel's errors: it may lack IPv6 or rules, and a failed removal does not prevent the start.
Result<void> remove_ours(netlink::Socket& socket, const netlink::Message& dump) {
    std::vector<netlink::Bytes> removals;
    const auto answer = socket.request(netlink::bytes_of(dump), [&removals](nlmsghdr& message) {
        if (!is_ours(&message)) return;
        message.nlmsg_type = message.nlmsg_type == RTM_NEWROUTE ? RTM_DELROUTE : RTM_DELRULE;
        message.nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK;
        removals.push_back(netlink::bytes_of(message));
    });
    if (!answer.is_complete) return fail_errno(answer.error, "vrrp: look for routes of an earlier run");
    for (const auto& removal : removals)
        socket.request(removal);
    return {};
}

}  // namespace

RouteMessages route_messages(const model::Route& route, int device) {
    return {.add = route_message(route, device, true),
            .remove = route_message(route, device, false),
            .about = route.to.address};
}

RouteMessages rule_messages(const model::Rule& rule) {
    IpAddress about;
    if (rule.to) about = rule.to->address;
    if (rule.from) about = rule.from->address;
    return {.add = rule_message(rule, true), .remove = rule_message(rule, false), .about = about};
}

Result<void> clear_routes() {
    netlink::Socket socket;
    if (auto opened = socket.open({.timeout = std::chrono::seconds(5), .strict = true}); !opened)
        return fail_in("vrrp", opened.error());
    for (const auto family : {std::uint8_t{AF_INET}, std::uint8_t{AF_INET6}}) {
        rtmsg route{};
        route.rtm_family = family;
        route.rtm_protocol = kAddressMark;
        if (auto done = remove_ours(socket, netlink::make_message(RTM_GETROUTE, NLM_F_DUMP, route)); !done) return done;
        fib_rule_hdr rule{};
        rule.family = family;
        if (auto done = remove_ours(socket, netlink::make_message(RTM_GETRULE, NLM_F_DUMP, rule)); !done) return done;
    }
    return {};
}

}  // namespace lvs::vrrp::io
