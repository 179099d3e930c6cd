#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A balancer that reloads sends GOAWAY on its HTTP/2 connections, and finishes the responses that it has begun. Here it is nginx 1.22.
# One would guess: every client gets the rest of its response.
# What happens: curl does. httpx 0.23.3 raises an error, because its library h2 4.1.0 takes no frame after a GOAWAY.
# Source: RFC 9113, 6.8: streams up to the last stream identifier can still complete.
. "$(dirname "$0")/lib.bash"

packages nginx=1.22.1-9+deb12u12 curl=7.88.1-10+deb12u15 python3-httpx=0.23.3-1 python3-h2=4.1.0-4
inside <<'SCRIPT'
mkdir -p /var/log/nginx /var/lib/nginx /www
head -c 100000 /dev/zero > /www/file
echo 'events {} http { server { listen 127.0.0.1:80 http2; root /www; limit_rate 20k; } }' > /nginx.conf
nginx -c /nginx.conf -g 'user root root;'
reload() { kill -HUP "$(cat /run/nginx.pid)"; }
curl -sN --http2-prior-knowledge http://127.0.0.1/file | { dd bs=1 count=1 2> /dev/null; reload; cat; } | echo "curl: $(wc -c) bytes"
python3 - <<'PYTHON'
import httpx, os, signal
size = 0
try:
    with httpx.Client(http1=False, http2=True, verify=False).stream("GET", "http://127.0.0.1/file") as response:
        os.kill(int(open("/run/nginx.pid").read()), signal.SIGHUP)
        for piece in response.iter_raw():
            size += len(piece)
    print(f"httpx: {size} bytes")
except Exception as error:
    print(f"httpx: {type(error).__name__}: {error}")
PYTHON
SCRIPT

expect "curl gets the whole response" '^curl: 100000 bytes'
expect "httpx fails at the graceful GOAWAY" '^httpx: RemoteProtocolError: .*ConnectionTerminated error_code:(0|ErrorCodes.NO_ERROR)'
