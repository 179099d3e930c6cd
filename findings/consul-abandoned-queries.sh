#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Consul 1.7.3 limits the HTTP connections of one client address, here to 5 in place of 200. A client makes five blocking queries,
# and closes their connections, as it does when it restarts.
# One would guess: a closed connection no longer counts.
# What happens: each counts until the `wait` of its query has passed, which is five minutes by default. Until then the agent closes
# every new connection of that address without a response.
. "$(dirname "$0")/lib.bash"

packages curl=7.88.1-10+deb12u15
conda consul=1.7.3
inside <<'SCRIPT'
consul agent -dev -hcl 'limits { http_max_conns_per_client = 5 }' > /dev/null 2>&1 &
api=http://127.0.0.1:8500/v1
status() { curl -s -o /dev/null -w '%{http_code}' $api/health/service/consul; }
until curl -s $api/health/service/consul | grep -q passing; do sleep 1; done

for n in 1 2 3 4 5; do curl -s --max-time 1 "$api/health/service/web?index=1000000&wait=15s"; done
sleep 2
echo "open connections of clients: $(netstat -tn | awk '$5 ~ /:8500$/ && $6 == "ESTABLISHED"' | wc -l)"
echo "a new request: $(status)"
sleep 12
echo "after the wait: $(status)"
SCRIPT

expect "the client has closed all connections" '^open connections of clients: 0$'
expect "it gets no response all the same" '^a new request: 000$'
expect "it gets one when its queries have timed out" '^after the wait: 200$'
