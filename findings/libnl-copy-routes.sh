#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# libnl-route 3.7.0: a program reads the routes of one table with rtnl_route_alloc_cache(), and adds each to another table.
# One would guess: the second table equals the first.
# What happens: the cache lacks a second gateway from `ip route append`. A route with `congctl cubic` is refused, but one with
# `congctl reno` is copied. An IPv6 route with `pref high` gets `pref medium`, without an error.
# Source: ip-route(8).
. "$(dirname "$0")/lib.bash"

packages libnl-route-3-dev=3.7.0-0.2+b1 iproute2=6.1.0-3 tcc=0.9.27+git20200814.62c30a4a-1 libc6-dev=2.36-9+deb12u15
cat > "$root/copy.c" <<'PROGRAM'
#include <netlink/route/route.h>

static void copy(struct nl_object *object, void *kernel)
{
    struct rtnl_route *route = (struct rtnl_route *)nl_object_clone(object);
    char text[64];

    if (rtnl_route_get_table(route) != 7)
        return;
    rtnl_route_set_table(route, 8);
    printf("copy %s: %s\n", nl_addr2str(rtnl_route_get_dst(route), text, sizeof text),
           nl_geterror(rtnl_route_add(kernel, route, NLM_F_APPEND)));
}

int main(void)
{
    struct nl_sock *kernel = nl_socket_alloc();
    struct nl_cache *routes;

    nl_connect(kernel, NETLINK_ROUTE);
    rtnl_route_alloc_cache(kernel, AF_UNSPEC, 0, &routes);
    nl_cache_foreach(routes, copy, kernel);
    return 0;
}
PROGRAM
inside <<'SCRIPT'
tcc -I/usr/include/libnl3 -o /copy /copy.c -lnl-route-3 -lnl-3
ip link add eth0 up type veth peer name eth1
ip link set eth1 up
ip address add 10.0.0.1/24 dev eth0
ip route add 192.0.2.1 via 10.0.0.2 table 7
ip route append 192.0.2.1 via 10.0.0.3 table 7
ip route add 192.0.2.2 dev eth0 congctl reno table 7
ip route add 192.0.2.3 dev eth0 congctl cubic table 7
ip route add 2001:db8::1 via fe80::2 dev eth0 pref high table 7
/copy | tee /copied
echo "gateways: $(ip route show 192.0.2.1 table 7 | wc -l) in the kernel, $(grep -c 192.0.2.1 /copied) in the cache"
ip route show table all | grep 'table [78]'
SCRIPT

expect "the cache has one of two gateways" '^gateways: 2 in the kernel, 1 in the cache$'
expect "reno is copied" '^192.0.2.2 .*table 8 .*congctl reno'
expect "cubic is refused" '^copy 192.0.2.3: Invalid'
expect "the original has a high preference" '^2001:db8::1 .*table 7 .*pref high'
expect "its copy has lost it" '^2001:db8::1 .*table 8 .*pref medium'
