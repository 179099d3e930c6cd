#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# nft 1.1.3 on Linux 7.3. A program keeps an element of a set alive as a lease: it adds the element again before its timeout of 6 s.
# One would guess: each `add element` starts the timeout again, as `ipset add -exist` does.
# What happens: it succeeds, and the element expires at its first time. Without the word `timeout` it becomes permanent instead.
# Only `expires`, or a flush in the same transaction, renews it.
. "$(dirname "$0")/lib.bash"

release=trixie
packages nftables=1.1.3-1
inside <<'SCRIPT'
nft add table ip t
for set in same bare with_expires flushed; do
    nft "add set ip t $set { type ipv4_addr; flags timeout; }; add element ip t $set { 192.0.2.1 timeout 6s }"
done

sleep 4
nft 'add element ip t same { 192.0.2.1 timeout 6s }' && echo "the second add succeeds"
nft 'add element ip t bare { 192.0.2.1 }'
nft 'add element ip t with_expires { 192.0.2.1 timeout 6s expires 6s }'
nft 'flush set ip t flushed; add element ip t flushed { 192.0.2.1 timeout 6s }'
sleep 3
for set in same bare with_expires flushed; do
    echo "after 7 s, $set: $(nft list set ip t $set | grep -o '192.0.2.1[^}]*' || echo gone)"
done
SCRIPT

expect "the second add reports no error" '^the second add succeeds'
expect "it has not renewed the element" '^after 7 s, same: gone'
expect "an add without a timeout has removed the timeout" '^after 7 s, bare: 192.0.2.1 $'
expect "with expires it is renewed" '^after 7 s, with_expires: 192.0.2.1 timeout 6s expires [0-9]'
expect "after a flush it is renewed" '^after 7 s, flushed: 192.0.2.1 timeout 6s expires [0-9]'
