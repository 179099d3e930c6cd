#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# keepalived 2.2.7: an instance has "preempt_delay 300s", with a unit after the number.
# One would guess: the delay is 300 seconds, since keepalived reads "garp_master_delay 7s" as 7 seconds; or the line is rejected.
# What happens: keepalived warns of an invalid number and takes 300 microseconds. delay_loop and connect_timeout have the same parser.
# Source: read_decimal_unsigned_long_func() in lib/parser.c appends six zeros to the word, and the unit cuts them off.
. "$(dirname "$0")/lib.bash"

packages iproute2=6.1.0-3 keepalived=1:2.2.7-1+b2
inside <<'SCRIPT'
ip link add eth0 type veth peer name eth1
ip address add 10.0.0.1/24 dev eth0 && ip link set eth0 up && ip link set eth1 up
cat > /run/keepalived.conf <<'END'
vrrp_instance one {
    interface eth0
    virtual_router_id 1
    garp_master_delay 7s
    preempt_delay 300s
    virtual_ipaddress {
        10.0.0.10
    }
}
END
keepalived -n -l -d -P -f /run/keepalived.conf > /run/log 2>&1 &
until grep -qis 'entering' /run/log; do sleep 0.1; done
grep -E 'invalid|Preempt|ARP delay' /run/log
SCRIPT

expect "a delay in whole seconds survives the unit" 'Gratuitous ARP delay = 7$'
expect "a delay that can have decimals becomes microseconds" 'Preempt delay = 0\.0003 secs'
