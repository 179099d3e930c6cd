#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# radvd 2.20 and dnsmasq 2.91 advertise a /64. Their host has a floating address in it, which is deprecated so that it is no source.
# One would guess: radvd advertises the lifetimes of its file, and dnsmasq those of the host's own, permanent address.
# What happens: the clients' addresses are deprecated, too. With radvd that needs a prefix in which the host has no other address;
# 2.19 does not do it. dnsmasq with "constructor:" does it even beside such an address, unless the floating one is a /128.
. "$(dirname "$0")/lib.bash"

release=trixie
packages radvd=1:2.20-1+b1 dnsmasq-base=2.91-1+deb13u2 iproute2=6.15.0-1
inside <<'SCRIPT'
mkdir -p /var/run && ip netns add client
echo 1 > /proc/sys/net/ipv6/conf/all/forwarding
echo 0 > /proc/sys/net/ipv6/conf/default/accept_dad
radvd_on() {
    echo "interface $1 { AdvSendAdvert on; prefix $2::/64 { AdvPreferredLifetime 14400; }; };" > /run/$1.conf
    radvd --config /run/$1.conf --pidfile /run/$1.pid --logmethod none
}
dnsmasq_on() {
    dnsmasq --port=0 --user=root --group=root --pid-file=/run/$1.pid --leasefile-ro --bind-interfaces --interface=$1 \
        --dhcp-range=::,constructor:$1,ra-only
}
try() {    # NUMBER PROGRAM alone|beside LENGTH
    ip link add lan$1 up type veth peer name lan$1 netns client && ip -n client link set lan$1 up
    [ $3 = beside ] && ip address add 2001:db8:$1::1/64 dev lan$1
    ip address add 2001:db8:$1::10/$4 dev lan$1 preferred_lft 0
    sleep 2
    $2_on lan$1 2001:db8:$1
    for _ in $(seq 30); do ip -n client address show lan$1 | grep -q global || sleep 1; done
    echo "$2 $3 /$4: $(ip -n client -o address show lan$1 scope global | grep -o 'preferred_lft.*')"
}
try 1 radvd alone 64
try 2 radvd beside 64
try 3 dnsmasq beside 64
try 4 dnsmasq beside 128
SCRIPT

expect "radvd deprecates the prefix, against its file" '^radvd alone /64: preferred_lft 0sec'
expect "beside an address of the host it does not" '^radvd beside /64: preferred_lft 14[0-9]{3}sec'
expect "dnsmasq does so even there" '^dnsmasq beside /64: preferred_lft 0sec'
expect "it ignores a /128" '^dnsmasq beside /128: preferred_lft forever'
