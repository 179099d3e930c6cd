#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Postfix 3.7.11 expects the PROXY header. A balancer has no client to name for a connection of its own, such as a check.
# Version 1 of the protocol has "PROXY UNKNOWN" for this case, and version 2 has the command LOCAL.
# One would guess: Postfix accepts both, because it accepts both versions.
# What happens: it greets after LOCAL. After "PROXY UNKNOWN" it answers "421 4.3.0 ... Server local error" and logs
# "bad or missing protocol type". A check with that header finds a server down that greets every client.
# Source: the specification of the PROXY protocol, section 2.1.
. "$(dirname "$0")/lib.bash"

packages postfix=3.7.11-0+deb12u1 socat=1.7.4.4-2
inside <<'SCRIPT'
echo postfix:x:100:100::/:/bin/false >> /etc/passwd
printf '%s\n' postfix:x:100: postdrop:x:101: >> /etc/group
mkdir -p /etc/postfix /var/lib/postfix /var/log /var/spool/postfix/pid /var/spool/postfix/private /var/spool/postfix/public
chown postfix /var/lib/postfix /var/spool/postfix/private /var/spool/postfix/public
cat > /etc/postfix/main.cf <<'CONF'
compatibility_level = 3.6
myhostname = mail.example.org
maillog_file = /var/log/mail
alias_maps =
local_recipient_maps =
smtpd_peername_lookup = no
smtpd_client_connection_count_limit = 0
smtpd_upstream_proxy_protocol = haproxy
CONF
cat > /etc/postfix/master.cf <<'CONF'
127.0.0.1:25 inet       n - n - - smtpd
postlog      unix-dgram n - n - 1 postlogd
proxymap     unix       - - n - - proxymap
CONF
/usr/lib/postfix/sbin/master &
until grep -qs 'daemon started' /var/log/mail; do sleep 0.1; done
show() { echo "$1: $(printf "$2" | socat -t 10 - TCP:127.0.0.1:25 | head -n 1)"; }
show "v1 with addresses" 'PROXY TCP4 192.0.2.1 192.0.2.2 12345 25\r\n'
show "v1 UNKNOWN" 'PROXY UNKNOWN\r\n'
show "v2 LOCAL" '\r\n\r\n\0\r\nQUIT\n\40\0\0\0'
sleep 1
grep -o 'warning: haproxy.*' /var/log/mail
SCRIPT

expect "version 1 with addresses is accepted" '^v1 with addresses: 220 '
expect "LOCAL of version 2 is accepted" '^v2 LOCAL: 220 '
expect "UNKNOWN of version 1 is refused" '^v1 UNKNOWN: 421 4.3.0 .*Server local error'
expect "the log blames the header" '^warning: haproxy read: bad or missing protocol type: PROXY UNKNOWN'
