#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# OpenSSL 3.0: a client of TLS 1.2 has the list of ciphers "ECDHE+AES128+AESGCM:DEFAULT".
# One would guess: it offers the named ciphers first, and then the default ones.
# What happens: DEFAULT counts only at the start of the list. Elsewhere it is skipped like an unknown word, without an error. Two
# ciphers are left, and the handshake with a server that has only AES-256 fails. ALL in the same place does add ciphers.
# Source: openssl-ciphers(1) describes DEFAULT only as a prefix.
. "$(dirname "$0")/lib.bash"

packages openssl=3.0.22-1~deb12u2 libssl3=3.0.22-1~deb12u2
inside <<'SCRIPT'
openssl req -x509 -nodes -subj /CN=example -keyout /key -out /crt -newkey ec -pkeyopt ec_paramgen_curve:P-256 2> /dev/null
openssl s_server -accept 127.0.0.1:443 -key /key -cert /crt -tls1_2 -cipher ECDHE+AES256+AESGCM -www > /server 2>&1 &
until netstat -ltn | grep -q ':443 '; do sleep 0.1; done
named=ECDHE+AES128+AESGCM
for list in $named $named:DEFAULT DEFAULT:$named $named:ALL; do
    openssl ciphers -s -tls1_2 -v $list > /ciphers 2> /errors && [ ! -s /errors ] && taken="no error" || taken="an error"
    openssl s_client -connect 127.0.0.1:443 -tls1_2 -cipher $list < /dev/null > /dev/null 2>&1 && ends=works || ends=fails
    echo "$list: $taken, $(wc -l < /ciphers) ciphers, the handshake $ends"
done
echo "the server has found no shared cipher $(grep -c 'no shared cipher' /server) times"
SCRIPT

expect "the named ciphers are two" '^ECDHE\+AES128\+AESGCM: no error, 2 ciphers, the handshake fails'
expect "DEFAULT after them adds none, and is no error" ':DEFAULT: no error, 2 ciphers, the handshake fails'
expect "both handshakes fail for lack of a cipher" 'no shared cipher 2 times'
expect "DEFAULT before them counts" '^DEFAULT:.*: no error, [0-9]{2,} ciphers, the handshake works'
expect "ALL after them counts" ':ALL: no error, [0-9]{2,} ciphers, the handshake works'
