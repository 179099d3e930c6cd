#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Consul 1.7.3: two instances are registered with a check whose TTL is a day, and whose `Status` is passing. Only one of them then
# reports that status again. The agent restarts in order.
# One would guess: the agent has stored both registrations, so both instances pass until their TTL ends.
# What happens: it has stored only the report. The other instance is critical, and so gets no clients until its next report.
. "$(dirname "$0")/lib.bash"

packages curl=7.88.1-10+deb12u15 jq=1.6-2.1+deb12u3
conda consul=1.7.3
inside <<'SCRIPT'
api=http://127.0.0.1:8500/v1
start() {
    consul agent -server -bootstrap -bind 127.0.0.1 -data-dir /tmp/consul -hcl 'disable_update_check = true' > /dev/null 2>&1 &
    until curl -s $api/health/service/consul | grep -q passing; do sleep 1; done
}
show() { echo "$1:" $(curl -s $api/agent/checks | jq -r '.[] | "\(.ServiceID)=\(.Status)"'); }

start
for name in registered reported; do
    curl -s -X PUT $api/agent/service/register -d '{"Name": "'$name'", "Check": {"TTL": "24h", "Status": "passing"}}'
done
curl -s -X PUT $api/agent/check/pass/service:reported
show before

kill $!
wait 2> /dev/null
start
show after
SCRIPT

expect "both pass at first" '^before: registered=passing reported=passing$'
expect "the restart makes the one without a report critical" '^after: registered=critical reported=passing$'
