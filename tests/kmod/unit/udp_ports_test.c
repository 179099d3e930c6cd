// SPDX-License-Identifier: GPL-2.0
/* The UDP ports of full NAT in virtual time: who gives way, for how long a port rests, and the quota. */
#include "kernel_shim.h"

#include <stdio.h>

#include "conn/conn_table.c"
#include "conn/ports.c"
#include "conn/udp_ports.c"
#include "lib/htable.c"
#include "lib/state.c"

int lvs_fail_alloc;
unsigned long lvs_steps;
void (*lvs_test_grace)(void);

#define WANT(x)							\
	do {							\
		if (!(x)) {					\
			printf("line %d: %s\n", __LINE__, #x);	\
			exit(1);				\
		}						\
	} while (0)

static struct lvs_conn_table table;
static struct lvs_port_pool *pool;
static struct lvs_fullnat flows[U16_MAX + 1];	/* by port */
static u32 now = U32_MAX - 10 * HZ;

static void begin(u16 peers)
{
	table.share = (union lvs_port_share){ .rank = peers, .others = (u8)peers };
	WANT(!lvs_htable_init(&table.pools, 3, 20) && !lvs_htable_init(&table.tab, 16, 16));
	pool = lvs_port_pool_get(&table, &(struct lvs_port_key){ .af = AF_INET, .proto = IPPROTO_UDP }, now);
}

static void end(void)
{
	lvs_port_pools_sweep(&table, now, true);
	lvs_htable_free(&table.pools);
	lvs_htable_free(&table.tab);
}

/* The steps of packet/source.c for a first datagram from @addr.  NULL: it is refused. */
static struct lvs_conn *ask(u32 addr)
{
	struct lvs_conn new = { .af = AF_INET, .proto = IPPROTO_UDP, .caddr = addr, .vport = htons(53), .lastuse = now, .timeout = 300 * HZ,
				.flags = IP_VS_CONN_F_HASHED | LVS_CONN_FULLNAT | LVS_CONN_QUERY }, *cp;
	u32 client = lvs_udp_client(&table, &new);
	u16 port = lvs_port_is_over_quota(pool, client, table.share) ? 0 : lvs_port_take(pool, table.share);

	if (!port) {
		cp = lvs_udp_find_spare(&table, pool, client, now);
		if (!cp)
			return NULL;
		WANT(now - cp->lastuse >= 3 * HZ && !lvs_udp_rest(cp, now) && lvs_htable_remove(&table.tab, &cp->answer));
		lvs_port_charge(pool, lvs_udp_client(&table, cp), -1);
		port = ntohs(cp->sport);
	}
	new.sport = htons(port);
	flows[port] = (struct lvs_fullnat){ .pool = pool, .shifted.c.c = new };
	cp = &flows[port].shifted.c.c;
	WANT(lvs_port_is_in_share(pool, port, table.share) && lvs_conn_table_add_source(&table, cp));
	lvs_port_charge(pool, client, 1);
	lvs_udp_count(cp, LVS_DIR_IN, now);
	return cp;
}

/* One director of a pair has half of the ports. */
static void test_5000_queries_a_second(u32 clients, u32 seconds)
{
	u32 in_turn = 0, last = 0;

	begin(1);
	for (u32 i = 1; i <= 5000 * seconds; i++) {
		struct lvs_conn *cp = ask(lvs_random_below(clients));

		WANT(cp);
		lvs_udp_count(cp, LVS_DIR_OUT, now);
		in_turn += ntohs(cp->sport) == last + 1;
		last = ntohs(cp->sport);
		now += i % (5000 / HZ) == 0;
	}
	WANT(in_turn < 5 * seconds + 200);
	end();
}

static void test_heavy_clients_leave_ports_to_the_others(u32 heavy)
{
	u32 got = 0, refused = 0;

	begin(0);
	for (u32 i = 0; i < LVS_PORTS; i++)
		got += !!ask(i % heavy);
	WANT(got >= LVS_PORTS * 3 / 4);
	for (u32 i = 0; i < 10000; i++) {
		struct lvs_conn *cp = ask(1000 + i / 2);

		refused += !cp;
		if (cp)
			lvs_udp_count(cp, LVS_DIR_OUT, now);
	}
	/* The sketch takes (heavy / 1024)^2 of the other clients for heavy ones. */
	WANT(refused < heavy);
	/* Neither those answered queries nor its own waiting ones give way to a heavy client. */
	now += 33 * HZ - 1;
	WANT(!ask(0));
	now++;
	WANT(ask(0));
	end();
}

static void test_the_rest(void)
{
	struct lvs_conn *cp;

	begin(0);
	cp = ask(1);
	lvs_udp_count(cp, LVS_DIR_IN, now);
	lvs_udp_count(cp, LVS_DIR_OUT, now);
	WANT(lvs_udp_rest(cp, now + 10 * HZ) == 23 * HZ);	/* the second answer is missing */
	now += 10 * HZ;
	lvs_udp_count(cp, LVS_DIR_OUT, now);
	WANT(lvs_udp_rest(cp, now + HZ) == 3 * HZ && !lvs_udp_rest(cp, now + 3 * HZ) && lvs_udp_rest(cp, now + 300 * HZ) == 3 * HZ);
	cp->vport = htons(5060);
	WANT(lvs_udp_rest(cp, now + 4 * HZ) == 29 * HZ);	/* that may have been "100 Trying" */
	lvs_udp_count(cp, LVS_DIR_OUT, now);
	WANT(!lvs_udp_is_query(cp) && lvs_udp_rest(cp, now + 100 * HZ) == 3 * HZ);
	cp->synced_at = 1;
	WANT(lvs_udp_rest(cp, now + 300 * HZ) > 41 * HZ);
	end();
}

int main(void)
{
	test_5000_queries_a_second(1, 600);
	test_5000_queries_a_second(3, 30);
	test_5000_queries_a_second(100000, 30);
	test_heavy_clients_leave_ports_to_the_others(1);
	test_heavy_clients_leave_ports_to_the_others(20);
	test_the_rest();
	return 0;
}
