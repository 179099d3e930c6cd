#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Redis 7.0.15 refuses writes in two cases: its memory is full, or it could not save a snapshot. Balancers check it with PING.
# One would guess: PING gives PONG in both cases, because the server runs and answers reads.
# What happens: with full memory it does. After a failed snapshot PING gives the error MISCONF, so a full disk takes a server out
# that answers every read.
# Source: redis.conf, "stop-writes-on-bgsave-error", which speaks only of writes.
. "$(dirname "$0")/lib.bash"

packages redis-server=5:7.0.15-1~deb12u10
inside <<'SCRIPT'
mkdir /data
mount -t tmpfs -o size=4k data /data
echo full > /data/filler
redis-server --dir /data > /dev/null &
until redis-cli set key value; do sleep 0.1; done > /dev/null 2>&1
word() { redis-cli "$@" | head -n 1 | cut -d ' ' -f 1; }
show() { echo "$1: GET $(word get key), SET $(word set key value), PING $(word ping)"; }
redis-cli config set maxmemory 1 > /dev/null
show "full memory"
redis-cli config set maxmemory 0 > /dev/null
redis-cli bgsave > /dev/null
until redis-cli info persistence | grep -q bgsave_status:err; do sleep 0.1; done
show "full disk"
SCRIPT

expect "with full memory, PING passes" '^full memory: GET value, SET OOM, PING PONG'
expect "with a full disk, reads work and PING fails" '^full disk: GET value, SET MISCONF, PING MISCONF'
