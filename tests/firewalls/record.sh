#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Runs Debian's firewalld and ufw as on a director with clients at eth0 and servers at eth1, and records their rules in this
# folder. It needs root, and installs nothing.
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=findings/lib.bash
. "$here/../../findings/lib.bash"

packages firewalld ufw nftables iptables dbus-daemon dbus-system-bus-common procps
inside <<'SCRIPT'
for name in iptables ip6tables; do
    for end in "" -save -restore; do ln -s xtables-nft-multi /usr/sbin/$name$end; done
done
cp /usr/share/ufw/iptables/*.rules /usr/share/ufw/ufw.conf /etc/ufw/
ufw allow 80
ufw limit 22/tcp
ufw route allow in on eth1
ufw --force enable
iptables-save | grep -v '^#' > /tmp/ufw.ipv4
ip6tables-save | grep -v '^#' > /tmp/ufw.ipv6
nft flush ruleset

echo messagebus:x:100:100::/:/bin/false >> /etc/passwd
mkdir -p /run/dbus /var/log
dbus-daemon --system
firewall-offline-cmd --zone=public --add-interface=eth0
firewall-offline-cmd --zone=public --add-port=80/tcp --add-port=80/udp --add-port=80/sctp
firewall-offline-cmd --zone=public --add-masquerade
firewall-offline-cmd --zone=trusted --add-interface=eth1
firewall-offline-cmd --set-log-denied=all
firewalld --nofork --nopid &
for _ in $(seq 20); do firewall-cmd -q --state && break; sleep 1; done
nft list ruleset > /tmp/firewalld.nft
SCRIPT
cp "$root"/tmp/{ufw.ipv4,ufw.ipv6,firewalld.nft} "$here"
