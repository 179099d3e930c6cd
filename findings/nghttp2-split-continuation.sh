#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# nghttp2 1.52.0 of Debian 12: a client gets a valid response whose header block has one HEADERS and two CONTINUATION frames.
# The library allows 8 of those.
# One would guess: it does not matter how TCP cuts the bytes into reads.
# What happens: in one read the response arrives. Byte by byte the connection fails with "Too many CONTINUATION frames",
# because the library counts each read that has a part of such a frame's header.
# Source: RFC 9113 6.10; nghttp2_option_set_max_continuations(3).
. "$(dirname "$0")/lib.bash"

packages libnghttp2-dev=1.52.0-1+deb12u3 tcc=0.9.27+git20200814.62c30a4a-1 libc6-dev=2.36-9+deb12u15
cat > "$root/read.c" <<'PROGRAM'
#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <string.h>

#define FIELD(name, value) {(uint8_t *)name, (uint8_t *)value, strlen(name), strlen(value)}

static const uint8_t response[] = {
    0, 0, 0, 4, 0, 0, 0, 0, 0,                    /* SETTINGS */
    0, 0, 1, 1, 1, 0, 0, 0, 1, 0x88,              /* HEADERS: status 200 */
    0, 0, 5, 9, 0, 0, 0, 0, 1, 0, 1, 'a', 1, 'b', /* CONTINUATION */
    0, 0, 5, 9, 4, 0, 0, 0, 1, 0, 1, 'c', 1, 'd', /* CONTINUATION, the last one */
};

static const char *receive(size_t piece)
{
    nghttp2_nv request[] = {FIELD(":method", "GET"), FIELD(":scheme", "http"), FIELD(":path", "/"), FIELD(":authority", "a")};
    nghttp2_session_callbacks *callbacks;
    nghttp2_session *session;
    const uint8_t *sent;

    nghttp2_session_callbacks_new(&callbacks);
    nghttp2_session_client_new(&session, callbacks, NULL);
    nghttp2_submit_settings(session, 0, NULL, 0);
    nghttp2_submit_request(session, NULL, request, 4, NULL, NULL);
    while (nghttp2_session_mem_send(session, &sent) > 0)
        ;

    for (size_t at = 0; at < sizeof(response); at += piece) {
        ssize_t result = nghttp2_session_mem_recv(session, response + at, piece);

        if (result < 0)
            return nghttp2_strerror(result);
    }
    return nghttp2_session_find_stream(session, 1) ? "incomplete" : "complete";
}

int main(void)
{
    printf("one read: %s\n", receive(sizeof(response)));
    printf("byte by byte: %s\n", receive(1));
}
PROGRAM
inside <<'SCRIPT'
tcc -o /read /read.c -lnghttp2
/read
SCRIPT

expect "the response is valid" '^one read: complete$'
expect "the same bytes fail in small reads" '^byte by byte: Too many CONTINUATION frames'
