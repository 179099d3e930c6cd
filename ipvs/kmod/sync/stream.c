// SPDX-License-Identifier: GPL-2.0
#include "lib/keys.h"
#include "sync/stream.h"

enum { LVS_STREAM_VERSION = 2, LVS_STREAM_ACK_EACH = LVS_STREAM_WINDOW / 4 };

#define LVS_STREAM_FULLNAT (1ULL << 48)

enum {
	LVS_HEAD_KIND, LVS_HEAD_FROM, LVS_HEAD_TO, LVS_HEAD_COUNT, LVS_HEAD_PARCEL,
	LVS_HEAD_TAKEN, LVS_HEAD_KEPT, LVS_HEAD_TIMES, LVS_HEAD_TAG,
};

static u64 lvs_head_word(const struct lvs_sync_batch *p, unsigned int word)
{
	return __le64_to_cpu(p->head[word]);
}

/* Milliseconds until @when; 0 if it has passed. */
static u32 lvs_until(u32 now, u32 when)
{
	return (s32)(when - now) > 0 ? when - now : 0;
}

/* --------------------------------------------------------------------- keys -- */

static void lvs_stream_derive(siphash_key_t *to, const siphash_key_t *secret, u8 use,
			      const union nf_inet_addr *from, const union nf_inet_addr *target)
{
	u64 words[5] = {};
	u8 *text = (u8 *)words;

	text[0] = use;
	memcpy(text + 8, from, 16);
	memcpy(text + 24, target, 16);
	to->key[0] = siphash(words, sizeof(words), secret);
	text[1] = 1;
	to->key[1] = siphash(words, sizeof(words), secret);
}

void lvs_stream_keys(struct lvs_stream_keys *k, const u8 *secret, const union nf_inet_addr *own,
		     const union nf_inet_addr *other)
{
	const union nf_inet_addr none = {};
	__le64 words[LVS_PEERS_KEY / 8] = {};
	siphash_key_t key;

	if (secret)
		memcpy(words, secret, sizeof(words));
	key.key[0] = __le64_to_cpu(words[0]);
	key.key[1] = __le64_to_cpu(words[1]);
	lvs_stream_derive(&k->out, &key, 'h', own, other);
	lvs_stream_derive(&k->in, &key, 'h', other, own);
	lvs_stream_derive(&k->body, &key, 'b', &none, &none);
	k->is_secret = secret;
}

void lvs_stream_seal(const struct lvs_stream_keys *k, struct lvs_sync_batch *p)
{
	p->digest = k->is_secret && p->len ? siphash(p->body, p->len, &k->body) : 0;
}

/* Writes the tag of @head in its place. */
static void lvs_stream_sign(__le64 *head, u64 digest, const siphash_key_t *key)
{
	head[LVS_HEAD_TAG] = __cpu_to_le64(digest);
	head[LVS_HEAD_TAG] = __cpu_to_le64(siphash(head, LVS_SYNC_BATCH_HEAD, key));
}

/* ----------------------------------------------------------------- sessions -- */

static void lvs_stream_new_offer(struct lvs_stream *s)
{
	u64 nth = ++s->count;

	s->offer = siphash(&nth, sizeof(nth), &s->dice) | 1;
}

void lvs_stream_init(struct lvs_stream *s, const struct lvs_stream_keys *k, const siphash_key_t *dice, u32 now)
{
	s->keys = *k;
	s->dice = *dice;
	s->due = now;
	lvs_stream_new_offer(s);
}

static void lvs_stream_release(struct lvs_stream *s, u64 up_to)
{
	while (s->out.acked < up_to)
		lvs_sync_batch_put(s->queue[++s->out.acked % LVS_STREAM_QUEUE]);
}

void lvs_stream_end(struct lvs_stream *s)
{
	unsigned int i;

	lvs_stream_release(s, s->out.queued);
	for (i = 0; i < LVS_STREAM_WINDOW; i++) {
		lvs_sync_batch_put(s->early[i]);
		s->early[i] = NULL;
	}
	memset(&s->out, 0, sizeof(s->out));
	memset(&s->in, 0, sizeof(s->in));
	s->mine = s->theirs = 0;
}

static void lvs_stream_ask(struct lvs_stream *s, u32 now)
{
	s->in.asks = (u16)(s->in.asks + 1) ?: 1;
	s->in.asked_at = s->due = now;
	s->in.missed = s->in.whole = false;
}

static void lvs_stream_begin(struct lvs_stream *s, u32 now, u64 theirs)
{
	lvs_stream_end(s);
	s->mine = s->offer;
	s->theirs = theirs;
	lvs_stream_new_offer(s);
	lvs_stream_ask(s, now);
}

/* ------------------------------------------------------------------ sending -- */

