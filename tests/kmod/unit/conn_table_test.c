// SPDX-License-Identifier: GPL-2.0
/* Connections: who finds them, what ends them in time, and what one client can cost. */
#include "kernel_shim.h"

#include <stdio.h>

#include "conn/conn_table.c"
#include "lib/timer_wheel.c"
#include "conn/syn_filter.h"
#include "lib/rewrite.c"
#include "lib/state.c"
#include "lib/htable.c"

int lvs_fail_alloc;
unsigned long lvs_steps;
void (*lvs_test_grace)(void);

#define CHECK(c)                                                                         \
	do {                                                                             \
		if (!(c)) {                                                              \
			fprintf(stderr, "%s:%d: %s\n", __FILE__, __LINE__, #c);          \
			exit(1);                                                         \
		}                                                                        \
	} while (0)

static struct lvs_conn_table conns;

static void begin(void)
{
	conns.key = (struct lvs_hash_key){ (u64)random() << 32 | random(), random() };
	CHECK(!lvs_htable_init(&conns.tab, 8, 27));
}

static void fit(void)
{
	while (lvs_htable_wants_resize(&conns.tab))
		CHECK(!lvs_htable_resize(&conns.tab));
}

/* Behind NAT, as the module makes one. */
static struct lvs_conn *make(u32 caddr, u16 cport, u32 vaddr, u16 vport, u32 daddr, u16 dport)
{
	struct lvs_conn *cp = calloc(1, sizeof(*cp));

	cp->af = cp->daf = AF_INET;
	cp->proto = IPPROTO_TCP;
	cp->caddr = htonl(caddr);
	cp->vaddr = htonl(vaddr);
	cp->daddr = htonl(daddr);
	cp->cport = htons(cport);
	cp->vport = htons(vport);
	cp->dport = htons(dport);
	cp->flags = LVS_CONN_NO_REPLY_ENTRY;
	return cp;
}

static struct lvs_conn *request(const struct lvs_conn *cp, u32 *hash)
{
	return lvs_conn_table_in(&conns, cp->af, cp->proto, &cp->caddr, cp->cport, &cp->vaddr,
				 cp->vport, hash);
}

static struct lvs_conn *answer(const struct lvs_conn *cp)
{
	return lvs_conn_table_out(&conns, cp->af, cp->proto, &cp->daddr, cp->dport, &cp->caddr,
				  cp->cport);
}

static void publish(struct lvs_conn *cp)
{
	u32 hash;

	CHECK(!request(cp, &hash));
	CHECK(!lvs_conn_table_add(&conns, cp, hash));
	lvs_conn_table_add_reply(&conns, cp, true);
}

static void end(struct lvs_conn *cp)
{
	cp->flags |= LVS_CONN_DEAD;
	lvs_conn_table_remove(&conns, cp);
}

/* ---------------------------------------------------------------- finding -- */

static void test_both_ways(void)
{
	struct lvs_conn *nat = make(1, 1000, 9, 80, 5, 8080), *direct = make(1, 1000, 9, 81, 5, 81);
	u32 hash;

	begin();
	direct->flags = IP_VS_CONN_F_DROUTE;
	publish(nat);
	publish(direct);
	CHECK(request(nat, &hash) == nat && answer(nat) == nat && !(nat->flags & LVS_CONN_NO_REPLY_ENTRY));
	CHECK(request(direct, &hash) == direct);
	/* Without NAT a server answers with the virtual address, and with no other. */
	CHECK(!answer(direct));
	direct->daddr = direct->vaddr;
	CHECK(answer(direct) == direct);
	/* Behind NAT it never does. */
	CHECK(!lvs_conn_table_out(&conns, AF_INET, IPPROTO_TCP, &nat->vaddr, nat->vport, &nat->caddr,
				  nat->cport));
	end(nat);
	CHECK(!request(nat, &hash) && !answer(nat));
	end(direct);
	CHECK(!atomic_read(&conns.tab.count));
	lvs_htable_free(&conns.tab);
	free(nat);
	free(direct);
}

/* A packet from a port that no connection is answered from needs no lookup. */
static void test_answer_ports(void)
{
	struct lvs_conn *nat = make(1, 1000, 9, 80, 5, 8080), *direct = make(1, 1000, 9, 81, 5, 82);
	u32 port;

	begin();
	memset(conns.reply_ports, 0, sizeof(conns.reply_ports));
	direct->flags = IP_VS_CONN_F_DROUTE;
	publish(nat);
	publish(direct);
	for (port = 0; port <= U16_MAX; port++)
		CHECK(lvs_conn_table_may_be_reply(&conns, htons(port)) ==
		      (port % LVS_REPLY_PORTS == 8080 % LVS_REPLY_PORTS || port % LVS_REPLY_PORTS == 81));
	end(nat);
	end(direct);
	lvs_htable_free(&conns.tab);
	free(nat);
	free(direct);
}

/* One client and one server through several virtual ends: the newest is answered, and
 * another has the answers when it asks after the end of that one. */
static void test_same_answers(void)
{
	struct lvs_conn *cp[3];
	u32 i;

	begin();
	for (i = 0; i < 3; i++) {
		cp[i] = make(1, 1000, 9 + i, 80, 5, 80);
		publish(cp[i]);
		CHECK(answer(cp[0]) == cp[i]);
	}
	CHECK(atomic_read(&conns.tab.count) == 4);
	lvs_conn_table_add_reply(&conns, cp[0], false);
	CHECK(answer(cp[0]) == cp[2]);
	end(cp[2]);
	CHECK(!answer(cp[0]));
	lvs_conn_table_add_reply(&conns, cp[0], false);
	CHECK(answer(cp[0]) == cp[0] && cp[1]->flags & LVS_CONN_NO_REPLY_ENTRY);
	end(cp[1]);
	end(cp[0]);
	CHECK(!atomic_read(&conns.tab.count));
	lvs_htable_free(&conns.tab);
	for (i = 0; i < 3; i++)
		free(cp[i]);
}

/* ------------------------------------------------------- what it costs us -- */

enum { MANY = 65535 };

struct cost { unsigned long add, find, resize, list, remove; };

/* Filled, resized, asked, listed and emptied: steps for each. */
static struct cost cost_of(struct lvs_conn *(*nth)(u32))
{
	static struct lvs_conn *all[MANY];
	struct lvs_htable_cursor at = {};
	struct lvs_conn *cp;
	struct cost c = {};
	u32 i, hash, seen = 0;

	begin();
	for (i = 0; i < MANY; i++) {
		all[i] = nth(i);
		lvs_steps = 0;
		publish(all[i]);
		c.add += lvs_steps;
		lvs_steps = 0;
		fit();
		c.resize += lvs_steps;
	}
	lvs_steps = 0;
	for (i = 0; i < MANY; i++)
		CHECK(request(all[i], &hash) == all[i] && answer(all[i]));
	c.find = lvs_steps;
	lvs_steps = 0;
	while ((cp = lvs_conn_table_walk(&conns, &at)) || at.more)
		seen += cp != NULL;
	CHECK(seen == MANY);
	c.list = lvs_steps;
	for (i = 0; i < MANY; i++) {
		lvs_steps = 0;
		end(all[i]);
		c.remove += lvs_steps;
		lvs_steps = 0;
		fit();
		c.resize += lvs_steps;
		free(all[i]);
	}
	lvs_htable_free(&conns.tab);
	return c;
}

static struct lvs_conn *many_clients(u32 i)
{
	return make(0x0a000000 + i, 1000 + i % 5000, 9, 80, 5, 80);
}

static struct lvs_conn *one_client_many_ports(u32 i)
{
	return make(1, 1000, 9, (u16)(i + 1), 5, (u16)(i + 1));
}

/* All of them would have the same answers. */
static struct lvs_conn *one_client_one_server(u32 i)
{
	return make(1, 1000, 9, (u16)(i + 1), 5, 80);
}

static struct lvs_conn *one_client_many_services(u32 i)
{
	return make(1, 1000, 0xc0000000 + i, 80, 5 + i % 7, 80);
}

static void at_most(double most, const char *name, const char *what, unsigned long one,
		    unsigned long other)
{
	printf("%-26s %-7s %.2f steps each, %.2f for different clients\n", name, what,
	       (double)one / MANY, (double)other / MANY);
	CHECK((double)one <= most * (double)other);
}

static void test_one_client(void)
{
	static const struct { const char *name; struct lvs_conn *(*nth)(u32); } attacks[] = {
		{ "one client, many ports", one_client_many_ports },
		{ "one client, one server", one_client_one_server },
		{ "one client, many services", one_client_many_services },
	};
	struct cost usual = cost_of(many_clients), c;
	u32 i;

	for (i = 0; i < ARRAY_SIZE(attacks); i++) {
		c = cost_of(attacks[i].nth);
		/* Taking the answers from the one before is work, the same for every new one. */
		at_most(3, attacks[i].name, "add", c.add, usual.add);
		at_most(1.5, attacks[i].name, "find", c.find, usual.find);
		at_most(1.5, attacks[i].name, "resize", c.resize, usual.resize);
		at_most(1.5, attacks[i].name, "list", c.list, usual.list);
		at_most(1.5, attacks[i].name, "remove", c.remove, usual.remove);
	}
}

/* While all servers fail, each connection of a client replaces its template. */
static void test_replaced_templates(void)
{
	enum { N = 4000 };
	static struct lvs_conn *all[N];
	struct lvs_htable_cursor at = {};
	struct lvs_conn *cp;
	u32 i, seen = 0;

	begin();
	lvs_steps = 0;
	for (i = 0; i < N; i++) {
		all[i] = make(1, 0, 9, 80, 5, 80);
		all[i]->flags = IP_VS_CONN_F_TEMPLATE;
		CHECK(!lvs_conn_table_add(&conns, all[i], 77));
		lvs_conn_table_invalidate(&conns, all[i]);
		lvs_conn_table_invalidate(&conns, all[i]);
		CHECK(!answer(all[i]));
		fit();
	}
	while ((cp = lvs_conn_table_walk(&conns, &at)) || at.more)
		seen += cp != NULL;
	CHECK(seen == N);
	for (i = 0; i < N; i++) {
		end(all[i]);
		free(all[i]);
	}
	CHECK(!atomic_read(&conns.tab.count) && lvs_steps < 40 * N);
	lvs_htable_free(&conns.tab);
}

/* ------------------------------------------------------------------- time -- */

/* Against a plain array: what is due comes up, once, and not before its time. */
static void test_due(void)
{
	enum { NODES = 300, ROUNDS = 400000, NEVER = 0 };
	static struct lvs_wheel_node nodes[NODES];
	static u32 ends[NODES];
	static struct lvs_wheel d;
	struct lvs_wheel_node *n;
	u32 i, k, now = U32_MAX - 3000, filed;

	lvs_wheel_init(&d, now);
	for (i = 0; i < ROUNDS; i++) {
		k = (u32)random() % NODES;
		switch (random() % 5) {
		case 0:
			ends[k] = now + 1 + (u32)random() % 900 ?: 1;
			lvs_wheel_add(&d, &nodes[k], now, ends[k], (u32)random() % LVS_WHEEL_KINDS);
			break;
		case 1:
			lvs_wheel_remove(&d, &nodes[k]);
			ends[k] = NEVER;
			break;
		case 2:
			n = lvs_wheel_take_kind(&d, (u32)random() % LVS_WHEEL_KINDS);
			if (n) {
				for (k = 0; k < NODES; k++)
					CHECK(ends[k] == NEVER || nodes[k].kind != n->kind ||
					      (int16_t)(n->at - nodes[k].at) <= 0);
				ends[n - nodes] = NEVER;
			}
			break;
		default:
			now += random() % 200 ? 0 : random() % 300;
			while ((n = lvs_wheel_take(&d, now))) {
				k = (u32)(n - nodes);
				CHECK(ends[k] != NEVER);
				if ((s32)(ends[k] - now) <= 0)
					ends[k] = NEVER;
				else	/* longer than the wheel reaches */
					lvs_wheel_add(&d, n, now, ends[k], n->kind);
			}
			for (k = filed = 0; k < NODES; k++) {
				CHECK(ends[k] == NEVER || (s32)(ends[k] - now) > 0);
				filed += ends[k] != NEVER;
			}
			CHECK(filed == d.count);
		}
	}
}

/* However long nobody looked, and however many there are: a step for each, and for each slot. */
static void test_due_cost(void)
{
	struct lvs_wheel_node *nodes = calloc(MANY, sizeof(*nodes));
	static struct lvs_wheel d;
	u32 i, n = 0;

	lvs_wheel_init(&d, 0);
	for (i = 0; i < MANY; i++)
		lvs_wheel_add(&d, &nodes[i], 1000000, 1000120, LVS_WHEEL_HALF_OPEN);
	lvs_steps = 0;
	for (i = 0; i < MANY / 2; i++)
		CHECK(lvs_wheel_take_kind(&d, LVS_WHEEL_HALF_OPEN) == &nodes[i]);
	while (lvs_wheel_take(&d, 2000000))
		n++;
	CHECK(n == MANY - MANY / 2 && lvs_steps < 3 * MANY + 4 * LVS_WHEEL_SLOTS);
	free(nodes);
}

static void test_kinds(void)
{
	struct lvs_conn *cp = make(1, 1000, 9, 80, 5, 80);

	cp->state = LVS_TCP_SYN_RECV;
	CHECK(lvs_conn_kind(cp) == LVS_WHEEL_HALF_OPEN);
	cp->state = LVS_TCP_ESTABLISHED;
	CHECK(lvs_conn_kind(cp) == LVS_WHEEL_IN_USE);
	cp->state = LVS_TCP_FIN_WAIT;
	CHECK(lvs_conn_kind(cp) == LVS_WHEEL_IN_USE);
	cp->flags |= IP_VS_CONN_F_NOOUTPUT;
	CHECK(lvs_conn_kind(cp) == LVS_WHEEL_CLOSED);
	cp->proto = IPPROTO_UDP;
	cp->state = LVS_UDP_NORMAL;
	CHECK(lvs_conn_kind(cp) == LVS_WHEEL_CLOSED);
	cp->packets = 1;
	CHECK(lvs_conn_kind(cp) == LVS_WHEEL_IN_USE);
	cp->lastuse = 1000;
	CHECK(!lvs_conn_is_idle(cp, 1000 + 16 * HZ - 1) && lvs_conn_is_idle(cp, 1000 + 16 * HZ));
	cp->packets = 8;
	CHECK(!lvs_conn_is_idle(cp, 1000 + 1000 * HZ));
	cp->proto = IPPROTO_SCTP;
	cp->state = LVS_SCTP_INIT1;
	CHECK(lvs_conn_kind(cp) == LVS_WHEEL_HALF_OPEN);
	cp->flags = IP_VS_CONN_F_TEMPLATE;
	cp->state = LVS_TEMPLATE_NONE;
	CHECK(lvs_conn_kind(cp) == LVS_WHEEL_CLOSED);
	cp->state = LVS_TEMPLATE_ASSURED;
	cp->flags |= LVS_CONN_UNCONFIRMED;
	CHECK(lvs_conn_kind(cp) == LVS_WHEEL_UNCONFIRMED);
	atomic_inc(&cp->n_control);
	CHECK(lvs_conn_kind(cp) == LVS_WHEEL_IN_USE);
	free(cp);
}

/* ------------------------------------------------------------------- floods -- */

/* Forged openings for twelve seconds, and 1,000 honest ones that come again after one second, three and seven. */
static void guard_at(u32 bits, u32 per_second, u32 least)
{
	enum { HONEST = 1000, TICKS = 24, BEGIN = 112, FIRST = 120 };	/* a tick is half a second */
	struct lvs_syn_filter *g = calloc(1, sizeof(*g) + (sizeof(g->slots[0]) << bits));
	u32 tick, i, forged = 0, at_once = 0, in = 0;
	static u32 hash[HONEST];
	static bool is_in[HONEST];

	g->bits = bits;
	memset(is_in, 0, sizeof(is_in));
	for (i = 0; i < HONEST; i++)
		hash[i] = (u32)random();
	for (tick = BEGIN; tick < BEGIN + TICKS; tick++) {
		for (i = 0; i < per_second / 2; i++)
			forged += lvs_syn_filter_has_seen(g, (u32)random(), tick);
		for (i = 0; i < HONEST; i++) {
			/* The same packet once more, at once, proves nothing. */
			if (tick == FIRST)
				at_once += lvs_syn_filter_has_seen(g, hash[i], tick) ||
					   lvs_syn_filter_has_seen(g, hash[i], tick);
			if (!is_in[i] && (tick == FIRST + 2 || tick == FIRST + 6 || tick == FIRST + 14))
				in += is_in[i] = lvs_syn_filter_has_seen(g, hash[i], tick);
		}
	}
	printf("guard of 2^%u, %u forged a second: %u of 1000 honest ones pass, and %.2f %% of the forged\n",
	       bits, per_second, in, 100.0 * forged / (TICKS / 2.0 * per_second));
	CHECK(at_once <= 5 && in >= least && forged < per_second / 2 * TICKS / 100);
	free(g);
}

static void test_guard(void)
{
	guard_at(LVS_SYN_FILTER_BITS_MIN, 200000, 980);
	guard_at(LVS_SYN_FILTER_BITS_MIN, 500000, 900);
	guard_at(LVS_SYN_FILTER_BITS_MAX, 3000000, 900);
}

int main(void)
{
	test_both_ways();
	test_answer_ports();
	test_same_answers();
	test_kinds();
	test_due();
	test_due_cost();
	test_guard();
	test_one_client();
	test_replaced_templates();
	puts("conns: ok");
	return 0;
}
