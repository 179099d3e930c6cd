// SPDX-License-Identifier: GPL-2.0
/* Full NAT without packets: the pools of ports, the PROXY header on a network that loses segments, and the records. */
#include "kernel_shim.h"

#include <stdio.h>

#include "conn/ports.c"
#include "lib/htable.c"
#include "lib/proxy_header.c"
#include "lib/state.c"
#include "lib/tcp_segment.c"
#include "sync/record.c"
#include "sync/stream.c"
#include "sync/wire.c"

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

/* ------------------------------------------------------------------- ports -- */

static struct lvs_conn_table table;
static const union lvs_port_share alone;

static struct lvs_port_pool *pool_of(u8 proto, u32 now)
{
	return lvs_port_pool_get(&table, &(struct lvs_port_key){ .af = AF_INET, .proto = proto }, now);
}

static u16 behind(u16 port)
{
	return port == U16_MAX ? LVS_PORT_FIRST : port + 1;
}

static void test_a_port_comes_back_after_all_others(void)
{
	struct lvs_port_pool *pool = pool_of(IPPROTO_TCP, 0);
	u16 kept = lvs_port_take(pool, alone), last = kept, port;
	u32 i;

	for (i = 0; i < 2 * LVS_PORTS; i++, last = port) {
		port = lvs_port_take(pool, alone);
		WANT(port == (behind(last) == kept ? behind(kept) : behind(last)));
		lvs_port_release(pool, port, false);
	}
	lvs_port_pools_sweep(&table, 0, true);
}

/* Every director can use all ports, but the first ones of two directors are never the same. */
static void test_shares(u8 proto, u16 others)
{
	static u8 owner[U16_MAX + 1], seen[U16_MAX + 1];
	union lvs_port_share share = { .others = others };
	u32 i;

	memset(owner, 0, sizeof(owner));
	for (; share.rank <= others; share.rank++) {
		struct lvs_port_pool *pool = pool_of(proto, 0);

		memset(seen, 0, sizeof(seen));
		for (i = 0; i < (share.rank == others / 2 ? LVS_PORTS : LVS_PORTS / (others + 1U)); i++) {
			u16 port = lvs_port_take(pool, share);

			WANT(port >= LVS_PORT_FIRST && !seen[port]++);
			WANT(i >= LVS_PORTS / (others + 1U) || !owner[port]++);
		}
		WANT(i < LVS_PORTS || !lvs_port_take(pool, share));
		lvs_port_pools_sweep(&table, 0, true);
	}
}

static void test_a_full_pool(void)
{
	struct lvs_port_pool *pool = pool_of(IPPROTO_TCP, 0);
	u16 first = lvs_port_take(pool, alone), second = behind(first), last = 0, port;

	while ((port = lvs_port_take(pool, alone)))
		last = port;
	WANT(!lvs_port_next_spare(pool) && !lvs_port_claim(pool, second, alone));
	lvs_port_set_spare(pool, last, true);
	lvs_port_set_spare(pool, second, true);
	lvs_steps = 0;
	WANT(lvs_port_next_spare(pool) == second && lvs_port_next_spare(pool) == last && lvs_steps <= LVS_PORT_WORDS + 4);
	lvs_port_set_spare(pool, second, false);
	WANT(lvs_port_next_spare(pool) == last);

	/* A port that was passed over costs no search, until the next sweep. */
	lvs_port_release(pool, first, true);
	lvs_steps = 0;
	WANT(!lvs_port_take(pool, alone) && !lvs_steps && lvs_port_next_spare(pool) == first);
	lvs_port_pools_sweep(&table, 10 * LVS_POOL_IDLE, false);
	WANT(lvs_port_take(pool, alone) == first && lvs_port_next_spare(pool) == last);
	lvs_port_pools_sweep(&table, 0, true);
}