void lvs_stream_lost(struct lvs_stream *s)
{
	s->out.overflowed = true;
}

int lvs_stream_push(struct lvs_stream *s, struct lvs_sync_batch *p, u32 most)
{
	struct lvs_stream_out *o = &s->out;

	if (!s->theirs)
		return -ENOTCONN;
	if (o->queued - o->acked >= most) {
		lvs_stream_lost(s);
		return -ENOBUFS;
	}
	if (p->kind & LVS_SYNC_BATCH_FIRST) {
		o->served = o->asked;
		o->overflowed = false;
	}
	if (p->kind) {
		p->sweep = o->served;
		o->sweeping = !(p->kind & LVS_SYNC_BATCH_LAST);
	}
	p->refs++;
	s->queue[++o->queued % LVS_STREAM_QUEUE] = p;
	return 0;
}

/* A sweep uses only the part of the window that updates leave free.  It never restarts before its end. */
u8 lvs_stream_bulk_kind(const struct lvs_stream *s)
{
	const struct lvs_stream_out *o = &s->out;

	if (!s->theirs || o->queued - o->acked >= LVS_STREAM_WINDOW)
		return 0;
	if (o->sweeping)
		return LVS_SYNC_BATCH_BULK;
	return o->asked != o->served || o->overflowed ? LVS_SYNC_BATCH_BULK | LVS_SYNC_BATCH_FIRST : 0;
}

static u64 lvs_stream_bit(u64 n)
{
	return 1ULL << n % LVS_STREAM_WINDOW;
}

/*
 * A repeated batch does not show how long a round trip takes.  If it must be repeated again, assume
 * that it takes a little longer: loss hits few batches twice, but a slow receiver all of them.
 */
static void lvs_stream_repeat(struct lvs_stream_out *o, u64 n)
{
	if (o->repeated & lvs_stream_bit(n))
		o->lag = min_t(u32, o->lag + 2, LVS_STREAM_LAG);
	o->repeated |= lvs_stream_bit(n);
}

/* The number of a batch that is to be repeated now, or 0. */
static u64 lvs_stream_repair(struct lvs_stream *s, u32 now)
{
	struct lvs_stream_out *o = &s->out;
	u32 soonest = LVS_STREAM_REPEAT, wait;
	u64 n, kept = o->kept;

	if (o->acked == o->sent || lvs_until(now, o->repair_at))
		return 0;
	for (n = o->acked + 1; n <= o->sent; n++, kept >>= 1) {
		if (kept & 1)
			continue;
		wait = (kept ? LVS_STREAM_HOLE : LVS_STREAM_REPEAT) + o->lag + o->lag / 2;
		wait = lvs_until(now, s->sent_at[n % LVS_STREAM_WINDOW] + wait);
		if (!wait) {
			lvs_stream_repeat(o, n);
			s->repeats++;
			return n;
		}
		soonest = min(soonest, wait);
	}
	o->repair_at = now + soonest;
	return 0;
}

/* The peer's first request for a sweep shows that it has the session, too. */
static bool lvs_stream_may_send(const struct lvs_stream_out *o)
{
	return o->asked && o->sent < o->queued && o->sent - o->acked < LVS_STREAM_WINDOW;
}

/* The number of the batch that leaves next, or 0. */
static u64 lvs_stream_pick(struct lvs_stream *s, u32 now)
{
	struct lvs_stream_out *o = &s->out;
	u64 n = lvs_stream_repair(s, now);

	if (!n && lvs_stream_may_send(o)) {
		if (o->sent == o->acked)
			o->repair_at = now + LVS_STREAM_REPEAT;
		n = ++o->sent;
		o->repeated &= ~lvs_stream_bit(n);
	}
	if (n)
		s->sent_at[n % LVS_STREAM_WINDOW] = now;
	return n;
}

/* Writes a hello, or the answer to one.  It has our offer, and no state of a session. */
static void lvs_stream_greet(struct lvs_stream *s, u32 now, __le64 *head, u64 to)
{
	memset(head, 0, LVS_SYNC_BATCH_HEAD);
	head[LVS_HEAD_KIND] = __cpu_to_le64(LVS_STREAM_VERSION | LVS_STREAM_FULLNAT);
	head[LVS_HEAD_FROM] = __cpu_to_le64(s->offer);
	head[LVS_HEAD_TO] = __cpu_to_le64(to);
	head[LVS_HEAD_COUNT] = __cpu_to_le64(++s->count);
	head[LVS_HEAD_TIMES] = __cpu_to_le64(now);
	lvs_stream_sign(head, 0, &s->keys.out);
}

