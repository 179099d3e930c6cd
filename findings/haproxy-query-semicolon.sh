#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# HAProxy 2.6.12 reads a parameter of the query with "urlp(NAME)".
# One would guess: it gets the value that an application gets, so "&" ends it and escapes are decoded.
# What happens: a semicolon ends it, too, and escapes stay. A hash or a route by "ids=1;2" sees only "1".
# `lvsctl import` writes a comment at such a rule, because lvsd reads a query as applications do.
# Source: configuration manual of HAProxy, "urlp" and "url_dec".
. "$(dirname "$0")/lib.bash"

packages haproxy=2.6.12-1+deb12u4
inside <<'SCRIPT'
cat > /haproxy.cfg <<'CONF'
frontend show
    mode http
    timeout client 5s
    bind 127.0.0.1:8080
    http-request return status 200 content-type text/plain lf-string "%[query] gives %[urlp(ids)]\n"
CONF
haproxy -q -D -f /haproxy.cfg
for query in 'ids=1,2' 'ids=1;2' 'ids=1%2C2'; do wget -q -O - "http://127.0.0.1:8080/?$query"; done
SCRIPT

expect "a comma belongs to the value" '^ids=1,2 gives 1,2$'
expect "a semicolon ends the value" '^ids=1;2 gives 1$'
expect "an escape is not decoded" '^ids=1%2C2 gives 1%2C2$'
