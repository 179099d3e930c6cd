// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/io/route.hpp"

#include <fmt/format.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netlink/attr.h>
#include <netlink/msg.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>

#include "lvsd/base/io/rtnetlink.hpp"
#include "lvsd/base/io/runtime.hpp"

namespace lvs {
namespace {

// Null: there is no route. libnl has no builder for this request.
netlink::Route find_route(const IpAddress& address, unsigned flags) {
    rtmsg header{};
    header.rtm_family = address.is_v4() ? AF_INET : AF_INET6;
    header.rtm_dst_len = address.max_prefix_length();
    header.rtm_flags = flags;
    const auto request = netlink::make_message(RTM_GETROUTE, 0, header);
    nla_put_addr(request.get(), RTA_DST, netlink::make_address(address).get());

    netlink::Socket socket;
    netlink::Route route;
    if (socket.open({.buffer = 4096}))
        socket.request(netlink::bytes_of(request),
                       [&route](nlmsghdr& answer) { route = netlink::parse_route(answer); });
    return route;
}

std::optional<std::string> interface_of(rtnl_nexthop* hop) {
    char name[IF_NAMESIZE];
    if (if_indextoname(static_cast<unsigned>(rtnl_route_nh_get_ifindex(hop)), name) == nullptr) return std::nullopt;
    return name;
}

std::optional<IpAddress> gateway_of(rtnl_nexthop* hop) {
    const auto gateway = netlink::ip_address_of(rtnl_route_nh_get_gateway(hop));
    return gateway ? gateway : netlink::ip_address_of(rtnl_route_nh_get_via(hop));  // it has the other family
}

void add_gateways(rtnl_route* route, Family family, std::set<Gateway>& gateways) {
    for (int i = 0; i < rtnl_route_get_nnexthops(route); ++i) {
        auto* hop = rtnl_route_nexthop_n(route, i);
        const auto interface = interface_of(hop);
        const auto address = gateway_of(hop);
        if (interface && address) gateways.insert({*interface, family, *address});
    }
}

// Each advertising router has a route of its own, and the kernel changes between them while one is dead.
void add_advertised_gateways(std::uint32_t table, std::set<Gateway>& gateways) {
    netlink::Socket socket;
    if (!socket.open({.strict = true})) return;

    rtmsg header{};
    header.rtm_family = AF_INET6;
    header.rtm_protocol = RTPROT_RA;
    const auto request = netlink::make_message(RTM_GETROUTE, NLM_F_DUMP, header);
    nla_put_u32(request.get(), RTA_TABLE, table);

    socket.request(netlink::bytes_of(request), [&gateways](nlmsghdr& message) {
        const auto route = netlink::parse_route(message);
        const bool is_default = route && nl_addr_get_prefixlen(rtnl_route_get_dst(route.get())) == 0;
        if (is_default) add_gateways(route.get(), Family::ipv6, gateways);
    });
}

int setting(const std::string& interface, const char* name) {
    std::ifstream in(fmt::format("/proc/sys/net/ipv4/conf/{}/{}", interface, name));
    int value = 0;
    return in >> value ? value : 0;
}

bool accepts(const std::string& interface) {
    return setting("all", "accept_local") != 0 || setting(interface, "accept_local") != 0;
}

// Asks for the FIB entry. The resolved route would name `lo` for every address of this host.
std::optional<Route> ask_for_route(const IpAddress& address) {
    const auto entry = find_route(address, RTM_F_FIB_MATCH);
    if (!entry) return std::nullopt;
    Route out{.is_local = rtnl_route_get_type(entry.get()) == RTN_LOCAL, .interfaces = {}};
    for (int i = 0; i < rtnl_route_get_nnexthops(entry.get()); ++i)
        if (const auto name = interface_of(rtnl_route_nexthop_n(entry.get(), i))) out.interfaces.push_back(*name);
    return out;
}

// The kernel sets these flags on a route if all its next hops have them. IPv6 sets them only on the next hops.
bool can_forward(rtnl_route* route) {
    constexpr unsigned kUnusable = RTNH_F_DEAD | RTNH_F_LINKDOWN;
    const auto type = rtnl_route_get_type(route);
    if ((type != RTN_UNICAST && type != RTN_LOCAL) || (rtnl_route_get_flags(route) & kUnusable) != 0) return false;
    const int hops = rtnl_route_get_nnexthops(route);
    for (int i = 0; i < hops; ++i)
        if ((rtnl_route_nh_get_flags(rtnl_route_nexthop_n(route, i)) & kUnusable) == 0) return true;
    return hops == 0;  // it names a nexthop object
}

bool is_on(const std::string& path) {
    const auto text = read_file(path);
    return text && text->starts_with('1');
}

}  // namespace

std::optional<Route> route_to(const IpAddress& address) {
    return address.is_v4() ? ask_for_route(address) : std::nullopt;
}

std::optional<NextHop> next_hop_to(const IpAddress& address) {
    const auto route = find_route(address, 0);
    auto* hop = route ? rtnl_route_nexthop_n(route.get(), 0) : nullptr;
    if (hop == nullptr) return std::nullopt;

    const auto interface = interface_of(hop);
    const auto source = netlink::ip_address_of(rtnl_route_get_pref_src(route.get()));
    if (!interface || !source) return std::nullopt;

    const auto gateway = gateway_of(hop);
    NextHop next_hop{*interface, gateway, *source, source->max_prefix_length()};
    if (const auto entry = find_route(gateway.value_or(address), RTM_F_FIB_MATCH))
        next_hop.link_length = static_cast<std::uint8_t>(nl_addr_get_prefixlen(rtnl_route_get_dst(entry.get())));
    return next_hop;
}

// A dump of all routes can be huge. So this looks up an address that no site filters: that of a root name server.
std::set<Gateway> read_default_gateways() {
    std::set<Gateway> gateways;
    for (const auto* text : {"198.41.0.4", "2001:503:ba3e::2:30"}) {
        const auto remote = *IpAddress::parse(text);
        const auto route = find_route(remote, RTM_F_FIB_MATCH);
        if (!route) continue;

        // The entry may name only a nexthop object. The resolved route always has its next hop.
        add_gateways(route.get(), remote.family(), gateways);
        if (const auto resolved = find_route(remote, 0)) add_gateways(resolved.get(), remote.family(), gateways);
        if (rtnl_route_get_protocol(route.get()) == RTPROT_RA)
            add_advertised_gateways(rtnl_route_get_table(route.get()), gateways);
    }
    return gateways;
}

Result<bool> has_route(const Prefix& to, std::uint32_t table) {
    netlink::Socket socket;
    if (const auto opened = socket.open({.timeout = std::chrono::seconds(5), .strict = true}); !opened)
        return std::unexpected(opened.error());

    rtmsg header{};
    header.rtm_family = to.address.is_v4() ? AF_INET : AF_INET6;
    const auto request = netlink::make_message(RTM_GETROUTE, NLM_F_DUMP, header);
    nla_put_u32(request.get(), RTA_TABLE, table);

    bool is_found = false;
    const auto answer = socket.request(netlink::bytes_of(request), [&](nlmsghdr& message) {
        const auto& entry = *static_cast<const rtmsg*>(nlmsg_data(&message));
        if (is_found || entry.rtm_family != header.rtm_family || entry.rtm_dst_len != to.length) return;
        const auto route = netlink::parse_route(message);
        if (!route || rtnl_route_get_table(route.get()) != table || !can_forward(route.get())) return;
        is_found = to.length == 0 || netlink::ip_address_of(rtnl_route_get_dst(route.get())) == to.address;
    });

    const bool has_failed = answer.error != 0 && answer.error != ENOENT;  // ENOENT: the table has never had a route
    if (has_failed && !is_found) return fail_errno(answer.error, "read the routing table");
    return is_found;
}

bool remove_neighbors(const std::set<IpAddress>& addresses) {
    netlink::Socket socket;
    if (!socket.open({})) return false;

    std::vector<netlink::Bytes> removals;
    const auto add = [&addresses, &removals](nlmsghdr& message) {
        const auto* to = nlmsg_find_attr(&message, sizeof(ndmsg), NDA_DST);
        if (to == nullptr || (nla_len(to) != 4 && nla_len(to) != 16)) return;
        const auto& entry = *static_cast<const ndmsg*>(nlmsg_data(&message));
        const netlink::View bytes(static_cast<const std::uint8_t*>(nla_data(to)),
                                  static_cast<std::size_t>(nla_len(to)));
        if ((entry.ndm_state & (NUD_PERMANENT | NUD_NOARP)) != 0 || !addresses.contains(IpAddress::from_bytes(bytes)))
            return;

        const auto removal = netlink::make_message(RTM_DELNEIGH, 0, entry);
        nla_put(removal.get(), NDA_DST, nla_len(to), nla_data(to));
        removals.push_back(netlink::bytes_of(removal));
    };

    const auto listed =
        socket.request(netlink::bytes_of(netlink::make_message(RTM_GETNEIGH, NLM_F_DUMP, ndmsg{})), add);
    for (const auto& removal : removals)
        socket.request(removal);
    return listed.error == 0;
}

bool is_local_address(const IpAddress& address) {
    const auto entry = find_route(address, RTM_F_FIB_MATCH);
    return entry && rtnl_route_get_type(entry.get()) == RTN_LOCAL;
}

Accepting accept_local(const std::string& interface) {
    if (accepts(interface)) return Accepting::already;
    std::ofstream(fmt::format("/proc/sys/net/ipv4/conf/{}/accept_local", interface)) << "1\n" << std::flush;
    return accepts(interface) ? Accepting::now : Accepting::no;
}

bool is_strict(const std::string& interface) {
    return std::max(setting("all", "rp_filter"), setting(interface, "rp_filter")) == 1;
}

// IPv4 forwarding is a setting of each interface; "all" only holds the last value written to all of them. For IPv6,
// "all" decides.
bool forwards(Family family) {
    if (family == Family::ipv6) return is_on("/proc/sys/net/ipv6/conf/all/forwarding");
    if (is_on("/proc/sys/net/ipv4/ip_forward")) return true;
    std::error_code error;
    const std::filesystem::directory_iterator interfaces("/proc/sys/net/ipv4/conf", error);
    return !error && std::ranges::any_of(interfaces, [](const auto& entry) {
        const auto name = entry.path().filename();
        return name != "default" && name != "lo" && is_on(entry.path() / "forwarding");
    });
}

}  // namespace lvs
