#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# nginx 1.22.1 with OpenSSL 3.0 gets a renewed certificate, but still the key of the old one.
# One would guess: `nginx -t` refuses a key that does not belong to the certificate.
# What happens: it refuses the key only if both are of one algorithm. With a new ECDSA certificate and the old RSA key the test
# succeeds, nginx starts, and every handshake fails. OpenSSL keeps one certificate and one key for each algorithm, and
# SSL_CTX_use_PrivateKey() compares the key only with the certificate of the key's own algorithm.
# Source: ssl_set_pkey() in OpenSSL's ssl/ssl_rsa.c.
. "$(dirname "$0")/lib.bash"

packages nginx=1.22.1-9+deb12u12 openssl=3.0.22-1~deb12u2
inside <<'SCRIPT'
mkdir -p /var/log/nginx /var/lib/nginx
make() { name=$1; shift; openssl req -x509 -nodes -subj /CN=example -keyout /$name.key -out /$name.crt -newkey "$@" 2> /dev/null; }
make old rsa:2048
make rsa rsa:2048
make ecdsa ec -pkeyopt ec_paramgen_curve:P-256
for name in old rsa ecdsa; do
    echo "user root root; events {} http { server { listen 443 ssl; ssl_certificate /$name.crt; ssl_certificate_key /old.key; } }" > /nginx.conf
    if nginx -c /nginx.conf -t 2> /dev/null; then
        nginx -c /nginx.conf
        openssl s_client -connect 127.0.0.1:443 < /dev/null > /dev/null 2>&1 && ends=works || ends=fails
        echo "$name certificate: accepted, the handshake $ends"
        nginx -c /nginx.conf -s stop 2> /dev/null
        while [ -e /run/nginx.pid ]; do sleep 0.1; done
    else
        echo "$name certificate: refused"
    fi
done
SCRIPT

expect "the key's own certificate works" '^old certificate: accepted, the handshake works'
expect "another RSA certificate is refused" '^rsa certificate: refused'
expect "an ECDSA certificate is accepted and serves nobody" '^ecdsa certificate: accepted, the handshake fails'
