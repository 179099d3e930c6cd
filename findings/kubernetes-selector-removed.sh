#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Kubernetes 1.34.3: a Service loses its selector, and then its only pod is deleted.
# One would guess: the Service has no endpoint any more. At worst the EndpointSlice controller forgets its slice, and a reader
# can ignore the slices of that controller.
# What happens: that slice stays, and the mirroring controller makes a second one from the forgotten Endpoints object. The dead pod
# is ready in both. Only the label endpoints.kubernetes.io/managed-by tells the second from the mirror of a user's Endpoints.
. "$(dirname "$0")/lib-kubernetes.bash"

inside <<'SCRIPT'
. /kubernetes
api POST $services '{"metadata": {"name": "web"}, "spec": {"selector": {"app": "web"}, "ports": [{"port": 80}]}}' > /dev/null
pod one 10.1.0.1
until slices | grep -q 10.1.0.1 && api GET /api/v1/namespaces/default/endpoints/web | grep -q 10.1.0.1; do sleep 1; done

api PATCH $services/web '{"spec": {"selector": null}}' > /dev/null
sleep 3
api DELETE "$pods/one?gracePeriodSeconds=0" > /dev/null
sleep 10
echo "pods: $(api GET $pods | jq '.items | length')"
slices | jq -r '.[] | .metadata.labels as $labels | .endpoints[]? | "\(.addresses[0]) ready=\(.conditions.ready) in a slice of "
    + "\($labels["endpointslice.kubernetes.io/managed-by"]), from Endpoints of \($labels["endpoints.kubernetes.io/managed-by"])"'
SCRIPT

expect "the pod is gone" '^pods: 0$'
expect "it is ready in the former slice" '^10.1.0.1 ready=true in a slice of endpointslice-controller'
expect "and in a mirror" '^10.1.0.1 ready=true in a slice of endpointslicemirroring-controller.* of endpoint-controller$'
