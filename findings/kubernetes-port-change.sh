#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Kubernetes 1.34.3: a Service with 150 ready pods in two EndpointSlices gets a second port. No pod changes.
# One would guess: each slice gets the new port and retains its pods, so a watcher sees all pods all the time.
# What happens: the controller deals the pods out anew, and writes one slice after the other. In between, dozens of ready pods are in
# no slice, and a balancer that follows each event removes them.
. "$(dirname "$0")/lib-kubernetes.bash"

inside <<'SCRIPT'
. /kubernetes
http='{"name": "http", "port": 80}'
for n in $(seq 150); do pod p$n 10.1.0.$n; done
api POST $services '{"metadata": {"name": "web"}, "spec": {"selector": {"app": "web"}, "ports": ['"$http"']}}' > /dev/null
until [ "$(slices | jq '[.[].endpoints[]?] | length')" = 150 ]; do sleep 1; done

api GET "$web_slices&watch=true&timeoutSeconds=8" > events &
watch=$!
until [ -s events ]; do sleep 1; done
api PATCH $services/web '{"spec": {"ports": ['"$http"', {"name": "https", "port": 443}]}}' > /dev/null
wait $watch

# The first two events only show the slices as they were.
jq -rs '[foreach .[] as $event ({};
        .[$event.object.metadata.name] = if $event.type == "DELETED" then [] else $event.object.endpoints end;
        [.[][]? | select(.conditions.ready) | .addresses[0]] | unique | length)][1:]
    | "ready pods after each event: \(map(tostring) | join(" "))", "missing at worst: \(150 - min)"' events
SCRIPT

expect "all pods are there before and after" '^ready pods after each event: 150 .* 150$'
expect "some are missing in between" '^missing at worst: [1-9][0-9]'