static void lvs_stream_head(struct lvs_stream *s, u32 now, __le64 *head, u64 n, const struct lvs_sync_batch *p)
{
	u64 kind = LVS_STREAM_VERSION | LVS_STREAM_FULLNAT | (u64)s->in.asks << 32, times = now;

	if (p) {
		kind |= (u64)p->kind << 8 | (u64)p->sweep << 16;
		times |= (u64)(p->made + s->in.ahead) << 32;
	}
	head[LVS_HEAD_KIND] = __cpu_to_le64(kind);
	head[LVS_HEAD_FROM] = __cpu_to_le64(s->mine);
	head[LVS_HEAD_TO] = __cpu_to_le64(s->theirs);
	head[LVS_HEAD_COUNT] = __cpu_to_le64(++s->count);
	head[LVS_HEAD_PARCEL] = __cpu_to_le64(n);
	head[LVS_HEAD_TAKEN] = __cpu_to_le64(s->in.taken);
	head[LVS_HEAD_KEPT] = __cpu_to_le64(s->in.kept);
	head[LVS_HEAD_TIMES] = __cpu_to_le64(times);
	lvs_stream_sign(head, p ? p->digest : 0, &s->keys.out);
}

bool lvs_stream_next(struct lvs_stream *s, u32 now, __le64 *head, const struct lvs_sync_batch **p)
{
	u64 n;

	*p = NULL;
	if (unlikely(s->hello)) {
		lvs_stream_greet(s, now, head, s->hello);
		s->hello = 0;
		return true;
	}
	if (unlikely(s->theirs && now - s->in.received_at >= LVS_STREAM_SILENCE))
		lvs_stream_end(s);
	n = lvs_stream_pick(s, now);
	if (!n && lvs_until(now, s->due))
		return false;
	s->due = now + LVS_STREAM_ALIVE;
	s->in.unacked = 0;
	if (n)
		*p = s->queue[n % LVS_STREAM_QUEUE];
	if (s->theirs)
		lvs_stream_head(s, now, head, n, *p);
	else
		lvs_stream_greet(s, now, head, 0);
	return true;
}

u32 lvs_stream_wait(const struct lvs_stream *s, u32 now)
{
	u32 wait = lvs_until(now, s->due);

	if (s->hello || lvs_stream_may_send(&s->out))
		return 0;
	return s->out.acked == s->out.sent ? wait : min(wait, lvs_until(now, s->out.repair_at));
}

/* ---------------------------------------------------------------- receiving -- */

enum lvs_stream_got lvs_stream_check(const struct lvs_stream_keys *k, struct lvs_sync_batch *p, u32 len)
{
	__le64 tag;

	if (len < LVS_SYNC_BATCH_HEAD || len > LVS_SYNC_BATCH_HEAD + LVS_SYNC_BATCH_BODY || len % 8)
		return LVS_STREAM_BROKEN;
	if ((u8)lvs_head_word(p, LVS_HEAD_KIND) != LVS_STREAM_VERSION)
		return LVS_STREAM_FOREIGN;
	p->len = len - LVS_SYNC_BATCH_HEAD;
	tag = p->head[LVS_HEAD_TAG];
	lvs_stream_seal(k, p);
	lvs_stream_sign(p->head, p->digest, &k->in);
	if (tag != p->head[LVS_HEAD_TAG])
		return LVS_STREAM_FORGED;
	return p->head[LVS_HEAD_FROM] ? LVS_STREAM_GOOD : LVS_STREAM_BROKEN;
}

static void lvs_stream_clock(struct lvs_stream_in *in, u32 now, u32 ahead)
{
	if (!in->count || now - in->since >= LVS_STREAM_SILENCE) {
		in->ahead = in->count ? in->lately : ahead;
		in->lately = ahead;
		in->since = now;
	}
	if ((s32)(ahead - in->lately) > 0)
		in->lately = ahead;
	if ((s32)(ahead - in->ahead) > 0)
		in->ahead = ahead;
}

/*
 * Measures the round trip of the last batch that has arrived.  Even an idle link needs the delay of the
 * acknowledgement, and some ticks.
 */
static void lvs_stream_measure(struct lvs_stream *s, u32 now)
{
	struct lvs_stream_out *o = &s->out;
	u64 n = o->acked, kept;
	u32 lag;

	for (kept = o->kept; kept && n < o->sent; kept >>= 1)
		n++;
	if (n <= o->highest)
		return;
	o->highest = n;
	if (o->repeated & lvs_stream_bit(n))
		return;
	lag = lvs_until(s->sent_at[n % LVS_STREAM_WINDOW] + 2 * LVS_STREAM_ACK, now);
	o->lag = (o->lag + min_t(u32, lag, LVS_STREAM_LAG)) / 2;
}

