#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# c-ares 1.18.1: the only name server answers a query with SERVFAIL.
# One would guess: the status is ARES_ESERVFAIL, "DNS server returned general failure".
# What happens: it is ARES_ECONNREFUSED, "Could not contact DNS servers", the same as when nothing listens. Only a channel with
# ARES_FLAG_NOCHECKRESP reports the response.
. "$(dirname "$0")/lib.bash"

packages libc-ares-dev=1.18.1-3+deb12u1 tcc=0.9.27+git20200814.62c30a4a-1 libc6-dev=2.36-9+deb12u15 \
    unbound=1.17.1-2+deb12u4
echo 'nameserver 127.0.0.1' > "$root/etc/resolv.conf"
cat > "$root/query.c" <<'PROGRAM'
#include <sys/select.h>
#include <ares.h>
#include <stdio.h>

static void print(void *label, int status, int timeouts, unsigned char *response, int size)
{
    printf("%s: %s\n", (char *)label, ares_strerror(status));
}

int main(int argc, char **argv)
{
    struct ares_options options = {.flags = argc > 2 ? ARES_FLAG_NOCHECKRESP : 0};
    ares_channel channel;

    ares_init_options(&channel, &options, ARES_OPT_FLAGS);
    ares_query(channel, "web.example.org", 1, 1, print, argv[1]);
    for (;;) {
        fd_set readable = {0}, writable = {0};
        struct timeval timeout;
        int count = ares_fds(channel, &readable, &writable);

        if (count == 0)
            return 0;
        select(count, &readable, &writable, NULL, ares_timeout(channel, NULL, &timeout));
        ares_process(channel, &readable, &writable);
    }
}
PROGRAM
inside <<'SCRIPT'
tcc -o /query /query.c -lcares
/query "nothing listens"

# unbound may not ask its only forwarder, so it answers SERVFAIL at once.
printf '%s\n' server: 'username: ""' 'chroot: ""' 'pidfile: ""' 'module-config: iterator' 'use-syslog: no' 'log-replies: yes' \
    forward-zone: 'name: .' 'forward-addr: 127.0.0.2' > /tmp/unbound.conf
unbound -d -c /tmp/unbound.conf > /tmp/log 2>&1 &
until grep -qs 'start of service' /tmp/log; do sleep 1; done
/query "it answers"
/query "with the flag" unchecked
echo "unbound has sent: $(grep -o -m 1 SERVFAIL /tmp/log)"
SCRIPT

expect "the name server answers SERVFAIL" '^unbound has sent: SERVFAIL'
expect "c-ares says that it could not contact it" '^it answers: Could not contact DNS servers'
expect "it says the same without a name server" '^nothing listens: Could not contact DNS servers'
expect "the flag reveals the response" '^with the flag: DNS server returned general failure'
