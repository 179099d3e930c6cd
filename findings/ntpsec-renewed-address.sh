#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# NTPsec 1.2.3 runs on a host on which a program renews the lifetime of one address twice a second. Then the host gets another address.
# One would guess: ntpd listens on the new address after a moment, as it does on a quiet host.
# What happens: it does not, for as long as the renewals go on. It takes the address up when they pause.
. "$(dirname "$0")/lib.bash"

release=trixie
packages ntpsec=1.2.3+dfsg1-8 iproute2=6.15.0-1 netbase=6.5
inside <<'SCRIPT'
ip link add lan up type veth peer name far && ip link set far up
ip address add 192.0.2.1/24 dev lan
printf 'disable ntp\ndisable kernel\n' > /tmp/ntp.conf    # so it leaves the clock alone
ntpd --nofork --configfile /tmp/ntp.conf > /tmp/log 2>&1 &
listens() {    # ADDRESS SECONDS
    for _ in $(seq $2); do
        sleep 1
        ss -uln | grep -q "$1:123 " && echo listens && return
    done
    echo "does not listen after $2 s"
}
echo "at the start: $(listens 192.0.2.1 20)"

ip address add 192.0.2.10/32 dev lan
echo "on a quiet host: $(listens 192.0.2.10 10)"

while ip address replace 192.0.2.10/32 dev lan valid_lft 10 preferred_lft 10; do sleep 0.5; done &
sleep 1
ip address add 192.0.2.11/32 dev lan
echo "beside the renewals: $(listens 192.0.2.11 30)"

kill $!
echo "after them: $(listens 192.0.2.11 8)"
SCRIPT

expect "a new address is taken up" '^on a quiet host: listens'
expect "the renewals of another address prevent that" '^beside the renewals: does not listen'
expect "until they end" '^after them: listens'
