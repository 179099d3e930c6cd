#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# PostgreSQL 15 starts a new timeline when a standby is promoted. A balancer wants to know that timeline, and where it began.
# One would guess: pg_control_checkpoint() has the timeline, and pg_last_wal_replay_lsn() is the point of the promotion or NULL.
# What happens: the first still shows the old timeline while the server takes writes on the new one. The second is right until a
# crash. Afterwards it shows a later point, the end of the server's own recovery. Only the receive LSN, now NULL, gives that away.
# Source: the manual, "Recovery Control Functions" and "Control Data Functions".
. "$(dirname "$0")/lib.bash"

packages postgresql-15=15.20-0+deb12u1
inside <<'SCRIPT'
bin=/usr/lib/postgresql/15/bin
mount -t tmpfs tmp /tmp
mount -t tmpfs shm /dev/shm
as_nobody() { su -p -s /bin/sh nobody -c "$bin/$*"; }
start() { as_nobody pg_ctl -s -D "/tmp/$1" -l "/tmp/$1.log" -o "'-p $2 -k /tmp -h 127.0.0.1 -c fsync=off'" start; }
ask() { $bin/psql -h 127.0.0.1 -p "$1" -U postgres -Atc "$2"; }
cd /tmp
as_nobody initdb -N -U postgres --locale=C first > /dev/null 2>&1
start first 5432
as_nobody pg_basebackup -N -R -c fast -h 127.0.0.1 -U postgres -D second
start second 5433

ask 5432 "create table t as select generate_series(1, 100000)" > /dev/null
until [ "$(ask 5433 "select count(*) from t" 2> /dev/null)" = 100000 ]; do sleep 0.1; done
ask 5433 "select pg_promote()" > /dev/null
ask 5433 "insert into t values (0)" > /dev/null
echo "promoted: file $(ask 5433 "select left(pg_walfile_name(pg_current_wal_lsn()), 8)")," \
    "control $(ask 5433 "select timeline_id from pg_control_checkpoint()")"

point=$(ask 5433 "select pg_last_wal_replay_lsn()")
as_nobody pg_ctl -s -D second -m immediate stop
start second 5433
echo "after a crash: later $(ask 5433 "select pg_last_wal_replay_lsn() > '$point'")," \
    "no receive LSN $(ask 5433 "select pg_last_wal_receive_lsn() is null")"
SCRIPT

expect "the control data lag behind the timeline" '^promoted: file 00000002, control 1$'
expect "a crash leaves a false point of promotion" '^after a crash: later t, no receive LSN t$'
