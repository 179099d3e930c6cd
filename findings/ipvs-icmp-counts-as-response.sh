#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Linux 6.1, IPVS with NAT: the only server of a service does not exist, so nothing answers the director's ARP requests.
# A client tries three times.
# One would guess: the server has incoming packets and no outgoing ones, which monitoring takes as the sign of a dead server.
# What happens: it has an outgoing packet for each attempt. The director's own ICMP errors count as the server's responses.
# Source: handle_response_icmp() in ip_vs_core.c of Linux 6.1.
. "$(dirname "$0")/lib-vm.bash"

machine <<'GUEST'
service -t $vip:80 -s rr
d ipvsadm -a -t $vip:80 -r 10.0.0.99 -m
for attempt in 1 2 3; do echo "the client gets: $(get)"; done
d ip neighbour show 10.0.0.99
d ipvsadm -Ln --stats --exact
GUEST

expect "no client is served" '^the client gets: nobody'
expect "the server has never been on the network" '^10\.0\.0\.99 .*(FAILED|INCOMPLETE)'
expect "it has three connections, and outgoing packets" '10\.0\.0\.99:80 +3 +[0-9]+ +[1-9]'
