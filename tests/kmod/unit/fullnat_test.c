// SPDX-License-Identifier: GPL-2.0
/* Full NAT without packets: the pools of ports, the gate, the PROXY header on a network that loses segments, and the records. */
#include "kernel_shim.h"

#include <stdio.h>

#include "conn/ports.c"
#include "lib/gate.c"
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

/* With TCP every director can use all ports, but the first ones of two directors are never the same. */
static void test_shares(u8 proto, u16 others)
{
	static u8 owner[U16_MAX + 1], seen[U16_MAX + 1];
	union lvs_port_share share = { .others = (u8)others };
	u32 i;

	memset(owner, 0, sizeof(owner));
	for (; share.rank <= others; share.rank++) {
		struct lvs_port_pool *pool = pool_of(proto, 0);

		memset(seen, 0, sizeof(seen));
		for (i = 0; i < (proto == IPPROTO_TCP && share.rank == others / 2 ? LVS_PORTS : LVS_PORTS / (others + 1U)); i++) {
			u16 port = lvs_port_take(pool, share);

			WANT(port >= LVS_PORT_FIRST && !seen[port]++);
			WANT(i >= LVS_PORTS / (others + 1U) || !owner[port]++);
		}
		WANT(i < LVS_PORTS || !lvs_port_take(pool, share));
		/* A share may have one more port. */
		WANT(proto == IPPROTO_TCP || !lvs_port_take(pool, share) || !lvs_port_take(pool, share));
		lvs_port_pools_sweep(&table, 0, true);
	}
}

static void test_strict_shares(u8 others)
{
	union lvs_port_share share = { .others = others, .is_strict = true };
	struct lvs_port_pool *pool = pool_of(IPPROTO_TCP, 0);
	u16 port;

	for (; share.rank <= others; share.rank++) {
		WANT(!lvs_port_next_spare(pool, share));
		while ((port = lvs_port_take(pool, share))) {
			WANT(lvs_port_owner(port, share) == share.rank);
			lvs_port_set_spare(pool, port, true);
		}
		WANT(lvs_port_is_in_share(pool, lvs_port_next_spare(pool, share), share));
	}
	WANT(pool->n_taken == LVS_PORTS);
	lvs_port_pools_sweep(&table, 0, true);
}

static void test_a_full_pool(void)
{
	struct lvs_port_pool *pool = pool_of(IPPROTO_TCP, 0);
	u16 first = lvs_port_take(pool, alone), second = behind(first), last = 0, port;

	while ((port = lvs_port_take(pool, alone)))
		last = port;
	WANT(!lvs_port_next_spare(pool, alone) && !lvs_port_claim(pool, second, alone));
	lvs_port_set_spare(pool, last, true);
	lvs_port_set_spare(pool, second, true);
	lvs_steps = 0;
	WANT(lvs_port_next_spare(pool, alone) == second && lvs_port_next_spare(pool, alone) == last && lvs_steps <= LVS_PORT_WORDS + 4);
	lvs_port_set_spare(pool, second, false);
	WANT(lvs_port_next_spare(pool, alone) == last);

	/* A port that was passed over costs no search, until the next sweep. */
	lvs_port_release(pool, first, true);
	lvs_steps = 0;
	WANT(!lvs_port_take(pool, alone) && !lvs_steps && lvs_port_next_spare(pool, alone) == first);
	lvs_port_pools_sweep(&table, 10 * LVS_POOL_IDLE, false);
	WANT(lvs_port_take(pool, alone) == first && lvs_port_next_spare(pool, alone) == last);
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
	struct lvs_gate g;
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
	struct lvs_segment s = { .flags = flags, .seq = flags & LVS_TCP_SYN ? U32_MAX : 0, .ack = h->first + h->have };
	enum lvs_proxy_reply what;

	if (!arrives(h))
		return;
	WANT(lvs_gate_reply(&h->g, &s, h->p.len) == LVS_GATE_PASS);
	what = lvs_proxy_reply(&h->p, &h->g, &s, h->is_due);
	WANT(what != LVS_PROXY_FORGOTTEN && (what != LVS_PROXY_ARRIVED || h->have >= h->p.len));
	h->is_due = what == LVS_PROXY_MISSING || (h->is_due && what != LVS_PROXY_ARRIVED);
	if (what == LVS_PROXY_MISSING)
		s.ack = h->g.seq + 1;
	WANT(s.ack - h->g.seq - 1 <= STREAM);
	if (!arrives(h))
		return;
	h->acked = s.ack - h->g.seq - 1;
	h->is_open |= flags & LVS_TCP_SYN;
	if (flags & LVS_TCP_SYN)
		client_sends(h, (struct lvs_segment){ .flags = LVS_TCP_ACK, .seq = h->g.seq + 1 });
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
	enum lvs_proxy_request what = LVS_PROXY_DROP;

	if (arrives(h) && lvs_gate_request(&h->g, &s))
		what = lvs_proxy_request(&h->p, &h->g, &s, h->is_due, h->now);
	if (what == LVS_PROXY_REPLACE || what == LVS_PROXY_PRECEDE)
		server_gets(h, lvs_proxy_segment(&h->p, &h->g, &s), 'h');
	if (what == LVS_PROXY_PASS || what == LVS_PROXY_PRECEDE)
		server_gets(h, s, 'c');
}

