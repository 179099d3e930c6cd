#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# nftables 1.0.6 and 1.1.3: a program reads the firewall with `nft -j list ruleset`, and iptables-nft has made some of the rules.
# One would guess: the JSON has all that the text has, in a form for programs.
# What happens: the text translates the extensions of iptables ("ct state invalid"). The JSON has only their names, so rules that
# match different packets look the same. The status is 0.
. "$(dirname "$0")/lib.bash"

try() {
    rm -rf "$root"
    packages "$@"
    inside <<'SCRIPT'
iptables-nft -A INPUT -m conntrack --ctstate INVALID -j DROP
iptables-nft -A INPUT -m conntrack --ctstate NEW -j DROP
iptables-nft -A INPUT -p tcp -m multiport --dports 8080,8443 -j ACCEPT
nft list ruleset
nft -j list ruleset > /tmp/json
echo "status: $?"
grep -o '{"xt": {[^}]*}}' /tmp/json
echo "states and ports in the JSON: $(grep -ciE 'invalid|new|8443' /tmp/json)"
SCRIPT
    expect "the text has the state" 'ct state invalid .*drop'
    expect "the text has the ports" 'tcp dport \{ 8080, 8443 \}'
    expect "the JSON names the extension" '^\{"xt": \{"type": "match", "name": "conntrack"\}\}'
    expect "the JSON has neither states nor ports" '^states and ports in the JSON: 0'
    expect "nft reports success" '^status: 0'
}

try nftables=1.0.6-2+deb12u2 iptables=1.8.9-2
release=trixie try nftables=1.1.3-1 iptables=1.8.11-2
