// SPDX-License-Identifier: GPL-2.0-or-later
/*
 * Datagrams of a peer that has the key, or needs none, and says anything.  The input is a row of them, each behind two
 * octets: its length in words, and the milliseconds before it.  The records that are taken can be written again.
 */
#include "kernel_shim.h"

#include "lib/state.c"
#include "lib/tcp_segment.c"
#include "sync/wire.c"
#include "sync/record.c"
#include "sync/stream.c"

int lvs_fail_alloc;
unsigned long lvs_steps;
void (*lvs_test_grace)(void);

static void read_records(const struct lvs_sync_batch *p)
{
	struct lvs_sync_batch *again = lvs_sync_batch_new(0);
	struct lvs_sync_record r, copy;
	u32 at = 0, back = 0;

	while (lvs_sync_batch_next(p, &at, &r) > 0)
		if (at > p->len || r.state >= LVS_MAX_STATES || !lvs_sync_batch_add(again, &r) ||
		    lvs_sync_batch_next(again, &back, &copy) != 1 || memcmp(&copy.caddr, &r.caddr, 48) || copy.idle != r.idle ||
		    copy.fwmark != r.fwmark || copy.timeout != r.timeout || copy.key_len != r.key_len ||
		    copy.has_seq != r.has_seq || (r.has_seq && memcmp(&copy.out, &r.out, sizeof(r.out))) ||
		    (r.key_len && memcmp(copy.key, r.key, r.key_len)))
			abort();
	lvs_sync_batch_put(again);
	memset(&copy, 0, sizeof(copy));
	for (at = back = 0; lvs_sync_batch_next_tcp(p, &back, &copy);)
		if (lvs_sync_batch_next(p, &at, &r) != 1 || at != back || memcmp(&copy.caddr, &r.caddr, 48) || copy.state != r.state)
			abort();
}

/* Most changes would end at the tag, or at the number of the session.  So 1 stands for the offer, and 2 for the session. */
static void hear(struct lvs_stream *s, u32 now, const u8 *data, u32 len)
{
	struct lvs_sync_batch *p = lvs_sync_batch_new(0);
	u64 to;

	memcpy((u8 *)p + offsetof(struct lvs_sync_batch, head), data, len);
	to = lvs_head_word(p, LVS_HEAD_TO);
	p->head[LVS_HEAD_TO] = __cpu_to_le64(to == 1 ? s->offer : to == 2 ? s->mine : to);
	lvs_stream_sign(p->head, 0, &s->keys.in);
	if (lvs_stream_check(&s->keys, p, len) == LVS_STREAM_GOOD)
		lvs_stream_receive(s, now, p);
	else
		lvs_sync_batch_put(p);
	while ((p = lvs_stream_take(s, now))) {
		read_records(p);
		lvs_sync_batch_put(p);
	}
}

static void speak(struct lvs_stream *s, u32 now)
{
	struct lvs_sync_batch *news = lvs_sync_batch_new(now);
	__le64 head[LVS_SYNC_BATCH_HEAD / 8];
	const struct lvs_sync_batch *p;
	u32 n = 0;

	news->kind = lvs_stream_bulk_kind(s);
	lvs_stream_push(s, news, LVS_STREAM_QUEUE);
	lvs_sync_batch_put(news);
	while (lvs_stream_next(s, now, head, &p))
		if (++n > LVS_STREAM_WINDOW + 1 || (p && !p->refs))
			abort();
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
	static struct lvs_stream s;
	u32 now = 0, len;

	memset(&s, 0, offsetof(struct lvs_stream, early));
	lvs_stream_init(&s, &(struct lvs_stream_keys){}, &(siphash_key_t){}, now);
	for (; size >= 2; data += 2 + len, size -= 2 + len) {
		len = min_t(u32, min_t(u32, 8U * data[0], size - 2), LVS_SYNC_BATCH_HEAD + LVS_SYNC_BATCH_BODY);
		now += data[1];
		hear(&s, now, data + 2, len);
		speak(&s, now);
	}
	lvs_stream_end(&s);
	return 0;
}
