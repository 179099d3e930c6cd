#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Linux 6.1, a persistent UDP service on a master and a backup, both with expire_nodest_conn. A client begins a flow. At once its server
# is removed on both directors, so the master gives the client another one.
# One would guess: the backup follows, because it gets records of the new flow and of the new template.
# What happens: the late record of the old flow brings the removed server back to the backup. After that the backup ignores each record
# of the flow that names another server, and uses those of the template only to prolong the old one.
# Source: ip_vs_proc_conn() in ip_vs_sync.c of Linux 6.1. It takes the record of an inactive connection for the end of an earlier one,
# and a UDP flow is always inactive.
. "$(dirname "$0")/lib-vm.bash"

machine <<'GUEST'
both() { d "$@"; s2 "$@"; }
both ipvsadm -A -u $vip:5060 -s rr -p 600
both ipvsadm -a -u $vip:5060 -r 10.0.0.11 -m
both sh -c 'echo 1 > /proc/sys/net/ipv4/vs/expire_nodest_conn'
d ipvsadm --start-daemon master --mcast-interface eth1
s2 ipvsadm --start-daemon backup --mcast-interface eth0
send() { for i in 1 2 3 4; do echo hello | c socat -u - UDP4:$vip:5060,bind=192.0.2.100:4000; done; }
show() { $1 ipvsadm -Lnc | awk -v host=$1 '$5 ~ /:5060$/ { print host, ($4 ~ /:0$/ ? "template" : "flow"), $6 }' | sort; }

both ipvsadm -a -u $vip:5060 -r 10.0.0.13 -m -w 0
# Each packet causes a record, which then waits for two seconds.
d sh -c 'echo "0 1" > /proc/sys/net/ipv4/vs/sync_threshold'
send
s2 ipvsadm -d -u $vip:5060 -r 10.0.0.11
d ipvsadm -d -u $vip:5060 -r 10.0.0.11
both ipvsadm -e -u $vip:5060 -r 10.0.0.13 -m -w 1
sleep 4
send
sleep 4
show d
show s2
GUEST

expect "the master has moved the flow" '^d flow 10.0.0.13:5060'
expect "and the template" '^d template 10.0.0.13:5060'
expect "the backup has the removed server for the flow" '^s2 flow 10.0.0.11:5060'
expect "and for the template" '^s2 template 10.0.0.11:5060'
