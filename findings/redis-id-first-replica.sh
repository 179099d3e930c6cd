#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Redis 7.0.15 shows a replication ID and an offset in INFO. A balancer could use them to tell whether a master has the writes.
# One would guess: the ID names the history of the data, and the offset grows with each write.
# What happens: a master without a replica stays at offset 0 while it takes writes. When its first replica comes, it takes a new
# ID, and does not keep the old one as its second. So one running server looks like two unrelated ones, but for its run_id.
# Source: "Redis replication", "Replication ID explained", which names only a restart and a promotion.
. "$(dirname "$0")/lib.bash"

packages redis-server=5:7.0.15-1~deb12u10
inside <<'SCRIPT'
redis-server --save "" --repl-diskless-sync-delay 0 --dir /tmp > /dev/null &
until redis-cli set key value; do sleep 0.1; done > /dev/null 2>&1
field() { redis-cli info | tr -d '\r' | sed -n "s/^$1://p"; }
echo "after a write: offset $(field master_repl_offset)"

id=$(field master_replid) run=$(field run_id)
redis-server --save "" --port 6380 --replicaof 127.0.0.1 6379 --dir /tmp > /dev/null &
until [ "$(field connected_slaves)" = 1 ]; do sleep 0.1; done
same() { if [ "$1" = "$(field "$2")" ]; then echo same; else echo other; fi; }
echo "with a replica: ID $(same "$id" master_replid), second ID $(same "$id" master_replid2), run_id $(same "$run" run_id)"
SCRIPT

expect "a lone master counts no write" '^after a write: offset 0$'
expect "its first replica makes it forget its ID" '^with a replica: ID other, second ID other, run_id same$'
