// SPDX-License-Identifier: GPL-2.0-or-later
#include "vrrp/io/route.hpp"

#include <linux/fib_rules.h>
#include <linux/rtnetlink.h>
#include <netlink/attr.h>
#include <netlink/msg.h>

#include <algorithm>
#include <array>

#include <netlink/route/rule.h>
#include "lvsd/base/io/rtnetlink.hpp"
#include "vrrp/io/queues.hpp"

namespace lvs::vrrp::io {

namespace {

// The kernel refuses prefixes with bits set beyond their length.
Prefix network_of(const Prefix& prefix) {
    const auto bytes = prefix.address.bytes();
    std::array<std::uint8_t, 16> out{};
    std::copy(bytes.begin(), bytes.end(), out.begin());
    for (std::size_t i = 0; i < bytes.size(); ++i) {
        const int kept = std::clamp(int{prefix.length} - static_cast<int>(i) * 8, 0, 8);
        out[i] = static_cast<std::uint8_t>(out[i] & (0xff00U >> static_cast<unsigned>(kept)));
    }
    return {IpAddress::from_bytes({out.data(), bytes.size()}), prefix.length};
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
    const auto owner = netlink::make_route(network_of(route.to), type_of(route.type), route.table, kAddressMark);
    auto* object = owner.get();
    const bool is_on_link = route.type == model::RouteType::unicast && !route.via && route.to.address.is_v4();
    if (is_on_link) rtnl_route_set_scope(object, RT_SCOPE_LINK);
    if (route.onlink) rtnl_route_set_flags(object, RTNH_F_ONLINK);
    if (route.source) rtnl_route_set_pref_src(object, netlink::make_address(*route.source).get());
    if (route.metric != 0) rtnl_route_set_priority(object, route.metric);
    if (route.mtu != 0) rtnl_route_set_metric(object, RTAX_MTU, route.mtu);

    if (route.via || device != 0) {
        auto* hop = rtnl_route_nh_alloc();
        LVS_ASSERT(hop != nullptr);
        rtnl_route_nh_set_ifindex(hop, device);
        if (route.via) rtnl_route_nh_set_gateway(hop, netlink::make_address(*route.via).get());
        rtnl_route_add_nexthop(object, hop);  // the route owns it now
    }

    return {.add = netlink::bytes_of(netlink::build(rtnl_route_build_add_request, object, NLM_F_EXCL)),
            .remove = netlink::bytes_of(netlink::build(rtnl_route_build_del_request, object, 0)),
            .about = route.to.address};
}

RouteMessages rule_messages(const model::Rule& rule) {
    const std::unique_ptr<rtnl_rule, Freer<rtnl_rule_put>> owner(rtnl_rule_alloc());
    auto* object = owner.get();
    LVS_ASSERT(object != nullptr);

    rtnl_rule_set_family(object, rule.family == Family::ipv4 ? AF_INET : AF_INET6);
    rtnl_rule_set_action(object, action_of(rule.action));
    rtnl_rule_set_prio(object, rule.priority);
    rtnl_rule_set_protocol(object, kAddressMark);
    if (rule.action == model::RuleAction::lookup) rtnl_rule_set_table(object, rule.table);

    if (rule.from && rule.from->length > 0)
        rtnl_rule_set_src(object, netlink::make_address(network_of(*rule.from)).get());
    if (rule.to && rule.to->length > 0) rtnl_rule_set_dst(object, netlink::make_address(network_of(*rule.to)).get());
    if (!rule.input.empty()) rtnl_rule_set_iif(object, rule.input.c_str());
    if (!rule.output.empty()) rtnl_rule_set_oif(object, rule.output.c_str());
    if (rule.mark) {
        rtnl_rule_set_mark(object, *rule.mark);
        rtnl_rule_set_mask(object, 0xffffffff);
    }

    IpAddress about;
    if (rule.to) about = rule.to->address;
    if (rule.from) about = rule.from->address;
    return {.add = netlink::bytes_of(netlink::build(rtnl_rule_build_add_request, object, NLM_F_EXCL)),
            .remove = netlink::bytes_of(netlink::build(rtnl_rule_build_delete_request, object, 0)),
            .about = about};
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
