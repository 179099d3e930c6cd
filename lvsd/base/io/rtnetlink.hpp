// SPDX-License-Identifier: GPL-2.0-or-later
//
// The objects of libnl-route, which build and parse the messages for links, addresses, routes and rules.
// netlink::Socket sends them; libnl's sockets and caches are not used. Everything here allocates, so the VRRP thread
// reads its notifications without it.
#pragma once

#include <netlink/route/link.h>
#include <netlink/route/route.h>

#include <optional>

#include "lvsd/base/io/netlink.hpp"

namespace lvs::netlink {

using Address = std::unique_ptr<nl_addr, Freer<nl_addr_put>>;
using Link = std::unique_ptr<rtnl_link, Freer<rtnl_link_put>>;
using Route = std::unique_ptr<rtnl_route, Freer<rtnl_route_put>>;

// These never return null.
[[nodiscard]] Address make_address(const IpAddress& address);
[[nodiscard]] Address make_address(const Prefix& prefix);

// Returns a link object that has only this interface index. It is never null.
[[nodiscard]] Link make_link(int index);

// Returns a route object of global scope, without a next hop. It is never null. `type` is one of RTN_*, and `protocol`
// marks the route as ours.
[[nodiscard]] Route make_route(const Prefix& to, std::uint8_t type, std::uint32_t table, std::uint8_t protocol);

// Returns nothing if `address` is null, or no IP address.
[[nodiscard]] std::optional<IpAddress> ip_address_of(const nl_addr* address);

// Both return null if the message is of another type, or malformed.
[[nodiscard]] Link parse_link(nlmsghdr& message);
[[nodiscard]] Route parse_route(nlmsghdr& message);

// Calls a builder of libnl, such as rtnl_route_build_add_request(), with all its arguments but the last. Returns the
// request, which asks for an acknowledgement. It asserts that the builder succeeds, so the result is never null.
template <class Builder, class... Arguments>
[[nodiscard]] Message build(Builder builder, Arguments... arguments) {
    nl_msg* message = nullptr;
    const int error = builder(arguments..., &message);
    LVS_ASSERT(error == 0);
    nlmsg_hdr(message)->nlmsg_flags |= NLM_F_REQUEST | NLM_F_ACK;
    return Message(message);
}

}  // namespace lvs::netlink
