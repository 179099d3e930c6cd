// SPDX-License-Identifier: GPL-2.0
/*
 * Late binding without packets: random histories of a client, a worker and servers on a network
 * that loses, repeats and reorders.  Also shifts, cookies, and their records.
 */
#include "kernel_shim.h"

#include <stdio.h>

#include "lib/tcp_segment.c"
#include "lib/state.c"
#include "sync/record.c"
#include "sync/wire.c"
#include "late/handshake.c"

int lvs_fail_alloc;
unsigned long lvs_steps;
void (*lvs_test_grace)(void);

static unsigned int seed;

#define WANT(x)									\
	do {									\
		if (!(x)) {							\
			printf("seed %u, line %d: %s\n", seed, __LINE__, #x);	\
			exit(1);						\
		}								\
	} while (0)

static u32 below(u32 n) { return lvs_random_below(n); }
static u32 any(void) { return (u32)random() << 16 ^ (u32)random(); }

static struct lvs_segment any_syn(u8 flags)
{
	return (struct lvs_segment){
		.flags = flags, .seq = any(), .window = (u16)any(), .has_ts = below(2), .tsval = any(),
		.mss = (u16)below(9000), .scale = (u8)below(16), .sack = below(2),
	};
}

/* --------------------------------------------------------------- histories -- */

static u8 stream[LVS_HOLD + 4000];

struct history {
	struct lvs_handshake w;
	atomic_t held;
	u32 now, size, needed;		/* the worker needs so many octets */
	u32 loss;			/* in percent */
	bool fin, is_bound;
};

static bool arrives(const struct history *h)
{
	return below(100) >= h->loss;
}

/* The server must get the beginning of the stream, in segments that fit. */
static void bind_it(struct history *h, const struct lvs_segment *answer)
{
	u32 at = 0, mss = 1000 + below(500);
	struct lvs_segment s;

	WANT(h->w.is_mine || h->w.have >= h->needed);
	do {
		s = lvs_handshake_data(&h->w, answer, at, mss);
		WANT(s.seq == h->w.syn.seq + 1 + at && s.ack == answer->seq + 1);
		WANT(s.len + (s.has_ts ? LVS_TS_SIZE : 0) <= mss && (s.len || !h->w.have));
		WANT(!s.len || !memcmp(h->w.bytes + at, stream + at, s.len));
		at += s.len;
		WANT(!(s.flags & LVS_TCP_FIN) || (h->fin && at == h->size));
	} while (at < h->w.have);
	h->is_bound = true;
}

static void follow(struct history *h, enum lvs_handshake_step step)
{
	struct lvs_segment answer = any_syn(LVS_TCP_SYN | LVS_TCP_ACK);

	switch (step) {
	case LVS_DO_UNANSWERED:
	case LVS_DO_REFUSED:
		WANT(!h->w.is_mine);
		lvs_handshake_open(&h->w, h->now);
		/* fall through */
	case LVS_DO_ASK:
		WANT(h->w.have && h->w.have <= h->size && !memcmp(h->w.bytes, stream, h->w.have));
		if (h->w.have < h->needed || !arrives(h))
			return;
		/* fall through */
	case LVS_DO_LOCAL:
		lvs_handshake_choose(&h->w, step == LVS_DO_LOCAL, h->now);
		/* fall through */
	case LVS_DO_CONNECT:
		answer.ack = lvs_handshake_syn(&h->w).seq + 1;
		if (!h->w.is_mine && !below(4))
			answer.flags = LVS_TCP_RST | LVS_TCP_ACK;
		if (!arrives(h))
			return;
		step = lvs_handshake_server(&h->w, &answer);
		if (step == LVS_DO_BIND)
			bind_it(h, &answer);
		else
			follow(h, step);
		return;
	default:
		WANT(step == LVS_DO_NONE);
	}
}

static void client_sends(struct history *h, u32 from, u32 len)
{
	const struct lvs_buf buf = { stream, sizeof(stream) };
	struct lvs_segment s = { .flags = LVS_TCP_ACK, .seq = h->w.syn.seq + 1 + from, .ack = h->w.isn + 1 };

	s.len = min(len, h->size - from);
	if (h->fin && from + s.len == h->size)
		s.flags |= LVS_TCP_FIN;
	if (!h->is_bound && arrives(h))
		follow(h, lvs_handshake_client(&h->w, &s, &buf, from, h->now, &h->held));
	WANT(atomic_read(&h->held) == (int)h->w.room && h->w.room <= LVS_HOLD);
}

/* True: it was bound to a server, and not to the socket on this host. */
static bool run_history(bool is_calm)
{
	struct history h = { .now = any(), .loss = is_calm ? 0 : below(50), .fin = !below(4) };
	struct lvs_segment syn = any_syn(LVS_TCP_SYN);
	u32 mss = is_calm ? 1400 : 1 + below(1500), at, i;
	bool is_mine;

	h.size = 1 + below(is_calm ? 4000 : sizeof(stream) - 1);
	h.needed = 1 + below(h.size);
	lvs_fail_alloc = is_calm || below(8) ? 0 : 1 + (int)below(3);
	lvs_handshake_begin(&h.w, &syn, any(), any());
	WANT(lvs_handshake_client(&h.w, &syn, NULL, 0, h.now, &h.held) == LVS_DO_SYNACK);
	for (i = is_calm ? 0 : below(20); i; i--)
		client_sends(&h, below(h.size), 1 + below(3000));
	for (at = 0; at < h.size; at += mss)
		client_sends(&h, at, mss);
	/* After a timeout, a client repeats only its first segment. */
	for (i = 0; i < 200 && !h.is_bound; i++) {
		h.now += HZ / 5;
		client_sends(&h, 0, mss);
	}
	WANT(h.is_bound);
	is_mine = h.w.is_mine;
	lvs_handshake_end(&h.w, &h.held);
	WANT(!atomic_read(&h.held));
	lvs_fail_alloc = 0;
	return !is_mine;
}

static void test_the_limit_of_all(void)
{
	struct history h = { .size = 100, .needed = 100, .held = { LVS_HOLD_ALL } };
	struct lvs_segment syn = any_syn(LVS_TCP_SYN), s = { .flags = LVS_TCP_ACK, .seq = syn.seq + 1, .ack = 2, .len = 100 };

	lvs_handshake_begin(&h.w, &syn, 1, 1);
	WANT(lvs_handshake_client(&h.w, &s, &(struct lvs_buf){ stream, 100 }, 0, 0, &h.held) == LVS_DO_LOCAL);
	WANT(!h.w.bytes && atomic_read(&h.held) == LVS_HOLD_ALL);
	s.ack++;
	WANT(lvs_handshake_client(&h.w, &s, NULL, 0, 0, &h.held) == LVS_DO_PASS);
}

/* Sends one segment with @flags and the octets from @from on. */
static enum lvs_handshake_step step_of(struct history *h, u8 flags, u32 from, u32 len)
{
	const struct lvs_segment s = { .flags = flags, .seq = h->w.syn.seq + 1 + from, .ack = h->w.isn + 1, .len = len };

	return lvs_handshake_client(&h->w, &s, &(struct lvs_buf){ stream, sizeof(stream) }, from, h->now, &h->held);
}

static void begin(struct history *h)
{
	struct lvs_segment syn = any_syn(LVS_TCP_SYN);

	*h = (struct history){ .now = any() };
	lvs_handshake_begin(&h->w, &syn, any(), any());
}

static void test_memory_follows_the_octets_that_came(void)
{
	u32 sent = 0, len, i;
	struct history h;

	begin(&h);
	for (i = 0; i < 10; i++) {
		len = 1 + below(1U << below(12));
		step_of(&h, LVS_TCP_ACK, below(LVS_HOLD), len);
		sent += len;
		WANT(h.w.room <= max(2048U, 8 * sent));
	}
	lvs_handshake_end(&h.w, &h.held);
}

static void test_forged_segments_end_nothing(void)
{
	struct lvs_segment challenge;
	struct history h;
	u32 have = below(1000);

	begin(&h);
	step_of(&h, LVS_TCP_ACK, 0, have);
	WANT(step_of(&h, LVS_TCP_SYN, below(1U << 30), 0) == LVS_DO_CHALLENGE);
	WANT(step_of(&h, LVS_TCP_RST, have + 1 + below(60000), 0) == LVS_DO_CHALLENGE);
	WANT(step_of(&h, LVS_TCP_RST, have, 0) == LVS_DO_END);
	challenge = lvs_handshake_challenge(&h.w);
	WANT(challenge.flags == LVS_TCP_ACK && challenge.seq == h.w.isn + 1);
	WANT(step_of(&h, LVS_TCP_RST, challenge.ack - h.w.syn.seq - 1, 0) == LVS_DO_END);
	lvs_handshake_end(&h.w, &h.held);
}

static void test_stalled_connections_give_way(void)
{
	struct history h;

	begin(&h);
	WANT(!lvs_handshake_has_expired(&h.w, h.now, h.now + LVS_HANDSHAKE_LIFE - 1, true));
	step_of(&h, LVS_TCP_ACK, 0, 0);
	WANT(!lvs_handshake_has_expired(&h.w, h.now, h.now + LVS_HANDSHAKE_STALLED - 1, true));
	WANT(lvs_handshake_has_expired(&h.w, h.now, h.now + LVS_HANDSHAKE_STALLED, true));
	WANT(!lvs_handshake_has_expired(&h.w, h.now, h.now + LVS_HANDSHAKE_LIFE - 1, false));
	WANT(lvs_handshake_has_expired(&h.w, h.now, h.now + LVS_HANDSHAKE_LIFE, false));
}

/* ------------------------------------------------------------------ shifts -- */

static u32 sum_of(const u8 *tcp, u32 size)
{
	u32 sum = 0, at;

	for (at = 0; at < size; at += 2)
		sum += lvs_get16(tcp + at);
	return sum % 0xffff;
}

static u32 window_of(u32 field, u8 scale)
{
	return field << scale % LVS_NO_SCALE;
}

/* Each end must read the other's numbers as it was told to. */
static void test_a_shift(void)
{
	struct lvs_segment syn = any_syn(LVS_TCP_SYN), answer = any_syn(LVS_TCP_SYN | LVS_TCP_ACK), got;
	u32 later = any(), stamp = any(), ts = LVS_TCP_HEADER + below(4), sack = ts + 10 + below(4), sum, meant, read;
	u16 window = (u16)(any() >> below(16));
	bool reply = below(2), scales;
	u8 tcp[LVS_TCP_LONGEST];
	struct lvs_shift shift;
	struct lvs_handshake w;

	lvs_handshake_begin(&w, &syn, any(), any());
	shift = lvs_handshake_shift(&w, &answer);
	memset(tcp, LVS_OPT_NOP, sizeof(tcp));
	lvs_segment_write(tcp, &(struct lvs_segment){ .flags = LVS_TCP_ACK, .seq = answer.seq + later, .ack = w.isn + later,
						      .window = window });
	tcp[LVS_AT_SIZE] = 0xf0;
	lvs_put16(tcp + LVS_AT_SUM, any());
	lvs_put16(tcp + ts, LVS_OPT_TS << 8 | 10);
	lvs_put32(tcp + ts + 2, answer.tsval + stamp);
	lvs_put32(tcp + ts + 6, w.tsval + stamp);
	lvs_put16(tcp + sack, LVS_OPT_SACK << 8 | 10);
	lvs_put32(tcp + sack + 6, w.isn + later);
	sum = sum_of(tcp, sizeof(tcp));
	lvs_shift_header(&shift, tcp, sizeof(tcp), reply, true);
	WANT(sum_of(tcp, sizeof(tcp)) == sum);
	WANT(lvs_segment_read(&(struct lvs_buf){ tcp, sizeof(tcp) }, 0, sizeof(tcp), &got));
	WANT(got.seq == (reply ? w.isn : answer.seq) + later && got.ack == got.seq);
	WANT(lvs_get32(tcp + sack + 6) == got.ack);
	WANT(got.tsval == (reply ? w.tsval : answer.tsval) + stamp && got.tsecr == got.tsval);
	scales = syn.scale != LVS_NO_SCALE && answer.scale != LVS_NO_SCALE;
	meant = window_of(window, reply ? (scales ? answer.scale : 0) : syn.scale);
	read = window_of(got.window, reply ? lvs_handshake_synack(&w, 0).scale : scales ? syn.scale : 0);
	WANT(read <= meant && (got.window == U16_MAX || meant - read < 1U << LVS_OUR_SCALE));
}

static void test_records(void)
{
	struct lvs_sync_record r = { .af = below(2) ? AF_INET : AF_INET6, .proto = IPPROTO_TCP, .has_shift = true, .idle = below(2),
				     .shift = { any(), any(), any(), (s8)(below(15) - 7), (u8)below(15) } }, got;
	struct lvs_sync_batch *p = lvs_sync_batch_new(0);
	u8 data[LVS_SYNC_LEAST];
	struct lvs_sync_reader in;
	struct lvs_sync_msg m;
	u32 at = 0;

	WANT(lvs_sync_batch_add(p, &r) && !lvs_sync_batch_next_tcp(p, &at, &got) && lvs_sync_batch_next(p, &at, &got) == 1 && at == p->len);
	WANT(got.has_shift && lvs_shift_same(&got.shift, &r.shift) && got.idle == r.idle);
	lvs_sync_batch_put(p);
	lvs_sync_begin(&m, data, sizeof(data));
	WANT(lvs_sync_add(&m, &r));
	lvs_sync_end(&m, 1, 0);
	WANT(lvs_sync_open(&in, data, m.len, 1) == LVS_SYNC_GOOD && lvs_sync_next(&in, &got) == 1);
	WANT(got.has_shift && lvs_shift_same(&got.shift, &r.shift));
	data[m.len - 4] = LVS_SCALE_MAX + 1;
	WANT(lvs_sync_open(&in, data, m.len, 1) == LVS_SYNC_GOOD && lvs_sync_next(&in, &got) == 0 && in.skipped == 1);
}

/* ----------------------------------------------------------------- cookies -- */

static void test_a_cookie(void)
{
	const struct lvs_hash_key key = { any(), any() };
	struct lvs_segment syn = any_syn(LVS_TCP_SYN), greeting, ack;
	u32 flow = any(), period = any();
	struct lvs_handshake made, found;

	lvs_cookie_make(&made, &syn, &key, flow, period);
	greeting = lvs_handshake_synack(&made, 1460);
	WANT(greeting.sack == (syn.has_ts && syn.sack) && made.syn.scale == (syn.has_ts ? syn.scale : LVS_NO_SCALE));
	WANT(made.syn.mss <= max_t(u16, syn.mss, LVS_USUAL_MSS));
	ack = (struct lvs_segment){ .flags = LVS_TCP_ACK, .seq = syn.seq + 1, .ack = greeting.seq + 1, .has_ts = syn.has_ts,
				    .tsecr = syn.has_ts ? greeting.tsval : 0 };
	WANT(lvs_cookie_check(&found, &ack, &key, flow, period + below(2)) == LVS_COOKIE_GOOD);
	WANT(found.isn == made.isn && found.syn.seq == syn.seq && found.syn.mss == made.syn.mss);
	WANT(found.syn.scale == made.syn.scale && found.syn.sack == made.syn.sack && (!syn.has_ts || found.tsval == made.tsval));
	WANT(lvs_cookie_check(&found, &ack, &key, flow, period + 2) != LVS_COOKIE_GOOD);
	WANT(lvs_cookie_check(&found, &ack, &key, flow + 1, period) == LVS_COOKIE_BAD);
	ack.seq += 1448;
	WANT(lvs_cookie_check(&found, &ack, &key, flow, period) == (syn.has_ts ? LVS_COOKIE_AHEAD : LVS_COOKIE_BAD));
}

int main(void)
{
	enum { SEEDS = 10000 };
	u32 bound = 0, i;

	for (i = 0; i < sizeof(stream); i++)
		stream[i] = (u8)any();
	for (seed = 1; seed <= SEEDS; seed++) {
		srandom(seed);
		WANT(run_history(true));
		bound += run_history(false);
		test_memory_follows_the_octets_that_came();
		test_forged_segments_end_nothing();
		test_stalled_connections_give_way();
		test_a_shift();
		test_a_cookie();
		test_records();
	}
	test_the_limit_of_all();
	printf("%u of %u connections on a bad network were bound to a server\n", bound, SEEDS);
	WANT(bound > SEEDS / 10 && bound < SEEDS);
	return 0;
}
