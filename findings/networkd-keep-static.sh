#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# systemd-networkd 257 has KeepConfiguration=static for an interface. Another program has added floating addresses to it, without DHCP.
# One would guess: `networkctl reconfigure` keeps all of them, because they are static.
# What happens: it keeps only those whose lifetimes are both infinite. A deprecated address is deleted, although it is valid for ever.
# KeepConfiguration=yes keeps all.
. "$(dirname "$0")/lib.bash"

release=trixie
packages systemd=257.13-1~deb13u1 dbus-daemon=1.16.6-0+deb13u1 dbus-system-bus-common=1.16.6-0+deb13u1 iproute2=6.15.0-1
inside <<'SCRIPT'
mount -t sysfs -o ro sys /sys    # with a writable one it waits for udev
printf '%s\n' systemd-network:x:998:998::/:/bin/false messagebus:x:997:997::/:/bin/false >> /etc/passwd
printf '%s\n' systemd-network:x:998: messagebus:x:997: >> /etc/group
mkdir -p /run/systemd/network /run/dbus
for keep in static yes; do
    ip link add $keep up type veth peer name far-$keep && ip link set far-$keep up
    printf '[Match]\nName=%s\n[Network]\nIPv6AcceptRA=no\nKeepConfiguration=%s\n' $keep $keep > /run/systemd/network/$keep.network
done
dbus-daemon --system --nopidfile
SYSTEMD_LOG_TARGET=console SYSTEMD_LOG_LEVEL=debug /usr/lib/systemd/systemd-networkd > /tmp/log 2>&1 &
wait_configured() { until [ "$(grep -c 'configuring -> configured' /tmp/log)" -ge $1 ]; do sleep 1; done; }

wait_configured 2
for keep in static yes; do
    ip address add 2001:db8::1/128 dev $keep nodad
    ip address add 2001:db8::2/128 dev $keep nodad preferred_lft 0
    ip address add 2001:db8::3/128 dev $keep nodad valid_lft 3600 preferred_lft 3600
done
sleep 1
networkctl reconfigure static yes
wait_configured 4
sleep 1

state() { ip address show dev $keep | grep -q "2001:db8::$1/" && echo kept || echo deleted; }
for keep in static yes; do echo "$keep: permanent $(state 1), deprecated $(state 2), expiring $(state 3)"; done
SCRIPT

expect "static keeps only the permanent address" '^static: permanent kept, deprecated deleted, expiring deleted'
expect "yes keeps all" '^yes: permanent kept, deprecated kept, expiring kept'
