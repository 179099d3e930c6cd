#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# nftables 1.0.6: a rule looks up a connection's original address and port in an anonymous set, and the ruleset is saved.
# One would guess: `nft -f` loads what `nft list ruleset` has printed.
# What happens: the listing has the addresses without the ports, and its status is 0. nft refuses that file as a whole. With a
# named set the listing is right.
. "$(dirname "$0")/lib.bash"

packages nftables=1.0.6-2+deb12u2
inside <<'SCRIPT'
try() {
    nft flush ruleset
    nft "table inet t { set s { type ipv4_addr . inet_service; elements = { 192.0.2.1 . 80 }; }
        chain c { meta l4proto tcp ct original ip daddr . ct original proto-dst $2 accept; }; }"
    nft list ruleset > /tmp/saved && grep accept /tmp/saved
    nft flush ruleset
    if nft -f /tmp/saved 2>&1; then echo "$1: loaded"; else echo "$1: refused"; fi
}
try anonymous '{ 192.0.2.1 . 80, 192.0.2.2 . 443 }'
try named @s
SCRIPT
expect "the listing has no ports" 'proto-dst \{ 192.0.2.1, 192.0.2.2 \}'
expect "nft refuses its own listing" '^anonymous: refused'
expect "a named set is saved whole" '^named: loaded'
