#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Runs in the machine of test_unsigned_module.py, in the root of the tree. $1 is the build directory.
set -eux

unload() {
    ipvsadm -C
    # shellcheck disable=SC2046 # each module is an argument
    rmmod $(awk '$1 ~ /^(ip_vs_|xt_ipvs)/ { print $1 }' /proc/modules) ip_vs
}
is_loaded() { lvsd-ipvs status | grep "loaded: *$1"; }
fails() { ! "$@"; }
shows() { lvsctl status --json | grep -q "$1"; }
await() {
    for _ in $(seq 120); do
        if "$@"; then return; fi
        sleep 0.5
    done
    lvsctl status
    return 1
}

echo "--- our module still loads, and the administrator can still forbid IPVS"
make -s -C ipvs/kmod install-fallback
unload
mkdir -p /etc/modprobe.d
echo "install ip_vs /bin/false" >/etc/modprobe.d/site.conf
fails modprobe ip_vs
echo "options ip_vs_ftp ports=2121" >/etc/modprobe.d/site.conf
modprobe -a ip_vs_ftp ip_vs_rr xt_ipvs
is_loaded lvsd
grep 2121 /proc/net/ip_vs_app
unload

echo "--- without the rules there is no IPVS"
echo 1 >/sys/module/module/parameters/sig_enforce
fails modprobe --ignore-install ip_vs

echo "--- ipvsadm gets the kernel's module, with schedulers, helpers and their options"
ipvsadm -A -u 192.0.2.1:5060 -s mh -p 60 --pe sip
is_loaded stock
unload
# shellcheck disable=SC2046 # each module is an argument
modprobe -a xt_ipvs $(basename -s .ko "/lib/modules/$(uname -r)"/kernel/net/netfilter/ipvs/*.ko)
grep 2121 /proc/net/ip_vs_app
fails lvsd-ipvs use lvsd
is_loaded stock
unload

echo "--- so does the unit after a boot, and an alert names the cure"
rm /run/lvsd-ipvs.refused /etc/modprobe.d/site.conf
cmake --install "$1" --prefix /usr >/dev/null
systemd-sysusers
mkdir -p /etc/lvsd
cat >/etc/lvsd/lvsd.toml <<EOF
[virtual_service.files]
address = "127.0.0.1:21"
forward = "nat"
scheduler = "sed"
helper = "ftp"
servers = ["192.0.2.2:21"]
EOF
sysctl -w net.ipv4.ip_forward=1
/lib/systemd/systemd-modules-load
is_loaded stock
systemctl daemon-reload
systemctl start lvsd || fails journalctl -u lvsd
await grep sed /proc/net/ip_vs
await shows "Key was rejected by service.*mokutil --import"

echo "--- the unit cannot load the FTP helper, which is an alert, too"
await shows "IPVS has no FTP helper"
modprobe ip_vs_ftp
await fails shows "FTP helper"

echo "--- the choice of the kernel's module ends the alert"
lvsd-ipvs use stock
await fails shows mokutil
shows files