static void test_the_life_of_a_pool(void)
{
	struct lvs_port_pool *pool;

	for (int nth = 1; nth <= 2; nth++) {
		lvs_fail_alloc = nth;
		WANT(!pool_of(IPPROTO_TCP, 0) && !lvs_conn_table_has_pools(&table));
	}
	pool = pool_of(IPPROTO_TCP, 5);
	WANT(sizeof(*pool) <= 8192 && pool == pool_of(IPPROTO_TCP, 10) && pool != pool_of(IPPROTO_UDP, 10));
	WANT(lvs_port_claim(pool, 5000, alone) && lvs_port_take(pool, alone) == 5001);
	lvs_port_pools_sweep(&table, 9, false);
	lvs_port_pools_sweep(&table, 9 + LVS_POOL_IDLE, false);
	WANT(atomic_read(&table.pools.count) == 2);
	lvs_port_pools_sweep(&table, 10 + LVS_POOL_IDLE, false);
	WANT(atomic_read(&table.pools.count) == 1);
	lvs_port_release(pool, 5000, false);
	lvs_port_release(pool, 5001, true);
	lvs_port_pools_sweep(&table, 10 + LVS_POOL_IDLE, false);
	WANT(!lvs_conn_table_has_pools(&table));
}

/* -------------------------------------------------------------- the header -- */

static void test_the_text(void)
{
	u8 af = below(2) ? AF_INET : AF_INET6, header[LVS_PROXY_LONGEST];
	char texts[2][INET6_ADDRSTRLEN], wanted[200];
	__be16 ports[2] = { (__be16)any(), htons((u16)below(100)) };
	union nf_inet_addr ends[2];

	for (int end = 0; end < 2; end++) {
		for (int group = 0; group < 8; group++)
			ends[end].in6.s6_addr16[group] = seed % 7 && below(2) ? 0 : htons((u16)(any() >> 16 >> below(3) * 6));
		inet_ntop(af, &ends[end], texts[end], sizeof(texts[end]));
		/* The C library ends some addresses with one of IPv4. */
		if (af == AF_INET6 && strchr(texts[end], '.'))
			return;
	}
	snprintf(wanted, sizeof(wanted), "PROXY TCP%d %s %s %u %u\r\n", af == AF_INET ? 4 : 6, texts[0], texts[1], ntohs(ports[0]),
		 ntohs(ports[1]));
	WANT(lvs_proxy_write(header, 1, af, ends[0].ip6, ports[0], ends[1].ip6, ports[1]) == strlen(wanted));
	WANT(!memcmp(header, wanted, strlen(wanted)));
	memset(ends, 0xff, sizeof(ends));
	WANT(lvs_proxy_write(header, 1, AF_INET6, ends[0].ip6, U16_MAX, ends[1].ip6, U16_MAX) == LVS_PROXY_LONGEST);
}

enum { STREAM = 300 };

struct history {
	struct lvs_proxy p;
	bool is_due, has_syn;
	u32 now, loss;			/* percent */
	u32 first, have;		/* at the server: the number of its first octet, and the octets in order */
	char got[LVS_PROXY_LONGEST + STREAM + 1];	/* the writer of each octet: 'h' or 'c' */
	bool is_open;			/* the client has the SYN-ACK */
	u32 acked;			/* octets of the client */
};

static bool arrives(const struct history *h)
{
	return below(100) >= h->loss;
}

static void client_sends(struct history *h, struct lvs_segment s);

static void server_sends(struct history *h, u8 flags)
{
	struct lvs_segment s = { .flags = flags, .ack = h->first + h->have };
	enum lvs_proxy_reply what;

	if (!arrives(h))
		return;
	what = lvs_proxy_reply(&h->p, &s, h->is_due);
	WANT(what != LVS_PROXY_FORGOTTEN && (what != LVS_PROXY_ARRIVED || h->have >= h->p.len));
	h->is_due = what == LVS_PROXY_MISSING || (h->is_due && what != LVS_PROXY_ARRIVED);
	if (what == LVS_PROXY_MISSING)
		s.ack = h->p.isn + 1;
	WANT(s.ack - h->p.isn - 1 <= STREAM);
	if (!arrives(h))
		return;
	h->acked = s.ack - h->p.isn - 1;
	h->is_open |= flags & LVS_TCP_SYN;
	if (flags & LVS_TCP_SYN)
		client_sends(h, (struct lvs_segment){ .flags = LVS_TCP_ACK, .seq = h->p.isn + 1 });
}

static void server_gets(struct history *h, struct lvs_segment s, char writer)
{
	u32 i;

	if (!arrives(h))
		return;
	if (s.flags & LVS_TCP_SYN) {
		WANT(!s.len);
		h->first = s.seq + 1;
		h->has_syn = true;
		server_sends(h, h->have ? LVS_TCP_ACK : LVS_TCP_SYN | LVS_TCP_ACK);
		return;
	}
	WANT(h->has_syn);
	for (i = s.seq - h->first; i != s.seq - h->first + s.len; i++)
		if (i < h->p.len + STREAM && !h->got[i])
			h->got[i] = writer;
	while (h->got[h->have])
		h->have++;
	server_sends(h, LVS_TCP_ACK);
}

