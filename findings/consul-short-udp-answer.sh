#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Consul 1.7.3: a service has ten instances, and a client asks for their addresses by UDP. All would fit into 512 bytes.
# One would guess: the response has all ten, or else the flag TC, so that the client asks again by TCP (RFC 2181 9).
# What happens: it has three, and no such flag. The client takes them for all.
# Source: `enable_truncate` in the agent's configuration, which is off by default.
. "$(dirname "$0")/lib.bash"

packages curl=7.88.1-10+deb12u15 bind9-dnsutils=1:9.18.49-1~deb12u3
conda consul=1.7.3
inside <<'SCRIPT'
consul agent -server -bootstrap -bind 127.0.0.1 -data-dir /tmp/consul -hcl 'disable_update_check = true' > /dev/null 2>&1 &
api=http://127.0.0.1:8500/v1
until curl -s $api/health/service/consul | grep -q passing; do sleep 1; done
for n in $(seq 10); do
    curl -s -X PUT $api/catalog/register -d '{"Node": "n'$n'", "Address": "192.0.2.'$n'", "Service": {"Service": "web"}}' > /dev/null
done

ask() { dig @127.0.0.1 -p 8600 +noedns +ignore "$@" web.service.consul | grep -o 'flags: .*ANSWER: [0-9]*'; }
echo "UDP: $(ask)"
echo "TCP: $(ask +tcp)"
SCRIPT

expect "TCP gives ten addresses" '^TCP: .*ANSWER: 10$'
expect "UDP gives three, without the flag tc" '^UDP: flags: qr aa rd; .*ANSWER: 3$'
