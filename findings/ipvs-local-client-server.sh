#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Linux 6.1: a director is itself a real server behind NAT, and a program on it connects to the virtual address. That is the layout of
# a Kubernetes API on its directors. The connection is tried with the virtual address on the host, as on a master, and without it, as
# on a backup.
# One would guess: IPVS gives the connection to the local server both times, since it takes local connections on a backup, too.
# What happens: on the backup the client gets no answer. IPVS replaces the destination, but keeps the route to the virtual address, so
# the packet leaves the host, and the host asks by ARP for its own address. A remote server works.
# Source: __ip_vs_get_out_rt() in net/netfilter/ipvs/ip_vs_xmit.c keeps the old route for a local server.
. "$(dirname "$0")/lib-vm.bash"

machine <<'GUEST'
mkdir -p /srv/d && echo d > /srv/d/name && d busybox httpd -p 8080 -h /srv/d
own() { printf 'GET /name HTTP/1.0\r\n\r\n' | d socat -t 5 - TCP4:$vip:80,connect-timeout=2 2> /dev/null | grep -x '[a-z0-9]*' || echo nobody; }
only() { service -t $vip:80 -s rr; d ipvsadm -a -t $vip:80 -r $1 -m; }
only 192.0.2.1:8080
echo "master, local server: $(own)"
ip -n d address del $vip/32 dev eth0
echo "backup, local server: $(own)"
echo "neighbour: $(ip -n d neighbour show 192.0.2.1)"
only 10.0.0.11:80
echo "backup, remote server: $(own)"
GUEST

expect "the master reaches its own server" '^master, local server: d'
expect "the backup does not" '^backup, local server: nobody'
expect "it has asked the network for its own address" '^neighbour: 192.0.2.1 dev eth0 +(INCOMPLETE|FAILED)'
expect "the backup reaches another server" '^backup, remote server: s1'
