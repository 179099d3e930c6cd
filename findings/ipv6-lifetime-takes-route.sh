#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Linux (seen on 7.3): a floating IPv6 address with a short lifetime that is renewed. The host has an address of the same /64 for a
# day, as from SLAAC.
# One would guess: when the floating address expires, the host is as it was before.
# What happens: the route of the /64, which both addresses share, gets the lifetime that was set last. When that is over, the host
# still has its own address, but cannot reach its subnet. With "noprefixroute", or beside a permanent address, the route stays.
# Source: inet6_addr_modify() and modify_prefix_route() in net/ipv6/addrconf.c.
. "$(dirname "$0")/lib.bash"

packages iproute2=6.1.0-3
inside <<'SCRIPT'
ip link add lan type veth peer name other
ip link set lan up && ip link set other up
uname -r
try() {    # NAME SUBNET LIFETIME-OF-THE-HOST OPTION
    ip address add $2::1/64 dev lan nodad valid_lft $3 preferred_lft $3
    for verb in add replace; do ip address $verb $2::10/64 dev lan nodad valid_lft 2 preferred_lft 0 $4; done
    sleep 4
    ip route get $2::99 > /dev/null 2>&1 && echo "$1: reachable" || echo "$1: unreachable"
}
try permanent 2001:db8:1 forever
try "for a day" 2001:db8:2 86400
try "for a day, noprefixroute" 2001:db8:3 86400 noprefixroute
SCRIPT

expect "the route of a permanent address stays" '^permanent: reachable'
expect "that of an address for a day expires after seconds" '^for a day: unreachable'
expect "with noprefixroute it stays" '^for a day, noprefixroute: reachable'
