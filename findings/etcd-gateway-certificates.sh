#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# etcd 3.4.23: the same request by gRPC (etcdctl) and by the JSON gateway (curl), on one port and with one client certificate.
# One would guess: where etcdctl works, the gateway works.
# What happens: the gateway fails in three usual setups. It is a client of its own etcd and shows the server's certificate, so that
# must be valid for clients, too. After "auth enable" it refuses a client certificate with a common name, even that of a user.
# And the same settings in a --config-file switch it off.
# Source: embed/serve.go and embed/config.go.
. "$(dirname "$0")/lib.bash"

packages etcd-server=3.4.23-4+b4 etcd-client=3.4.23-4+b4 curl=7.88.1-10+deb12u15 openssl=3.0.22-1~deb12u2
inside <<'SCRIPT'
cd /tmp
echo 127.0.0.1 localhost > /etc/hosts
url=https://127.0.0.1:2379
new() { name=$1; shift; openssl req -x509 -newkey ed25519 -nodes -subj /CN=$name -keyout $name.key -out $name.pem "$@" 2> /dev/null; }
signed="-CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1"
new ca
new root $signed
new both $signed -addext extendedKeyUsage=serverAuth,clientAuth
new server $signed -addext extendedKeyUsage=serverAuth
client="--cacert ca.pem --cert root.pem --key root.key"
ctl() { etcdctl --endpoints $url --command-timeout 60s --dial-timeout 60s $client "$@" 2> /dev/null; }
start() { rm -rf default.etcd; etcd "$@" > /dev/null 2>&1 & }
stop() { kill -9 $!; wait $! 2> /dev/null; }
try() { echo "$1: etcdctl $(ctl put a b), gateway $(curl -s -m 30 $client -o body -w '%{http_code}' -d '{"key":"YQ=="}' $url/v3/kv/range) $(cat body)"; }
flags="--listen-client-urls $url --advertise-client-urls $url --client-cert-auth --trusted-ca-file ca.pem"

start $flags --cert-file both.pem --key-file both.key
try "flags"
{ ctl user add root:root; ctl auth enable; } > /dev/null
try "auth enable"
stop
start $flags --cert-file server.pem --key-file server.key
try "only serverAuth"
stop
cat > etcd.yml <<END
listen-client-urls: $url
advertise-client-urls: $url
client-transport-security: {client-cert-auth: true, trusted-ca-file: ca.pem, cert-file: both.pem, key-file: both.key}
END
start --config-file etcd.yml
try "file"
SCRIPT

expect "with flags both work" '^flags: etcdctl OK, gateway 200'
expect "with users the gateway refuses a common name" '^auth enable: etcdctl OK, gateway 400 CommonName'
expect "it needs a server certificate that is valid for clients" '^only serverAuth: etcdctl OK, gateway 503'
expect "a file switches it off" '^file: etcdctl OK, gateway 404'
