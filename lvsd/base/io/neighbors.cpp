// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/io/neighbors.hpp"

#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netinet/icmp6.h>
#include <netlink/route/neighbour.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <array>
#include <cstring>

#include "lvsd/base/io/rtnetlink.hpp"
#include "lvsd/base/io/socket_address.hpp"
#include "lvsd/base/io/socket_options.hpp"

namespace lvs {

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

NeighborDiscovery::NeighborDiscovery(unsigned interface)
    : interface_(interface), socket_(::socket(AF_INET6, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, IPPROTO_ICMPV6)) {
    icmp6_filter filter{};
    ICMP6_FILTER_SETBLOCKALL(&filter);
    ICMP6_FILTER_SETPASS(ND_NEIGHBOR_ADVERT, &filter);

    const int fd = socket_.get();
    const bool is_set = ::setsockopt(fd, IPPROTO_ICMPV6, ICMP6_FILTER, &filter, sizeof filter) == 0 &&
                        set_option(fd, SOL_SOCKET, SO_BINDTOIFINDEX, static_cast<int>(interface)) &&
                        set_option(fd, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, 255) &&
                        set_option(fd, IPPROTO_IPV6, IPV6_MULTICAST_LOOP, 0);
    if (!is_set) socket_ = {};
}

void NeighborDiscovery::solicit(const IpAddress& target) const {
    ifreq link{};
    if (::if_indextoname(interface_, link.ifr_name) == nullptr) return;
    if (::ioctl(socket_.get(), SIOCGIFHWADDR, &link) != 0) return;

    struct {
        nd_neighbor_solicit head{};
        nd_opt_hdr option{ND_OPT_SOURCE_LINKADDR, 1};
        std::array<std::uint8_t, 6> mac{};
    } message;
    message.head.nd_ns_type = ND_NEIGHBOR_SOLICIT;
    std::memcpy(&message.head.nd_ns_target, target.bytes().data(), sizeof message.head.nd_ns_target);
    std::memcpy(message.mac.data(), link.ifr_hwaddr.sa_data, message.mac.size());

    // The solicited-node group (RFC 4291 2.7.1) needs no route to the address.
    std::array<std::uint8_t, 16> group{0xff, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0xff};
    std::ranges::copy(target.bytes().last(3), group.end() - 3);
    const auto to = socket_address({IpAddress::from_bytes(group), 0}, interface_);
    (void)::sendto(socket_.get(), &message, sizeof message, MSG_DONTWAIT, to.get(), to.size);
}

std::vector<IpAddress> NeighborDiscovery::receive() const {
    constexpr int kMaxPackets = 1024;  // so that a flood cannot hold up the caller

    std::vector<IpAddress> targets;
    for (int i = 0; i < kMaxPackets; ++i) {
        nd_neighbor_advert message{};
        if (::recv(socket_.get(), &message, sizeof message, MSG_DONTWAIT) < 0) break;
        if ((message.nd_na_flags_reserved & ND_NA_FLAG_SOLICITED) != 0)
            targets.push_back(IpAddress::from_bytes(message.nd_na_target.s6_addr));
    }
    return targets;
}

}  // namespace lvs
