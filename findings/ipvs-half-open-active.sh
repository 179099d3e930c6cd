#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Linux 6.1, IPVS with wlc, the default of ipvsadm: one of two equal servers cannot answer for a moment, and one client gives up
# during its handshake. Then the server is well again, and ten short requests come, one after the other.
# One would guess: five for each server, because only established connections are active.
# What happens: the other server gets all ten. The entry in SYN_RECV counts as active until it expires after 60 seconds, and an
# active connection weighs as much as 256 closed ones.
# Source: tcp_state_active_table in ip_vs_proto_tcp.c, and ip_vs_dest_conn_overhead() in ip_vs.h of Linux 6.1.
. "$(dirname "$0")/lib-vm.bash"

machine <<'GUEST'
service -t $vip:80 -s wlc
d ipvsadm -a -t $vip:80 -r 10.0.0.11 -m
s1 ip route del default
echo "without its route: $(get)"
s1 ip route add default via 10.0.0.1
d ipvsadm -a -t $vip:80 -r 10.0.0.12 -m
echo "afterwards:" $(for request in $(seq 10); do get; done)
d ipvsadm -Ln
d ipvsadm -Lnc | grep 10.0.0.11
d ipvsadm -E -t $vip:80 -s rr
echo "with rr: $(get) $(get)"
GUEST

expect "one handshake fails" '^without its route: nobody'
expect "its entry is half open" 'SYN_RECV .* 10\.0\.0\.11:80'
expect "it counts as active" '10\.0\.0\.11:80 +Masq +1 +1 +0'
expect "the other server gets all ten requests" '^afterwards:( s2){10}$'
expect "both servers are well" '^with rr: (s1 s2|s2 s1)'
