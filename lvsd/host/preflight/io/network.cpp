// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/host/preflight/io/network.hpp"

#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netlink/attr.h>
#include <unistd.h>

#include <cerrno>
#include <memory>

#include "lvsd/base/io/interface.hpp"
#include "lvsd/base/io/rtnetlink.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/host/preflight/io/host_facts.hpp"

namespace lvs::preflight {
namespace {

netlink::Message route_request(const RouteQuery& query) {
    rtmsg header{};
    header.rtm_family = query.to.is_v4() ? AF_INET : AF_INET6;
    header.rtm_dst_len = query.to.max_prefix_length();
    if (query.from) header.rtm_src_len = header.rtm_dst_len;
    header.rtm_flags = RTM_F_FIB_MATCH;

    auto request = netlink::make_message(RTM_GETROUTE, 0, header);
    nla_put_addr(request.get(), RTA_DST, netlink::make_address(query.to).get());
    if (query.from) nla_put_addr(request.get(), RTA_SRC, netlink::make_address(*query.from).get());
    // The kernel routes a source that this host lacks only for a packet that arrives. "lo" with a source asks for that.
    const auto side = query.from && query.interface == "lo" ? RTA_IIF : RTA_OIF;
    if (!query.interface.empty()) nla_put_u32(request.get(), side, interface_index(query.interface));
    nla_put_u32(request.get(), RTA_MARK, query.mark);
    if (query.tcp_port == 0) return request;
    nla_put_u8(request.get(), RTA_IP_PROTO, IPPROTO_TCP);
    nla_put_u16(request.get(), RTA_DPORT, htons(query.tcp_port));
    return request;
}

struct ListedLink {
    std::string name, kind;
    int master = 0, parent = 0;
};

// By index.
std::map<int, ListedLink> read_links() {
    std::map<int, ListedLink> links;
    netlink::Socket socket;
    if (!socket.open({.buffer = 64 * 1024, .timeout = std::chrono::seconds(5)})) return links;

    socket.request(netlink::bytes_of(netlink::make_message(RTM_GETLINK, NLM_F_DUMP, ifinfomsg{})),
                   [&links](nlmsghdr& answer) {
                       const auto parsed = netlink::parse_link(answer);
                       auto* link = parsed.get();
                       if (link == nullptr || rtnl_link_get_name(link) == nullptr) return;
                       const char* kind = rtnl_link_get_type(link);
                       links[rtnl_link_get_ifindex(link)] = {rtnl_link_get_name(link), kind == nullptr ? "" : kind,
                                                             rtnl_link_get_master(link), rtnl_link_get_link(link)};
                   });
    return links;
}

FoundRoute read_route(netlink::Socket& socket, const std::map<int, ListedLink>& links, const RouteQuery& query) {
    using Kind = FoundRoute::Kind;
    netlink::Route route;
    const auto take = [&route](nlmsghdr& answer) { route = netlink::parse_route(answer); };
    const int error = socket.request(netlink::bytes_of(route_request(query)), take).error;
    // The last two are routes of the types "prohibit" and "blackhole".
    if (error == ENETUNREACH || error == EHOSTUNREACH || error == EACCES || error == EINVAL) return {Kind::none};
    if (!route) return {};
    if (rtnl_route_get_type(route.get()) == RTN_LOCAL) return {Kind::local};

    FoundRoute found{nl_addr_get_prefixlen(rtnl_route_get_dst(route.get())) == 0 ? Kind::by_default : Kind::specific};
    for (int i = 0; i < rtnl_route_get_nnexthops(route.get()); ++i) {
        auto* hop = rtnl_route_nexthop_n(route.get(), i);
        const auto link = links.find(rtnl_route_nh_get_ifindex(hop));
        if (link == links.end()) return {};
        found.hops.emplace(link->second.name, netlink::ip_address_of(rtnl_route_nh_get_gateway(hop)));
    }
    return found.hops.empty() ? FoundRoute{} : found;
}

// All lookups share one socket, because there can be several for each server.
std::function<FoundRoute(const RouteQuery&)> route_reader(std::map<int, ListedLink> links) {
    const auto socket = std::make_shared<netlink::Socket>();
    const bool is_open = socket->open({.buffer = 4096}).has_value();
    return [socket, is_open, links = std::move(links)](const RouteQuery& query) {
        return is_open ? read_route(*socket, links, query) : FoundRoute{};
    };
}

bool is_set(const std::string& sysctl) {
    return !read_file("/proc/sys/net/ipv4/" + sysctl).value_or("0").starts_with('0');
}

}  // namespace

Network read_network() {
    const auto links = read_links();
    Network network{.conntrack = is_set("vs/conntrack"),
                    .accepts_in_vrfs = is_set("tcp_l3mdev_accept"),
                    .route = route_reader(links)};
    if (::access("/proc/net/ip_vs", F_OK) == 0)
        network.module =
            ::access("/sys/module/ip_vs/version", F_OK) == 0 ? Network::Module::ours : Network::Module::stock;

    std::set<std::string> numbered;
    for (const auto& [own, name] : read_addresses()) {
        if (own.address.is_link_local()) continue;
        network.addresses[own.address] = name;
        numbered.insert(name);
    }

    for (const auto& [index, link] : links) {
        auto& interface = network.interfaces[link.name];
        interface.index = static_cast<std::uint32_t>(index);
        interface.has_address = numbered.contains(link.name) || link.name == "lo";
        interface.may_have_clients = interface.has_address && link.name != "lo" && link.kind != "bridge";
        const auto top = links.find(link.master == 0 ? index : link.master);
        if (top != links.end() && top->second.kind == "vrf") interface.vrf = top->second.name;
        if (link.kind == "macvlan" && links.contains(link.parent))
            network.interfaces[links.at(link.parent).name].macvlans.insert(link.name);
    }

    // These addresses of RFC 5737 and RFC 3849 stand for the Internet. /proc/net/route may have a million lines.
    for (const auto* far : {"203.0.113.254", "2001:db8:ffff::1"})
        for (const auto& hop : network.route({*IpAddress::parse(far)}).hops)
            network.interfaces[hop.first].is_uplink = true;
    return network;
}

// The kernel also lists the settings of each interface. Such a message has neither a limit nor statistics.
NeighborTables read_neighbor_tables() {
    NeighborTables tables;
    netlink::Socket socket;
    if (!socket.open({})) return tables;

    const auto take = [&tables](nlmsghdr& answer) {
        auto* limit = nlmsg_find_attr(&answer, sizeof(ndtmsg), NDTA_THRESH3);
        auto* statistics = nlmsg_find_attr(&answer, sizeof(ndtmsg), NDTA_STATS);
        if (limit == nullptr || statistics == nullptr) return;

        ndt_stats counters{};
        nla_memcpy(&counters, statistics, sizeof counters);
        const auto family = static_cast<const ndtmsg*>(nlmsg_data(&answer))->ndtm_family;
        if (family == AF_INET || family == AF_INET6)
            tables[family == AF_INET ? Family::ipv4 : Family::ipv6] = {nla_get_u32(limit), counters.ndts_table_fulls};
    };
    socket.request(netlink::bytes_of(netlink::make_message(RTM_GETNEIGHTBL, NLM_F_DUMP, ndtmsg{})), take);
    return tables;
}

}  // namespace lvs::preflight
