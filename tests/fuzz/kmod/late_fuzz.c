// SPDX-License-Identifier: GPL-2.0-or-later
/* Segments for a connection that waits for its server.  Each has two octets in front: its length, and what else happens. */
#include "kernel_shim.h"

#include "lib/tcp_segment.c"
#include "late/handshake.c"

int lvs_fail_alloc;
unsigned long lvs_steps;
void (*lvs_test_grace)(void);

enum { FROM_SERVER = 1, VERDICT = 2, OUR_NUMBERS = 4, LATER = 8 };

static void sends(struct lvs_segment s, u32 most)
{
	u8 header[LVS_TCP_LONGEST];
	struct lvs_segment back;
	u32 size = lvs_segment_write(header, &s);

	if (s.len > most || !lvs_segment_read(&(struct lvs_buf){ header, size }, 0, size, &back) || back.seq != s.seq)
		abort();
}

static void shifts(const struct lvs_handshake *w, const struct lvs_segment *s, const u8 *data, bool reply)
{
	struct lvs_shift shift = lvs_handshake_shift(w, s);
	u8 *header = malloc(s->header);

	memcpy(header, data, s->header);
	lvs_shift_header(&shift, header, s->header, reply, true);
	free(header);
}

static void take(struct lvs_handshake *w, const struct lvs_buf *buf, u8 what, u32 now, atomic_t *held)
{
	const struct lvs_hash_key key = {};
	struct lvs_handshake by_cookie;
	struct lvs_segment s;

	if (!lvs_segment_read(buf, 0, buf->len, &s))
		return;
	if (s.flags & LVS_TCP_SYN && !(what & FROM_SERVER) && !w->room)
		lvs_handshake_begin(w, &s, 1, 1);
	if (what & OUR_NUMBERS) {
		s.seq = w->syn.seq + s.seq % (LVS_HOLD + 100);
		s.ack = (what & FROM_SERVER ? w->syn.seq : w->isn) + 1;
	}
	lvs_cookie_check(&by_cookie, &s, &key, 0, 0);
	lvs_cookie_make(&by_cookie, &s, &key, 0, 0);
	sends(lvs_handshake_synack(&by_cookie, 1460), 0);
	shifts(w, &s, buf->data, what & FROM_SERVER);
	if (!(what & FROM_SERVER))
		lvs_handshake_client(w, &s, buf, s.header, now, held);
	else if (lvs_handshake_server(w, &s) == LVS_DO_BIND)
		sends(lvs_handshake_data(w, &s, 0, 1460), w->have);
	if (what & VERDICT)
		lvs_handshake_choose(w, false, now);
	sends(lvs_handshake_syn(w), 0);
	sends(lvs_handshake_challenge(w), 0);
	if (w->have > w->room || w->to > w->room || w->room > LVS_HOLD || (w->to && w->from <= w->have))
		abort();
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
	struct lvs_handshake w = { .syn.scale = LVS_NO_SCALE };
	atomic_t held = {};
	u32 now = 0;

	for (; size >= 2 && data[0] + 2U <= size; size -= data[0] + 2U, data += data[0] + 2U) {
		now += data[1] & LATER ? HZ / 3 : 0;
		take(&w, &(struct lvs_buf){ data + 2, data[0] }, data[1], now, &held);
	}
	lvs_handshake_end(&w, &held);
	if (atomic_read(&held))
		abort();
	return 0;
}