static void client_sends(struct history *h, struct lvs_segment s)
{
	enum lvs_proxy_request what = arrives(h) ? lvs_proxy_request(&h->p, &s, h->is_due, h->now) : LVS_PROXY_DROP;

	if (what == LVS_PROXY_REPLACE || what == LVS_PROXY_PRECEDE)
		server_gets(h, lvs_proxy_segment(&h->p, &s), 'h');
	if (what == LVS_PROXY_PASS || what == LVS_PROXY_PRECEDE)
		server_gets(h, s, 'c');
}

/* Client and server repeat only what TCP repeats.  A hostile client also sends segments around the header. */
static void run_history(bool is_hostile)
{
	struct history h = { .p = { .isn = below(2) ? any() : below(100), .len = (u8)(28 + below(77)) }, .is_due = true, .loss = below(40) };
	u32 size = below(2) ? STREAM : 0, turns = 0, i;

	for (; h.have < h.p.len || h.acked < size; h.now += HZ / 5) {
		WANT(turns++ < 2000);
		if (is_hostile && size && (h.is_open || !h.p.is_accepted))
			client_sends(&h, (struct lvs_segment){ .flags = LVS_TCP_ACK, .seq = h.p.isn - below(200), .len = below(200) });
		if (!h.is_open)
			client_sends(&h, (struct lvs_segment){ .flags = LVS_TCP_SYN, .seq = h.p.isn, .len = below(2) * 50 });
		else if (h.acked < size)
			client_sends(&h, (struct lvs_segment){ .flags = LVS_TCP_ACK, .seq = h.p.isn + 1 + h.acked, .len = min(size - h.acked, 100U) });
		else if (!h.have)
			server_sends(&h, LVS_TCP_SYN | LVS_TCP_ACK);
	}
	for (i = 0; i < h.have; i++)
		WANT(h.got[i] == (i < h.p.len ? 'h' : 'c'));
}

static void test_answers_of_other_connections(void)
{
	struct lvs_proxy p = { .isn = any(), .len = 28 };
	const struct lvs_segment ack = { .flags = LVS_TCP_ACK, .ack = p.isn + 1 + any() / 2 },
				 other = { .flags = LVS_TCP_SYN | LVS_TCP_ACK, .ack = p.isn };

	WANT(lvs_proxy_reply(&p, &ack, true) == LVS_PROXY_UNRELATED && lvs_proxy_reply(&p, &other, true) == LVS_PROXY_UNRELATED);
	WANT(lvs_proxy_request(&p, &(struct lvs_segment){ .flags = LVS_TCP_ACK, .seq = p.isn + 1, .len = 9 }, true, 0) == LVS_PROXY_DROP);
	p.is_accepted = true;
	WANT(lvs_proxy_reply(&p, &other, false) == LVS_PROXY_FORGOTTEN);
	WANT(lvs_proxy_reply(&p, &ack, true) == LVS_PROXY_UNRELATED);
	/* After a failover the stream may be anywhere. */
	WANT(lvs_proxy_request(&p, &(struct lvs_segment){ .flags = LVS_TCP_ACK, .seq = p.isn + 3000000000U, .len = 9 }, true, 0) ==
	     LVS_PROXY_PASS);
	WANT(lvs_proxy_reply(&p, &(struct lvs_segment){ .flags = LVS_TCP_ACK, .ack = p.isn + 3000000000U }, true) == LVS_PROXY_ARRIVED);
}

static void test_no_syn_follows_the_handshake(void)
{
	struct lvs_proxy p = { .isn = any(), .len = 28, .is_accepted = true };
	const struct lvs_segment syn = { .flags = LVS_TCP_SYN, .seq = p.isn }, ack = { .flags = LVS_TCP_ACK, .seq = p.isn + 1 },
				 other = { .flags = LVS_TCP_SYN, .seq = p.isn + 1 + below(U32_MAX / 2), .len = 9 };

	WANT(lvs_proxy_request(&p, &syn, true, 0) == LVS_PROXY_REPLACE && lvs_proxy_request(&p, &syn, false, 0) == LVS_PROXY_DROP);
	WANT(lvs_proxy_request(&p, &ack, true, 0) == LVS_PROXY_REPLACE && lvs_proxy_request(&p, &syn, true, 0) == LVS_PROXY_DROP);
	WANT(lvs_proxy_request(&p, &other, below(2), 0) == LVS_PROXY_REPLACE);
	WANT(lvs_proxy_segment(&p, &other).flags == LVS_TCP_ACK && !lvs_proxy_segment(&p, &other).len);
}

