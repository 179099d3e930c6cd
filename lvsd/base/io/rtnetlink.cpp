// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/io/rtnetlink.hpp"

namespace lvs::netlink {

Address make_address(const IpAddress& address) {
    const auto bytes = address.bytes();
    Address out(nl_addr_build(address.is_v4() ? AF_INET : AF_INET6, bytes.data(), bytes.size()));
    LVS_ASSERT(out != nullptr);
    return out;
}

Address make_address(const Prefix& prefix) {
    auto out = make_address(prefix.address);
    nl_addr_set_prefixlen(out.get(), prefix.length);
    return out;
}

Link make_link(int index) {
    Link out(rtnl_link_alloc());
    LVS_ASSERT(out != nullptr);
    rtnl_link_set_ifindex(out.get(), index);
    return out;
}

Route make_route(const Prefix& to, std::uint8_t type, std::uint32_t table, std::uint8_t protocol) {
    Route out(rtnl_route_alloc());
    LVS_ASSERT(out != nullptr);
    rtnl_route_set_dst(out.get(), make_address(to).get());
    rtnl_route_set_type(out.get(), type);
    rtnl_route_set_table(out.get(), table);
    rtnl_route_set_protocol(out.get(), protocol);
    rtnl_route_set_scope(out.get(), RT_SCOPE_UNIVERSE);
    return out;
}

std::optional<IpAddress> ip_address_of(const nl_addr* address) {
    const std::size_t size = address == nullptr ? 0 : nl_addr_get_len(address);
    if (size != 4 && size != 16) return std::nullopt;
    return IpAddress::from_bytes({static_cast<const std::uint8_t*>(nl_addr_get_binary_addr(address)), size});
}

Link parse_link(nlmsghdr& message) {
    if (message.nlmsg_type != RTM_NEWLINK) return nullptr;

    const Message copy(nlmsg_convert(&message));
    LVS_ASSERT(copy != nullptr);
    nlmsg_set_proto(copy.get(), NETLINK_ROUTE);

    const auto take = [](nl_object* object, void* link) {
        nl_object_get(object);
        static_cast<Link*>(link)->reset(reinterpret_cast<rtnl_link*>(object));
    };
    Link out;
    nl_msg_parse(copy.get(), take, &out);
    return out;
}

Route parse_route(nlmsghdr& message) {
    rtnl_route* route = nullptr;
    if (message.nlmsg_type != RTM_NEWROUTE || rtnl_route_parse(&message, &route) < 0) return nullptr;
    return Route(route);
}

}  // namespace lvs::netlink
