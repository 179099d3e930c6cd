#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Kubernetes 1.34.3: a client resumes a watch from a resourceVersion that the server has not reached, as after the restore of etcd.
# One would guess: the server refuses it, as it refuses a list with that version, and the client lists again.
# What happens: the watch gets the status 200 and ends in order. It has no error and no event, although an object has changed.
. "$(dirname "$0")/lib-kubernetes.bash"

inside <<'SCRIPT'
. /kubernetes
now=$(api GET $services | jq -r .metadata.resourceVersion)
future=$((now + 100000))
watch() {
    curl -sk -H 'Authorization: Bearer admin' -o "events.$2" -w "$1: status %{http_code}, " \
        "$server$services?watch=true&timeoutSeconds=8&resourceVersion=$2" > "result.$2"
    echo "$(cat "result.$2")events: $(jq -cs 'map(.type)' "events.$2")"
}

watch "a watch from now" $now &
first=$!
watch "a watch from the future" $future &
second=$!
sleep 2
api POST $services '{"metadata": {"name": "web"}, "spec": {"ports": [{"port": 80}]}}' > /dev/null
wait $first $second
echo "a list from the future: $(api GET "$services?resourceVersion=$future" | jq -r '"status \(.code), \(.message)"')"
SCRIPT

expect "a watch from now sees the change" '^a watch from now: status 200, events: \["ADDED"\]'
expect "a list from the future is refused" '^a list from the future: status 504, .*Too large resource version'
expect "a watch from the future is silent" '^a watch from the future: status 200, events: \[\]'
