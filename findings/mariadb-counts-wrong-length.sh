#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# MariaDB 10.11.19 blocks an address after max_connect_errors interrupted connections in a row. A denied login is not one of them.
# One would guess: a client that tries a user who does not exist, without a password, is denied and never blocked.
# What happens: MariaDB hides the unknown user behind the login method of one of its accounts. If that is ed25519, it counts an empty
# answer as an interrupted connection, although it says "Access denied". A wrong signature of 64 bytes is not counted.
# Source: find_mpvio_user() in sql/sql_acl.cc, and the documentation of max_connect_errors.
. "$(dirname "$0")/lib.bash"

packages mariadb-server=1:10.11.19-0+deb12u1 python3-minimal=3.11.2-1+b1
inside <<'SCRIPT'
ip address add 192.0.2.1/32 dev lo
printf '127.0.0.1 localhost\n192.0.2.1 client\n' > /etc/hosts  # only an address with a name is counted
options="--no-defaults --user=root --datadir=/data --innodb-log-file-size=4M"
mariadb-install-db $options --skip-test-db --force > /dev/null 2>&1
mariadbd $options --socket=/run/mariadb --plugin-load-add=auth_ed25519 --max-connect-errors=3 2> /tmp/log &
until grep -qs 'ready for connections' /tmp/log; do sleep 0.1; done
mariadb --socket=/run/mariadb -e "create user app identified via ed25519 using password('secret')"

python3 - <<'PYTHON'
import socket, struct

def log_in(user, signature):
    """Returns whether the server has asked for a signature, and the number of its error."""
    with socket.create_connection(("192.0.2.1", 3306)) as server:
        def exchange(sequence, payload):
            server.sendall(struct.pack("<I", len(payload) | sequence << 24) + payload)
            return server.recv(1000)[4:]

        reply = server.recv(1000)[4:]
        if reply[0] != 0xFF:
            reply = exchange(1, struct.pack("<IIB23x", 0x88201, 1 << 20, 45) + user + b"\0\0mysql_native_password\0")
        has_asked = b"client_ed25519" in reply
        if has_asked:
            reply = exchange(3, signature)
        server.recv(1)
        return has_asked, int.from_bytes(reply[1:3], "little")

strangers = [b"stranger%d" % number for number in range(40)]
unlucky = next(user for user in strangers if log_in(user, bytes(64))[0])
lucky = next(user for user in strangers if not log_in(user, bytes(64))[0])
print("another method, no password:", *(log_in(lucky, b"")[1] for _ in range(5)))
print("ed25519, a wrong signature:", *(log_in(unlucky, bytes(64))[1] for _ in range(5)))
print("ed25519, no signature:", *(log_in(unlucky, b"")[1] for _ in range(5)))
PYTHON
SCRIPT

expect "a denied login is not counted" '^another method, no password:( 1045| 1698){5}$'
expect "nor is a wrong signature" '^ed25519, a wrong signature:( 1045){5}$'
expect "an empty one is denied alike, but blocks the address" '^ed25519, no signature:( 1045){3}( 1129){2}$'
