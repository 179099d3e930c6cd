#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# MariaDB 10.11.19 accepts the PROXY header. In version 2 the header has a length of 16 bits, and optional fields (TLVs) may follow
# the addresses: a host name, an ID of the connection, padding.
# One would guess: a server that skips a short field skips one of some hundred bytes as well.
# What happens: MariaDB accepts a header of 256 bytes in all. With 257 it answers "Failed to parse proxy header".
# HAProxy 2.6.12 accepts both.
# Source: the specification of the PROXY protocol, section 2.2.
. "$(dirname "$0")/lib.bash"

packages mariadb-server-core=1:10.11.19-0+deb12u1 haproxy=2.6.12-1+deb12u4 socat=1.7.4.4-2
inside <<'SCRIPT'
mkdir /data
mariadbd --no-defaults --user=root --datadir=/data --socket=/run/mariadb --skip-grant-tables --skip-name-resolve --skip-innodb \
    --default-storage-engine=myisam --proxy-protocol-networks=127.0.0.0/8 2> /tmp/log &
cat > /haproxy.cfg <<'CONF'
frontend web
    mode http
    bind 127.0.0.1:80 accept-proxy
    http-request return status 200 content-type text/plain lf-string "hello %[src]"
CONF
haproxy -q -D -f /haproxy.cfg
until grep -qs 'ready for connections' /tmp/log; do sleep 0.1; done

length() { printf '\\%o\\%o' $(($1 / 256)) $(($1 % 256)); }
# A header of $1 bytes: 16 fixed ones, 12 of addresses and ports, and a field of the type NOOP.
header_parts() {
    printf "\r\n\r\n\0\r\nQUIT\n\41\21$(length $(($1 - 16)))\300\0\2\1\300\0\2\2\60\71\14\352"
    printf "\4$(length $(($1 - 31)))%$(($1 - 31))s" ''
}
# The header must go out in one piece.
header() { header_parts $1 > /tmp/header; cat /tmp/header; }
# The packets of a login as root and of a query.
session() {
    printf '\46\0\0\1\1\202\0\0\0\0\0\1\10'; head -c 23 /dev/zero; printf 'root\0\0'
    sleep 1
    printf '\22\0\0\0\3select "answered"'
}
for size in 40 256 257; do
    echo "MariaDB, $size bytes: $( (header $size; sleep 1; session; sleep 1) | socat - TCP:127.0.0.1:3306 2> /dev/null |
        strings | grep -oE 'answered|Failed to parse proxy header' | tail -n 1)"
    echo "HAProxy, $size bytes: $( (header $size; printf 'GET / HTTP/1.0\r\n\r\n'; sleep 1) | socat - TCP:127.0.0.1:80 | tail -n 1)"
done
SCRIPT

expect "MariaDB skips a short field" '^MariaDB, 40 bytes: answered'
expect "it accepts a header of 256 bytes" '^MariaDB, 256 bytes: answered'
expect "it refuses one of 257 bytes" '^MariaDB, 257 bytes: Failed to parse proxy header'
expect "HAProxy accepts that header" '^HAProxy, 257 bytes: hello 192.0.2.1'
