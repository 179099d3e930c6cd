#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# keepalived 2.3.3 on Debian 13, where /bin is a link to usr/bin: one instance tracks /bin/false, another one /usr/bin/false.
# One would guess: neither becomes master, since the two paths name the same program.
# What happens: keepalived finds a "wrong file type" in the first path and disables the script. Its instance becomes master.
# Source: check_security() in lib/notify.c wants every folder of the path to be a directory, not a link to one.
. "$(dirname "$0")/lib.bash"

release=trixie
packages keepalived=1:2.3.3-1
inside <<'SCRIPT'
ip link add eth0 type veth peer name eth1
ip address add 10.0.0.1/24 dev eth0 && ip link set eth0 up && ip link set eth1 up
[ -e /usr/bin/false ] || cp /bin/busybox /usr/bin/false
instance() {
    printf 'vrrp_script %s {\nscript %s\n}\n' $1 $3
    printf 'vrrp_instance %s {\ninterface eth0\nvirtual_router_id %s\n' $1 $2
    printf 'virtual_ipaddress {\n10.0.0.1%s\n}\ntrack_script {\n%s\n}\n}\n' $2 $1
}
{ instance linked 1 /bin/false; instance plain 2 /usr/bin/false; } > /run/keepalived.conf
keepalived -n -l -P -f /run/keepalived.conf > /run/log 2>&1 &
until grep -qsE 'linked\) Entering MASTER|Script\(linked\) failed' /run/log; do sleep 0.1; done
cat /run/log
SCRIPT

expect "the script in /usr/bin counts" 'VRRP_Script\(plain\) failed'
expect "the script in /bin is disabled" "Wrong file type found in script path '/bin/false'"
expect "its instance becomes master" 'linked\) Entering MASTER'
