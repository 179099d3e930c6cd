#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# libnl-route 3.7.0: a route to a virtual address gets two next hops, with rtnl_route_nh_set_weight() 3 and 1.
# One would guess: they share the flows 3 to 1, as with `ip route add ... nexthop ... weight 3`.
# What happens: the kernel has the weights 4 and 2. The function sets rtnh_hops, which is the weight minus one.
# Source: ip-route(8).
. "$(dirname "$0")/lib.bash"

packages libnl-route-3-dev=3.7.0-0.2+b1 iproute2=6.1.0-3 tcc=0.9.27+git20200814.62c30a4a-1 libc6-dev=2.36-9+deb12u15
cat > "$root/add.c" <<'PROGRAM'
#include <netlink/route/route.h>

static void add_hop(struct rtnl_route *route, const char *gateway, int weight)
{
    struct rtnl_nexthop *hop = rtnl_route_nh_alloc();
    struct nl_addr *address;

    nl_addr_parse(gateway, AF_INET, &address);
    rtnl_route_nh_set_gateway(hop, address);
    rtnl_route_nh_set_weight(hop, weight);
    rtnl_route_add_nexthop(route, hop);
}

int main(void)
{
    struct nl_sock *kernel = nl_socket_alloc();
    struct rtnl_route *route = rtnl_route_alloc();
    struct nl_addr *address;

    nl_connect(kernel, NETLINK_ROUTE);
    nl_addr_parse("192.0.2.10/32", AF_INET, &address);
    rtnl_route_set_dst(route, address);
    add_hop(route, "10.0.0.2", 3);
    add_hop(route, "10.0.0.3", 1);
    return rtnl_route_add(kernel, route, 0);
}
PROGRAM
inside <<'SCRIPT'
tcc -I/usr/include/libnl3 -o /add /add.c -lnl-route-3 -lnl-3
ip link add eth0 up type veth peer name eth1
ip link set eth1 up
ip address add 10.0.0.1/24 dev eth0
/add
ip route add 192.0.2.11 nexthop via 10.0.0.2 weight 3 nexthop via 10.0.0.3 weight 1
echo libnl: $(ip route show 192.0.2.10 | grep -o 'weight [0-9]*')
echo ip: $(ip route show 192.0.2.11 | grep -o 'weight [0-9]*')
SCRIPT

expect "ip sets the weights that it gets" '^ip: weight 3 weight 1$'
expect "libnl sets each one higher" '^libnl: weight 4 weight 2$'
