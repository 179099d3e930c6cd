#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Linux 6.1, IPVS: "ipvsadm -e" changes a server from NAT to direct routing, while a connection to it is in use.
# One would guess: the old connection keeps NAT, and new ones are routed directly.
# What happens: if the old connection sends the next packet, no new one is answered. The director asks by ARP for the virtual
# address, not for the server. This outlasts the old connection. A host route with the server as its gateway ends it.
# Source: __ip_vs_get_out_rt() in ip_vs_xmit.c of Linux 6.1. A server has one cached route for all its connections, and only
# direct routing asks for one with FLOWI_FLAG_KNOWN_NH.
. "$(dirname "$0")/lib-vm.bash"

machine <<'GUEST'
s1 sysctl -q -w net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2
s1 ip address add $vip/32 dev lo
d sysctl -q -w net.ipv4.conf.eth1.accept_local=1  # the replies come back through the director
service -t $vip:80
d ipvsadm -a -t $vip:80 -r 10.0.0.11 -m
echo "old connection:" $({
    until d ipvsadm -Lnc | grep -q ESTABLISHED; do sleep 0.1; done
    d ipvsadm -e -t $vip:80 -r 10.0.0.11 -g
    printf 'GET /name HTTP/1.0\r\n\r\n'
} | c socat -t 5 - TCP4:$vip:80 | tail -n 1)
echo "new connections: $(get) $(get)"
d ip -4 neighbour show dev eth1
d ip route add 10.0.0.11 via 10.0.0.11 dev eth1 onlink
echo "with a host route: $(get)"
GUEST

expect "the old connection works" '^old connection: s1'
expect "new connections fail" '^new connections: nobody nobody'
expect "the director has asked for the virtual address" '^192\.0\.2\.10 .*(FAILED|INCOMPLETE)'
expect "a host route mends it" '^with a host route: s1'
