#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Dovecot 2.4.1, whose authentication service is slow to start, so that nobody can log in. A check waits for "* OK", the greeting of IMAP.
# One would guess: it gets no greeting, or "* BYE".
# What happens: after ten seconds it gets "* OK Waiting for authentication process to respond..". So a check with a long timeout passes,
# and one with a short timeout fails.
# Source: RFC 9051, section 7.1.1: an untagged OK is the greeting, and also any other information.
. "$(dirname "$0")/lib.bash"

release=trixie
packages dovecot-imapd=1:2.4.1+dfsg1-6+deb13u7 socat=1.8.0.3-1+deb13u1
inside <<'SCRIPT'
printf '%s\n' dovecot:x:100:100::/:/bin/false dovenull:x:101:101::/:/bin/false >> /etc/passwd
printf '%s\n' dovecot:x:100: dovenull:x:101: >> /etc/group
cat > /tmp/dovecot.conf <<'CONF'
dovecot_config_version = 2.4.0
dovecot_storage_version = 2.4.0
protocols = imap
listen = 127.0.0.1
ssl = no
log_path = /tmp/log
base_dir = /run/dovecot
state_dir = /tmp/state
service auth {
    executable = /applets/sleep 100
}
CONF
dovecot -F -c /tmp/dovecot.conf &
until grep -qs 'starting up' /tmp/log; do sleep 0.1; done
for seconds in 3 14; do echo "within $seconds s: $(socat -u -T $seconds TCP:127.0.0.1:143 - | head -n 1)"; done
SCRIPT

expect "at first it is silent" '^within 3 s: $'
expect "then it says OK" '^within 14 s: \* OK Waiting for authentication process'