/* ------------------------------------------------------------- the records -- */

static bool same_source(const struct lvs_sync_record *a, const struct lvs_sync_record *b)
{
	return b->has_source && !memcmp(&a->source, &b->source, sizeof(a->source)) && a->has_shift == b->has_shift && a->fwmark == b->fwmark;
}

static void test_records(void)
{
	struct lvs_sync_record r = { .af = below(2) ? AF_INET : AF_INET6, .proto = IPPROTO_TCP, .dport = htons(80), .fwmark = below(2),
				     .has_source = true, .source = { .port = htons((u16)below(3000)), .proxy = (u8)below(4) } }, back;
	struct lvs_sync_batch *p = lvs_sync_batch_new(0);
	struct lvs_sync_reader in;
	u8 data[LVS_SYNC_LEAST];
	struct lvs_sync_msg m;
	bool is_good;
	u32 at = 0;

	for (u32 i = 0; i < lvs_addr_size(r.af) / 4; i++)
		r.source.addr.all[i] = any();
	r.has_shift = below(2);
	r.source.is_due = below(2);
	r.source.isn = any();
	is_good = ntohs(r.source.port) >= 1024 && r.source.proxy < 3 && (r.source.proxy ? !r.has_shift : !r.source.is_due);
	lvs_sync_begin(&m, data, sizeof(data));
	WANT(lvs_sync_add(&m, &r));
	lvs_sync_end(&m, 1, 0);
	WANT(lvs_sync_open(&in, data, m.len, 1) == LVS_SYNC_GOOD && lvs_sync_next(&in, &back) == is_good);
	WANT(!is_good || same_source(&r, &back));
	WANT(lvs_sync_batch_add(p, &r) && p->len % 8 == 0 && lvs_sync_batch_next(p, &at, &back) == (is_good ? 1 : -EINVAL));
	WANT(!is_good || (same_source(&r, &back) && at == p->len));
	lvs_sync_batch_put(p);
}

/* An earlier version leaves the bit clear. */
static void test_a_peer_says_whether_it_knows_full_nat(bool knows)
{
	static struct lvs_stream ours, theirs;
	const union nf_inet_addr addr = {};
	struct lvs_stream *ends[] = { &ours, &theirs };
	const struct lvs_sync_batch *body;
	struct lvs_stream_keys keys;

	lvs_stream_keys(&keys, NULL, &addr, &addr);
	for (u32 i = 0; i < 2; i++)
		lvs_stream_init(memset(ends[i], 0, sizeof(ours)), &keys, &(siphash_key_t){ { i } }, 0);
	for (u32 turn = 0; turn < 8; turn++) {
		struct lvs_sync_batch *p = lvs_sync_batch_new(0);

		WANT(lvs_stream_next(ends[turn % 2], turn * LVS_STREAM_ALIVE, p->head, &body));
		if (turn % 2 && !knows)
			p->head[0] &= ~__cpu_to_le64(LVS_STREAM_FULLNAT);
		lvs_stream_receive(ends[!(turn % 2)], turn * LVS_STREAM_ALIVE, p);
	}
	WANT(ours.theirs && ours.in.lacks_fullnat == !knows && !theirs.in.lacks_fullnat);
}

int main(void)
{
	WANT(!lvs_htable_init(&table.pools, 3, 20));
	test_a_port_comes_back_after_all_others();
	for (u16 others = 0; others <= LVS_PEERS_MAX; others = 2 * others + !others) {
		test_shares(IPPROTO_TCP, others);
		test_shares(IPPROTO_UDP, others);
	}
	test_a_full_pool();
	test_the_life_of_a_pool();
	lvs_htable_free(&table.pools);
	test_a_peer_says_whether_it_knows_full_nat(false);
	test_a_peer_says_whether_it_knows_full_nat(true);
	for (seed = 1; seed <= 10000; seed++) {
		srandom(seed);
		test_the_text();
		run_history(false);
		run_history(true);
		test_answers_of_other_connections();
		test_no_syn_follows_the_handshake();
		test_records();
	}
	return 0;
}
