#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Kamailio 6.0.1 answers OPTIONS within a transaction. A check sends the same text each second, as a fixed payload of a balancer does.
# Then the server begins to answer 503.
# One would guess: the next check gets the 503, because the last request has had its final response.
# What happens: the text is a retransmission, and gets the stored 200 until the transaction is freed, five seconds after its response.
# A request with a new branch gets the 503 at once.
# Source: RFC 3261, section 17.2.2, and wt_timer of the module tm.
. "$(dirname "$0")/lib.bash"

release=trixie
packages kamailio=6.0.1-1+deb13u2 socat=1.8.0.3-1+deb13u1
inside <<'SCRIPT'
cat > /tmp/kamailio.cfg <<'CONF'
#!KAMAILIO
children = 1
listen = udp:127.0.0.1:5060
loadmodule "tm.so"
loadmodule "pv.so"
loadmodule "corex.so"
request_route {
    if (!t_newtran()) exit;
    if (file_read("/tmp/stopping", "$var(text)")) t_reply("503", "Stopping"); else t_reply("200", "OK");
}
CONF
kamailio -DD -f /tmp/kamailio.cfg -Y /tmp > /dev/null 2>&1 &
ask() {
    printf '%s\r\n' 'OPTIONS sip:127.0.0.1 SIP/2.0' "Via: SIP/2.0/UDP 127.0.0.1:5070;branch=z9hG4bK$1" 'From: <sip:check@example.org>;tag=1' \
        'To: <sip:127.0.0.1>' "Call-ID: $1" 'CSeq: 1 OPTIONS' 'Content-Length: 0' '' > /tmp/request
    socat -t 0.5 - UDP4:127.0.0.1:5060,sourceport=5070 < /tmp/request 2> /dev/null | awk 'NR == 1 { print $2 }'
}
until [ "$(ask fixed)" = 200 ]; do sleep 0.2; done
echo now > /tmp/stopping
echo "the same text: $(ask fixed)"
echo "a new branch: $(ask new)"
sleep 7
echo "the same text, later: $(ask fixed)"
SCRIPT

expect "a repeated text gets the former response" '^the same text: 200'
expect "a new request gets the present one" '^a new branch: 503'
expect "so does the repeated text, once its transaction is gone" '^the same text, later: 503'
