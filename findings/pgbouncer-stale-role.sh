#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# PgBouncer 1.18.0 stands before PostgreSQL 15.20. A client or a check asks for the primary with "target_session_attrs=primary".
# libpq decides by "in_hot_standby", a parameter that it receives at the login.
# One would guess: the parameter has the server's present role, at the latest after PgBouncer has connected to the server again.
# What happens: PgBouncer repeats the value from its first login, also after a restart of PostgreSQL. A former primary passes as
# primary, and a promoted standby is refused with "server is in hot standby mode". A new PgBouncer has the present role.
# The query "select pg_is_in_recovery()" is right all the time.
. "$(dirname "$0")/lib.bash"

packages postgresql-15=15.20-0+deb12u1 pgbouncer=1.18.0-1+deb12u2
inside <<'SCRIPT'
export PGHOST=127.0.0.1 PGUSER=nobody PGDATABASE=postgres PGDATA=/tmp/db PGCONNECT_TIMEOUT=20
bin=/usr/lib/postgresql/15/bin
mount -t tmpfs tmp /tmp
mount -t tmpfs shm /dev/shm
server() { su -p -s /bin/sh nobody -c "$bin/pg_ctl -s $*"; }
printf '%s\n' '[databases]' 'postgres = host=127.0.0.1 user=nobody' \
    '[pgbouncer]' listen_addr=127.0.0.1 auth_type=any > /tmp/pool.ini
pool() {
    pgbouncer -q -u nobody /tmp/pool.ini &
    until $bin/pg_isready -q -p 6432; do sleep 0.1; done
}
primary() { $bin/psql -At "port=$1 target_session_attrs=primary" -c "select 'passes'" 2>&1 | sed 's/.*failed: //'; }
recovery() { $bin/psql -At -p 6432 -c 'select pg_is_in_recovery()'; }
show() { echo "$1: in recovery $(recovery); direct: $(primary 5432); pool: $(primary 6432)"; }

server "init -o '-N -A trust'"
server "start -l /tmp/log -o '-k /tmp -h 127.0.0.1'"
pool
show primary
touch /tmp/db/standby.signal
server restart -l /tmp/log
show "restarted as standby"
kill $!
wait $!
pool
show "new PgBouncer"
server promote
show promoted
SCRIPT

standby='server is in hot standby mode'
expect "the primary passes" '^primary: in recovery f; direct: passes; pool: passes'
expect "as a standby it still passes through PgBouncer" "^restarted as standby: in recovery t; direct: $standby; pool: passes"
expect "a new PgBouncer has the present role" "^new PgBouncer: in recovery t; direct: $standby; pool: $standby"
expect "the promoted server is refused through PgBouncer" "^promoted: in recovery f; direct: passes; pool: $standby"
