#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# nginx 1.22.1 has a server with "keepalive_timeout 0" and "return 200", as a port for health checks often is.
# One would guess: the answer says "Connection: close", because the server closes the connection after it.
# What happens: it says "Connection: keep-alive", and nginx closes the connection. A client that sends its next request at once
# loses it. With the same "return" inside "location /", the header is right.
# Source: ngx_http_core_module, keepalive_timeout: the value 0 turns keep-alive off.
. "$(dirname "$0")/lib.bash"

packages nginx=1.22.1-9+deb12u12 socat=1.7.4.4-2
inside <<'SCRIPT'
mkdir -p /var/log/nginx /var/lib/nginx
cat > /nginx.conf <<'CONF'
events {}
http {
    server { listen 127.0.0.1:81; keepalive_timeout 0; return 200; }
    server { listen 127.0.0.1:82; keepalive_timeout 0; location / { return 200; } }
}
CONF
nginx -c /nginx.conf -g 'user root root;'
for port in 81 82; do
    printf 'GET / HTTP/1.1\r\nHost: a\r\n\r\n' | timeout 20 socat -,ignoreeof TCP4:127.0.0.1:$port > /answer &&
        echo "port $port: closed after $(grep ^Connection /answer)"
done
SCRIPT

expect "return in the server promises to keep the connection, and closes it" '^port 81: closed after Connection: keep-alive'
expect "return in a location tells the truth" '^port 82: closed after Connection: close'