/* Processes the head of the newest datagram so far. */
static void lvs_stream_latest(struct lvs_stream *s, u32 now, const struct lvs_sync_batch *p)
{
	u64 taken = lvs_head_word(p, LVS_HEAD_TAKEN);
	struct lvs_stream_out *o = &s->out;

	lvs_stream_clock(&s->in, now, (u32)lvs_head_word(p, LVS_HEAD_TIMES) - now);
	s->in.count = lvs_head_word(p, LVS_HEAD_COUNT);
	s->in.received_at = now;
	s->in.lacks_fullnat = !(lvs_head_word(p, LVS_HEAD_KIND) & LVS_STREAM_FULLNAT);
	o->asked = (u16)(lvs_head_word(p, LVS_HEAD_KIND) >> 32);
	if (taken < o->acked || taken > o->sent)
		return;
	lvs_stream_release(s, taken);
	o->kept = lvs_head_word(p, LVS_HEAD_KEPT);
	lvs_stream_measure(s, now);
	if (o->kept)
		o->repair_at = now;
}

/* False: the batch is a duplicate or outside the window.  That, or a gap, is acknowledged at once. */
static bool lvs_stream_buffer(struct lvs_stream *s, u32 now, struct lvs_sync_batch *p, u64 n)
{
	u64 place = n - s->in.taken - 1, kind = lvs_head_word(p, LVS_HEAD_KIND);
	bool is_new = place < LVS_STREAM_WINDOW && !(s->in.kept >> place & 1);

	if (!is_new || place || s->in.kept || ++s->in.unacked >= LVS_STREAM_ACK_EACH)
		s->due = now;
	else if (lvs_until(now, s->due) > LVS_STREAM_ACK)
		s->due = now + LVS_STREAM_ACK;
	if (!is_new)
		return false;
	p->kind = (u8)(kind >> 8);
	p->sweep = (u16)(kind >> 16);
	p->made = (u32)(lvs_head_word(p, LVS_HEAD_TIMES) >> 32);
	p->refs++;
	s->early[n % LVS_STREAM_WINDOW] = p;
	s->in.kept |= 1ULL << place;
	return true;
}

static bool lvs_stream_is_news(struct lvs_stream *s, u32 now, struct lvs_sync_batch *p)
{
	u64 from = lvs_head_word(p, LVS_HEAD_FROM), to = lvs_head_word(p, LVS_HEAD_TO);
	u64 n = lvs_head_word(p, LVS_HEAD_PARCEL);
	bool is_latest;

	if (!to) {
		s->hello = from == s->theirs ? 0 : from;
		return s->hello;
	}
	if (to == s->offer)
		lvs_stream_begin(s, now, from);
	else if (to != s->mine || from != s->theirs)
		return false;
	is_latest = !s->in.count || lvs_head_word(p, LVS_HEAD_COUNT) > s->in.count;
	if (is_latest)
		lvs_stream_latest(s, now, p);
	return n ? lvs_stream_buffer(s, now, p, n) : is_latest;
}

enum lvs_stream_got lvs_stream_receive(struct lvs_stream *s, u32 now, struct lvs_sync_batch *p)
{
	bool is_news = lvs_stream_is_news(s, now, p);

	lvs_sync_batch_put(p);
	return is_news ? LVS_STREAM_GOOD : LVS_STREAM_OLD;
}

struct lvs_sync_batch *lvs_stream_take(struct lvs_stream *s, u32 now)
{
	struct lvs_stream_in *in = &s->in;
	struct lvs_sync_batch *p;

	if (!(in->kept & 1))
		return NULL;
	in->kept >>= 1;
	p = s->early[++in->taken % LVS_STREAM_WINDOW];
	s->early[in->taken % LVS_STREAM_WINDOW] = NULL;
	if (lvs_until(now, p->made))
		p->made = now;
	/* A batch is never older than the previous one, even if the sender misjudged our clock. */
	if (in->taken > 1 && now - in->made < now - p->made)
		p->made = in->made;
	in->made = p->made;
	if (p->kind)
		in->whole = p->kind & LVS_SYNC_BATCH_LAST && p->sweep == in->asks;
	return p;
}

void lvs_stream_missed(struct lvs_stream *s, u32 servers)
{
	if (!s->in.missed)
		s->in.servers = servers;
	s->in.missed = true;
}

bool lvs_stream_is_whole(const struct lvs_stream *s, u32 servers)
{
	return s->in.whole && (!s->in.missed || s->in.servers == servers);
}

void lvs_stream_request_bulk(struct lvs_stream *s, u32 now, u32 servers)
{
	if (s->in.whole && !lvs_stream_is_whole(s, servers) && now - s->in.asked_at >= LVS_STREAM_ASK)
		lvs_stream_ask(s, now);
}
