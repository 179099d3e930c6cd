#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# HAProxy 2.6.12 in master-worker mode is reloaded with SIGUSR2. The next reload follows as soon as the new worker answers.
# One would guess: the first reload is over by then, or else the signal waits.
# What happens: reloads are lost. The master catches the signal again only a moment later, as SigCgt in /proc/PID/status shows.
# The demo waits for that.
. "$(dirname "$0")/lib.bash"

packages haproxy=2.6.12-1+deb12u4
inside <<'SCRIPT'
cat > /haproxy.cfg <<'CONF'
frontend show
    mode http
    timeout client 5s
    bind 127.0.0.1:8080
    http-request return status 200 content-type text/plain lf-string "%pid"
CONF
haproxy -W -db -f /haproxy.cfg 2> /dev/null &
master=$!

worker() { until wget -q -O - http://127.0.0.1:8080/ 2> /dev/null; do :; done; }
at_once() { :; }
when_caught() { until grep -q '^SigCgt:.*[89a-f]..$' /proc/$master/status; do :; done; }

for moment in at_once when_caught; do
    lost=0
    for _ in $(seq 12); do
        old=$(worker)
        deadline=$(($(date +%s) + 3))
        $moment
        kill -USR2 $master
        while [ "$(worker)" = "$old" ]; do
            [ "$(date +%s)" -lt $deadline ] || { lost=$((lost + 1)); break; }
        done
    done
    echo "$moment: $lost of 12 lost"
done
kill $master
SCRIPT

expect "reloads are lost although the new worker answers" '^at_once: [1-9]'
expect "none is lost once the master catches the signal" '^when_caught: 0 '