/* Client and server repeat only what TCP repeats.  A hostile client also sends segments around the header. */
static void run_history(bool is_hostile)
{
	struct history h = { .g.seq = below(2) ? any() : below(100), .p.len = (u8)(28 + below(77)), .is_due = true, .loss = below(40) };
	u32 size = below(2) ? STREAM : 0, turns = 0, i;

	for (; h.have < h.p.len || h.acked < size; h.now += HZ / 5) {
		WANT(turns++ < 2000);
		if (is_hostile && size && (h.is_open || h.g.stage == LVS_GATE_SYN_SENT))
			client_sends(&h, (struct lvs_segment){ .flags = LVS_TCP_ACK, .seq = h.g.seq - below(200), .len = below(200) });
		if (!h.is_open)
			client_sends(&h, (struct lvs_segment){ .flags = LVS_TCP_SYN, .seq = h.g.seq, .len = below(2) * 50 });
		else if (h.acked < size)
			client_sends(&h, (struct lvs_segment){ .flags = LVS_TCP_ACK, .seq = h.g.seq + 1 + h.acked, .len = min(size - h.acked, 100U) });
		else if (!h.have)
			server_sends(&h, LVS_TCP_SYN | LVS_TCP_ACK);
	}
	for (i = 0; i < h.have; i++)
		WANT(h.got[i] == (i < h.p.len ? 'h' : 'c'));
}

static void test_answers_of_other_connections(void)
{
	struct lvs_gate g = { .seq = any(), .stage = LVS_GATE_SYN_RECEIVED };
	struct lvs_proxy p = { .len = 28 };
	const struct lvs_segment ack = { .flags = LVS_TCP_ACK, .ack = g.seq + 1 + any() / 2 },
				 other = { .flags = LVS_TCP_SYN | LVS_TCP_ACK, .ack = g.seq };

	WANT(lvs_proxy_reply(&p, &g, &ack, true) == LVS_PROXY_UNRELATED);
	g.stage = LVS_GATE_OPEN;
	WANT(lvs_proxy_reply(&p, &g, &other, false) == LVS_PROXY_FORGOTTEN);
	/* After a failover the stream may be anywhere. */
	WANT(lvs_proxy_request(&p, &g, &(struct lvs_segment){ .flags = LVS_TCP_ACK, .seq = g.seq + 3000000000U, .len = 9 }, true, 0) ==
	     LVS_PROXY_PASS);
	WANT(lvs_proxy_reply(&p, &g, &(struct lvs_segment){ .flags = LVS_TCP_ACK, .ack = g.seq + 3000000000U }, true) == LVS_PROXY_ARRIVED);
}

static void test_no_syn_follows_the_handshake(void)
{
	struct lvs_gate g = { .seq = any(), .stage = LVS_GATE_SYN_RECEIVED };
	struct lvs_proxy p = { .len = 28 };
	const struct lvs_segment syn = { .flags = LVS_TCP_SYN, .seq = g.seq }, ack = { .flags = LVS_TCP_ACK, .seq = g.seq + 1, .ack = 1 },
				 other = { .flags = LVS_TCP_SYN, .seq = g.seq + 1 + below(U32_MAX / 2), .len = 9 };

	WANT(lvs_proxy_request(&p, &g, &syn, true, 0) == LVS_PROXY_REPLACE && lvs_proxy_request(&p, &g, &syn, false, 0) == LVS_PROXY_DROP);
	WANT(lvs_gate_request(&g, &ack));
	WANT(lvs_proxy_request(&p, &g, &ack, true, 0) == LVS_PROXY_REPLACE && lvs_proxy_request(&p, &g, &syn, true, 0) == LVS_PROXY_DROP);
	WANT(lvs_proxy_request(&p, &g, &other, below(2), 0) == LVS_PROXY_REPLACE);
	WANT(lvs_proxy_segment(&p, &g, &other).flags == LVS_TCP_ACK && !lvs_proxy_segment(&p, &g, &other).len);
}

