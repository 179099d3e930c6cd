#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Postfix 3.10.13 in its default settings. Its name server does not answer. A client from its own network connects, as a director's check does.
# One would guess: the greeting comes at once, because no restriction needs the client's name.
# What happens: smtpd looks the name up first, and is silent until the resolver gives up after about ten seconds. So slow DNS fails the checks
# of all mail servers together. A client that /etc/hosts names is greeted at once.
# Source: smtpd_peername_lookup in postconf(5).
. "$(dirname "$0")/lib.bash"

release=trixie
packages postfix=3.10.13-0+deb13u1 socat=1.8.0.3-1+deb13u1
inside <<'SCRIPT'
echo postfix:x:100:100::/:/bin/false >> /etc/passwd
printf '%s\n' postfix:x:100: postdrop:x:101: >> /etc/group
mkdir -p /etc/postfix /var/lib/postfix /var/log /var/spool/postfix/pid /var/spool/postfix/private /var/spool/postfix/public
chown postfix /var/lib/postfix /var/spool/postfix/private /var/spool/postfix/public
cat > /etc/postfix/main.cf <<'CONF'
compatibility_level = 3.6
myhostname = mail.example.org
mynetworks = 127.0.0.0/8
maillog_file = /var/log/mail
alias_maps =
local_recipient_maps =
CONF
cat > /etc/postfix/master.cf <<'CONF'
127.0.0.1:25 inet       n - n - - smtpd
postlog      unix-dgram n - n - 1 postlogd
proxymap     unix       - - n - - proxymap
CONF
echo 'hosts: files dns' > /etc/nsswitch.conf
echo 'nameserver 127.0.0.1' > /etc/resolv.conf
echo '127.0.0.2 director' > /etc/hosts
socat -u UDP4-RECV:53 /dev/null &
/usr/lib/postfix/sbin/master &
until grep -qs 'daemon started' /var/log/mail; do sleep 0.1; done
show() {
    began=$(date +%s)
    greeting=$(socat TCP:127.0.0.1:25,bind=$2 SYSTEM:'head -c 3 >&2' 2>&1)
    echo "$1: $greeting after $(($(date +%s) - began)) s"
}
show "in /etc/hosts" 127.0.0.2
show "without a name" 127.0.0.3
SCRIPT

expect "a client with a name is greeted at once" '^in /etc/hosts: 220 after [0-3] s'
expect "another one waits for the resolver" '^without a name: 220 after (9|[1-4][0-9]) s'
