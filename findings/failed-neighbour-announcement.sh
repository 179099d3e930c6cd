#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Linux 6.1: a host has asked for an address in vain, as during a failover. Then another host takes the address and announces it.
# One would guess: gratuitous ARP and an unsolicited neighbour advertisement both repair the failed entry.
# What happens: only ARP does. IPv6 ignores the advertisement, although the same message updates an entry that has not failed.
# So a probe of such an entry must first make the kernel resolve it anew.
# Source: ndisc_recv_na() in net/ipv6/ndisc.c.
. "$(dirname "$0")/lib-vm.bash"

machine <<'GUEST'
c sysctl -q -w net.ipv4.conf.eth0.arp_notify=1 net.ipv6.conf.eth0.ndisc_notify=1
d ip address add 2001:db8::1/64 dev eth0 nodad
for address in 192.0.2.50 2001:db8::50; do
    d ping -c 1 -W 1 $address > /dev/null
    until d ip neighbour show $address | grep -q FAILED; do sleep 0.2; done
done
d ip neighbour add 2001:db8::51 dev eth0 lladdr 02:00:00:00:00:01 nud stale

c ip address add 192.0.2.50/24 dev eth0
for last in 50 51; do c ip address add 2001:db8::$last/64 dev eth0 nodad; done
c ip link set eth0 address 02:00:00:00:00:77
sleep 2
d ip neighbour show dev eth0
GUEST

expect "gratuitous ARP repairs a failed entry" '^192.0.2.50 lladdr 02:00:00:00:00:77'
expect "the advertisement updates a stale entry" '^2001:db8::51 lladdr 02:00:00:00:00:77'
expect "a failed entry of IPv6 stays failed" '^2001:db8::50 +FAILED'