/* ---------------------------------------------------------------- the gate -- */

static bool request(struct lvs_gate *g, u8 flags, u32 seq, u32 ack)
{
	return lvs_gate_request(g, &(struct lvs_segment){ .flags = flags, .seq = seq, .ack = ack });
}

static enum lvs_gate_reply reply(struct lvs_gate *g, u8 flags, u32 seq, u32 ack)
{
	return lvs_gate_reply(g, &(struct lvs_segment){ .flags = flags, .seq = seq, .ack = ack }, 0);
}

static u32 far_from(u32 seq)
{
	return seq + (1U << 26) + below(1U << 30);
}

static void test_only_the_handshake_passes(void)
{
	const u8 syn = LVS_TCP_SYN, ack = LVS_TCP_ACK;
	u32 isn = any(), server = any(), resets = 0;
	struct lvs_gate g = lvs_gate_new(&(struct lvs_segment){ .seq = isn });

	for (u8 flags = 0; flags < 32; flags++) {
		enum lvs_gate_reply what = reply(&g, flags, any(), isn + 2 + below(U32_MAX / 2));

		WANT(what == LVS_GATE_DROP || what == LVS_GATE_FOREIGN);
		resets += what == LVS_GATE_FOREIGN;
		WANT(request(&g, flags, isn, any()) == ((flags & ~LVS_TCP_PSH) == syn) && !request(&g, flags, isn + 1, 1));
	}
	WANT(resets == LVS_GATE_RESETS && reply(&g, ack, server, isn + 1) == LVS_GATE_DROP);
	WANT(reply(&g, LVS_TCP_RST | ack, 0, isn + 1) == LVS_GATE_PASS && g.stage == LVS_GATE_SYN_SENT);

	WANT(reply(&g, syn | ack, server, isn + 1) == LVS_GATE_PASS);
	WANT(reply(&g, ack, far_from(server), isn + 1) == LVS_GATE_DROP && reply(&g, ack, server + 1, far_from(isn)) == LVS_GATE_DROP);
	WANT(!request(&g, ack, isn + 1, far_from(server)) && !request(&g, LVS_TCP_FIN, isn + 1, server + 1));
	/* A second cookie does not void the first. */
	WANT(reply(&g, syn | ack, far_from(server), isn + 1) == LVS_GATE_PASS);
	WANT(request(&g, ack, isn + 1, server + 1) && g.stage == LVS_GATE_OPEN);
}

static void test_a_record_needs_the_same_numbers(void)
{
	u32 recorded = any(), seq = far_from(recorded), other = far_from(seq), server = any();
	struct lvs_gate g = lvs_gate_of_record(recorded, below(2) ? LVS_TCP_SYN_RECV : LVS_TCP_FIN_WAIT);
	const u8 ack = LVS_TCP_ACK;

	WANT(!request(&g, ack, seq, server) && reply(&g, ack, server, seq) == LVS_GATE_DROP);
	WANT(reply(&g, ack, server, recorded + below(200000)) == LVS_GATE_PASS && g.stage == LVS_GATE_OPEN);

	g = lvs_gate_of_record(recorded, LVS_TCP_ESTABLISHED);
	WANT(reply(&g, ack, server, seq) == LVS_GATE_TICKLE && request(&g, ack, seq, server));
	WANT(!request(&g, ack, other, server) && reply(&g, ack, server, other) == LVS_GATE_DROP);
	WANT(reply(&g, ack, far_from(server), seq) == LVS_GATE_DROP);
	WANT(reply(&g, ack, server + below(8 << 20), seq - below(8 << 20)) == LVS_GATE_PASS && g.stage == LVS_GATE_OPEN);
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
	r.source.seq = any();
	is_good = ntohs(r.source.port) >= (ntohs(r.cport) < 1024 ? 512 : 1024) && r.source.proxy < 3 &&
		  (r.source.proxy ? !r.has_shift : !r.source.is_due);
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
	test_strict_shares(3);
	test_strict_shares(4);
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
		test_only_the_handshake_passes();
		test_a_record_needs_the_same_numbers();
		test_records();
	}
	return 0;
}
