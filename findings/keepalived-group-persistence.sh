#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# keepalived 2.2.7: a virtual server with `persistence_timeout` has a `virtual_server_group` of two ports. One client uses both.
# One would guess: it gets one server, because the file has one virtual server.
# What happens: each port is a service of IPVS with templates of its own, so the client gets two servers. With `nftables_ipvs` in
# `global_defs`, the same virtual server is one service for a firewall mark, and the client gets one.
# Source: keepalived.conf(5).
. "$(dirname "$0")/lib-vm.bash"

packages keepalived=1:2.2.7-1+b2
machine <<'GUEST'
for i in 1 2; do s$i busybox httpd -p 81 -h /srv/s$i; done
try() {
    cat > /keepalived.conf <<CONF
global_defs {
    $1
}
virtual_server_group both {
    $vip 80
    $vip 81
}
virtual_server group both {
    lvs_sched rr
    lvs_method NAT
    protocol TCP
    persistence_timeout 600
    real_server 10.0.0.11 {
    }
    real_server 10.0.0.12 {
    }
}
CONF
    d keepalived -C -f /keepalived.conf -p /run/keepalived.pid
    until d ipvsadm -Ln | grep -q 10.0.0.12; do sleep 1; done
    sleep 2

    # Another client comes first, and uses only one port.
    c socat /dev/null TCP4:$vip:80,bind=192.0.2.101
    [ "$(get 80)" = "$(get 81)" ] && servers=one || servers=two
    echo "${1:-by default}: $servers, services: $(d ipvsadm -Ln | awk '/^(TCP|FWM)/ { print $1 }' | xargs)"
    kill "$(cat /run/keepalived.pid)"
    while [ -e /run/keepalived.pid ]; do sleep 1; done
}
try ""
try nftables_ipvs
GUEST

expect "by default the client gets two servers" '^by default: two, services: TCP TCP$'
expect "with nftables_ipvs it gets one" '^nftables_ipvs: one, services: FWM$'
