#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Linux 6.1: a host sends to its neighbour while its link has no carrier. The carrier returns, and it sends again.
# One would guess: with the carrier, or with the next packet, the kernel asks for the neighbour's address at once.
# What happens: the request that got lost still counts. All packets to this neighbour wait until retrans_time_ms has passed since
# then: a second by default, 5 s here. A host that was silent during the outage has no such delay.
# Source: arp(7), "retrans_time_ms".
. "$(dirname "$0")/lib-vm.bash"

machine <<'GUEST'
d sysctl -q -w net.ipv4.neigh.eth0.retrans_time_ms=5000
outage() {
    c ip link set eth0 down
    until d ip link show eth0 | grep -q NO-CARRIER; do sleep 0.1; done
    [ $1 = silent ] || echo hello | d socat -u - UDP:192.0.2.100:9
    c ip link set eth0 up
    until d ip link show eth0 | grep -q "state UP"; do sleep 0.1; done
    echo "$1: $(d ping -c 1 -W 10 192.0.2.100 | grep -o 'time=[0-9]*') ms"
}
outage silent
outage sending
GUEST

expect "after a silent outage the first packet passes at once" '^silent: time=[0-9]{1,3} ms'
expect "after a packet in the outage it waits for seconds" '^sending: time=[1-5][0-9]{3} ms'
