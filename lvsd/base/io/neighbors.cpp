// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/io/neighbors.hpp"

#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <netlink/route/neighbour.h>

#include "lvsd/base/io/interface.hpp"
#include "lvsd/base/io/route.hpp"
#include "lvsd/base/io/rtnetlink.hpp"

namespace lvs {

// A dump of all routes can be huge. So this asks for the route to addresses that are reserved for benchmarks.
std::vector<std::pair<std::string, IpAddress>> read_default_gateways() {
    std::vector<std::pair<std::string, IpAddress>> out;
    for (const auto* remote : {"198.19.255.254", "2001:2::fffe"}) {
        const auto hop = next_hop_to(*IpAddress::parse(remote));
        if (hop && hop->gateway) out.emplace_back(hop->interface, *hop->gateway);
    }
    return out;
}

std::vector<IpAddress> read_gateways(unsigned interface) {
    std::vector<IpAddress> out;
    for (const auto& [name, address] : read_default_gateways())
        if (interface_index(name) == interface) out.push_back(address);
    return out;
}

std::vector<IpAddress> read_neighbors(unsigned interface, std::size_t max) {
    std::vector<IpAddress> neighbors, stale;
    netlink::Socket socket;
    if (!socket.open({})) return neighbors;

    const auto request = netlink::make_message(RTM_GETNEIGH, NLM_F_DUMP, ndmsg{});
    socket.request(netlink::bytes_of(request), [&](nlmsghdr& message) {
        rtnl_neigh* parsed = nullptr;
        if (rtnl_neigh_parse(&message, &parsed) != 0) return;
        const std::unique_ptr<rtnl_neigh, Freer<rtnl_neigh_put>> entry(parsed);
        const auto address = netlink::ip_address_of(rtnl_neigh_get_dst(parsed));
        if (!address || rtnl_neigh_get_ifindex(parsed) != static_cast<int>(interface)) return;

        const int state = rtnl_neigh_get_state(parsed);
        if ((state & (NUD_REACHABLE | NUD_DELAY | NUD_PROBE)) != 0) neighbors.push_back(*address);
        if ((state & (NUD_STALE | NUD_PERMANENT)) != 0) stale.push_back(*address);
    });

    neighbors.insert(neighbors.end(), stale.begin(), stale.end());
    if (neighbors.size() > max) neighbors.resize(max);
    return neighbors;
}

}  // namespace lvs
