#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Linux 6.1, IPVS: a service for a firewall mark has NAT servers on port 80. Its clients connect to port 8080. Then it gets persistence.
# One would guess: persistence changes which server a client gets, and nothing else.
# What happens: it also ends the translation of the port. The clients now reach port 8080 of the servers, where nobody listens, while
# `ipvsadm -L` still shows port 80. A service for an address and a port goes on translating.
# Source: ip_vs_sched_persist() in ip_vs_core.c of Linux 6.1.
. "$(dirname "$0")/lib-vm.bash"

packages nftables=1.0.6-2+deb12u2
machine <<'GUEST'
d nft 'table ip marks { chain in { type filter hook prerouting priority mangle; tcp dport 8080 meta mark set 1; }; }'
try() {
    service "$@"
    d ipvsadm -a $table -r 10.0.0.11:80 -m
    echo "$*: $(get 8080), listed as $(d ipvsadm -Ln | awk '/-> 10/ { print $2 }')"
}
try -f 1
try -f 1 -p
try -t $vip:8080 -p
GUEST

expect "a mark translates the port" '^-f 1: s1,'
expect "a persistent mark does not, and still lists it" '^-f 1 -p: nobody, listed as 10.0.0.11:80$'
expect "a persistent address does" '^-t .*:8080 -p: s1,'
