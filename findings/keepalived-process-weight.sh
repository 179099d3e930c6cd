#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# keepalived 2.2.7: an instance tracks a process that does not run, and neither block has a weight.
# One would guess: the instance becomes master, since the default weight is 1 and only changes the priority.
# What happens: the weight is 0, and the instance is in the fault state.
# Source: keepalived.conf(5) names 1 as the default weight of vrrp_track_process.
. "$(dirname "$0")/lib.bash"

packages iproute2=6.1.0-3 keepalived=1:2.2.7-1+b2
inside <<'SCRIPT'
ip link add eth0 type veth peer name eth1
ip address add 10.0.0.1/24 dev eth0 && ip link set eth0 up && ip link set eth1 up
cat > /run/keepalived.conf <<'END'
vrrp_track_process web {
    process nginx
}
vrrp_instance one {
    interface eth0
    virtual_router_id 1
    virtual_ipaddress {
        10.0.0.10
    }
    track_process {
        web
    }
}
END
keepalived -n -l -d -P -f /run/keepalived.conf > /run/log 2>&1 &
until grep -qs '< Interfaces >' /run/log; do sleep 0.1; done
grep -E 'web|FAULT' /run/log
SCRIPT

expect "the weight is 0" 'web, weight 0'
expect "the instance is in the fault state" 'entering FAULT state \(tracked process web'
