#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# c-ares 1.34.9: two lines of /etc/hosts name two hosts, and give both the same second name.
# One would guess: each host has the address of its own line, as with the C library.
# What happens: ares_getaddrinfo() joins the lines, and returns both addresses for each host. The first address of web2 is
# that of web1.
# Source: hosts(5).
. "$(dirname "$0")/lib.bash"

release=trixie packages libc-ares-dev=1.34.9-1~deb13u1 libcares2=1.34.9-1~deb13u1 tcc=0.9.27+git20200814.62c30a4a-2 \
    libc6-dev=2.41-12+deb13u6 libc-bin=2.41-12+deb13u6
printf '%s\n' '192.0.2.1 web1 pool' '192.0.2.2 web2 pool' > "$root/etc/hosts"
echo 'multi on' > "$root/etc/host.conf"
cat > "$root/lookup.c" <<'PROGRAM'
#include <ares.h>
#include <arpa/inet.h>
#include <stdio.h>

static void print(void *name, int status, int timeouts, struct ares_addrinfo *result)
{
    printf("c-ares: %s is", (char *)name);
    for (struct ares_addrinfo_node *each = result ? result->nodes : NULL; each; each = each->ai_next)
        printf(" %s", inet_ntoa(((struct sockaddr_in *)each->ai_addr)->sin_addr));
    printf("\n");
}

int main(int argc, char **argv)
{
    struct ares_addrinfo_hints hints = {.ai_family = AF_INET};
    ares_channel_t *channel;

    ares_init_options(&channel, NULL, 0);
    ares_getaddrinfo(channel, argv[1], NULL, &hints, print, argv[1]);
    return 0;
}
PROGRAM
inside <<'SCRIPT'
tcc -o /lookup /lookup.c -lcares
/lookup web2
echo "C library: web2 is" $(getent hosts web2 | cut -d ' ' -f 1)
SCRIPT

expect "the C library gives web2 its own address" '^C library: web2 is 192.0.2.2$'
expect "c-ares gives it the address of web1, too, and first" '^c-ares: web2 is 192.0.2.1 192.0.2.2$'
