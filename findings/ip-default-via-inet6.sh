#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# iproute2 6.15. A host has an IPv4 default route with an IPv6 next hop (RFC 8950). A script saves what `ip route` prints, and adds it again.
# One would guess: the same route comes back, because `via inet6` exists to name a next hop of the other family.
# What happens: the command succeeds, and adds an IPv6 default route. `default` takes its family from the next hop, unless there is a -4.
. "$(dirname "$0")/lib.bash"

release=trixie
packages iproute2=6.15.0-1
inside <<'SCRIPT'
ip link add lan up type veth peer name far && ip link set far up
ip address add 192.0.2.1/24 dev lan
ip address add 2001:db8::1/64 dev lan nodad
show() { echo "$1: IPv4 [$(ip -4 route show default)] IPv6 [$(ip -6 route show default)]"; }

ip -4 route add default via inet6 2001:db8::fe dev lan
show "with -4"

saved=$(ip route show default)
ip -4 route del default
ip route add $saved && show "added again"
SCRIPT

expect "with -4 it is an IPv4 route" '^with -4: IPv4 \[default via inet6 2001:db8::fe .*IPv6 \[\]'
expect "the printed line makes an IPv6 route" '^added again: IPv4 \[\] IPv6 \[default via 2001:db8::fe'
