#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# etcd 3.4.23 has reached its quota. A user with the right to its own prefix sends a transaction whose condition fails.
# One would guess: it writes nothing, so it works as a read does. And a full etcd refuses every change.
# What happens: the transaction is refused for the write that it would not have made, while a deletion works. So a client that reads
# in the other branch of its compare-and-swap gets no answer, and such a transaction tests for a full etcd without changing a key.
. "$(dirname "$0")/lib.bash"

packages etcd-server=3.4.23-4+b4 etcd-client=3.4.23-4+b4
inside <<'SCRIPT'
cd /tmp
etcd --quota-backend-bytes 200000 --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 \
    --listen-peer-urls http://127.0.0.1:2380 --initial-advertise-peer-urls http://127.0.0.1:2380 \
    --initial-cluster default=http://127.0.0.1:2380 > /dev/null 2>&1 &
until etcdctl put /app/key value > /dev/null 2>&1; do sleep 1; done
for words in "user add root:root" "user grant-role root root" "user add app:app" "role add app" \
    "role grant-permission app --prefix readwrite /app/" "user grant-role app app" "auth enable"; do etcdctl $words > /dev/null; done
app() { etcdctl --user app:app "$@" 2>&1 | tail -1; }
impossible() { printf 'mod("/app/none") = "1"\n\nput /app/none x\n\n\n' | app txn; }

echo "with room, the transaction: $(impossible)"
while head -c 100000 /dev/zero | tr '\0' x | app put /app/large | grep -q OK; do :; done
echo "full, the transaction: $(impossible)"
echo "full, a deletion: $(app del /app/key)"
SCRIPT

expect "with room, the transaction only fails its condition" '^with room, the transaction: FAILURE'
expect "a write that would not happen is refused" '^full, the transaction: .*space exceeded'
expect "a deletion works" '^full, a deletion: 1'
