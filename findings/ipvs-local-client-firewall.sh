#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# IPVS of Linux 6.1: a program on the director connects to a virtual service. The director's firewall accepts only established
# connections in its input chain.
# One would guess: the connection works, like any other that this host begins.
# What happens: IPVS takes the SYN out of connection tracking, so the answer belongs to no connection and is dropped. A connection
# straight to the server works, and so does that to the service with net.ipv4.vs.conntrack = 1.
# Source: Documentation/networking/ipvs-sysctl.rst, "conntrack"; ip_vs_notrack() in include/net/ip_vs.h.
. "$(dirname "$0")/lib-vm.bash"

packages nftables=1.0.6-2+deb12u2
machine <<'GUEST'
service -t $vip:80 -s rr
servers
ask() {
    printf 'GET /name HTTP/1.0\r\n\r\n' | d socat -t 5 - TCP4:$1:80,connect-timeout=5 2> /dev/null | grep -x 's[12]' || echo nobody
}
echo "no firewall, the service: $(ask $vip)"
d nft 'table ip t { chain c { type filter hook input priority 0; policy drop; ct state established accept; }; }'
echo "firewall, a server: $(ask 10.0.0.11)"
echo "firewall, the service: $(ask $vip)"
d sysctl -q -w net.ipv4.vs.conntrack=1
echo "firewall and conntrack, the service: $(ask $vip)"
GUEST

expect "without a firewall the director reaches its service" '^no firewall, the service: s[12]'
expect "the firewall lets it reach a server" '^firewall, a server: s1'
expect "but not the service" '^firewall, the service: nobody'
expect "unless IPVS keeps the connection tracked" '^firewall and conntrack, the service: s[12]'
