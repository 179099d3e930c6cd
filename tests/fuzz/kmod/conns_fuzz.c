// SPDX-License-Identifier: GPL-2.0-or-later
/*
 * One client: everything in the table comes from one address and one port, which is the
 * most that a stranger can do to it.  Each pair of octets is a step: connections begin, end,
 * ask and are answered, the table is resized and listed.  Whatever the order, each finds
 * what is its own, in as few steps as if the clients were different.
 */
#include "kernel_shim.h"

#include "conn/conn_table.c"
#include "lib/timer_wheel.c"
#include "lib/rewrite.c"
#include "lib/state.c"
#include "lib/htable.c"

int lvs_fail_alloc;
unsigned long lvs_steps;
void (*lvs_test_grace)(void);

enum { CONNS = 32, MOST_STEPS = 24 };

static struct lvs_conn_table table;
static struct lvs_conn conns[CONNS];
static bool there[CONNS];

static void want(bool ok)
{
	if (!ok)
		abort();
}

/* Eight virtual ports of four addresses; few servers, so that answers are the same. */
static void begin(unsigned int i, u8 ends)
{
	struct lvs_conn *cp = &conns[i];
	u32 hash;

	memset(cp, 0, sizeof(*cp));
	cp->af = cp->daf = AF_INET;
	cp->proto = IPPROTO_UDP;
	cp->caddr = htonl(1);
	cp->cport = htons(1000);
	cp->vaddr = htonl(100 + i / 8);
	cp->vport = htons((u16)(80 + i % 8));
	cp->daddr = ends & 128 ? cp->vaddr : htonl(200 + (ends & 3));
	cp->dport = ends & 128 ? cp->vport : htons((u16)(80 + (ends >> 2 & 1)));
	cp->flags = ends & 128 ? IP_VS_CONN_F_DROUTE : LVS_CONN_NO_REPLY_ENTRY;
	hash = lvs_conn_table_hash(&table, AF_INET, cp->proto, &cp->caddr, cp->cport, &cp->vaddr, cp->vport);
	want(!lvs_conn_table_add(&table, cp, hash));
	if (cp->flags & LVS_CONN_NO_REPLY_ENTRY)
		lvs_conn_table_add_reply(&table, cp, true);
	there[i] = true;
}

static void end(unsigned int i)
{
	conns[i].flags |= LVS_CONN_DEAD;
	lvs_conn_table_remove(&table, &conns[i]);
	there[i] = false;
}

static bool same_answer(const struct lvs_conn *a, const struct lvs_conn *b)
{
	return a->daddr == b->daddr && a->dport == b->dport &&
	       lvs_conn_fwd(a) == IP_VS_CONN_F_MASQ && lvs_conn_fwd(b) == IP_VS_CONN_F_MASQ;
}

/* Requests find it, and answers the one that has them: no more than one does. */
static void look(unsigned int i)
{
	struct lvs_conn *cp = &conns[i], *found, *heard = NULL;
	unsigned int k;
	u32 hash;

	found = lvs_conn_table_in(&table, AF_INET, cp->proto, &cp->caddr, cp->cport, &cp->vaddr,
				  cp->vport, &hash);
	want(found == (there[i] ? cp : NULL));
	if (!there[i])
		return;
	for (k = 0; k < CONNS; k++)
		if (there[k] && same_answer(cp, &conns[k]) && !(conns[k].flags & LVS_CONN_NO_REPLY_ENTRY)) {
			want(!heard);
			heard = &conns[k];
		}
	found = lvs_conn_table_out(&table, AF_INET, cp->proto, &cp->daddr, cp->dport, &cp->caddr,
				   cp->cport);
	want(found == (lvs_conn_fwd(cp) == IP_VS_CONN_F_MASQ ? heard : cp));
}

static void list(void)
{
	struct lvs_htable_cursor at = {};
	unsigned int seen = 0, i;
	struct lvs_conn *cp;

	while ((cp = lvs_conn_table_walk(&table, &at)) || at.more)
		seen += cp != NULL;
	for (i = 0; i < CONNS; i++)
		seen -= there[i];
	want(!seen);
}

static void step(u8 what, u8 ends)
{
	unsigned int i = what % CONNS;

	lvs_steps = 0;
	switch (what / CONNS) {
	case 0:
	case 1:
	case 2:
		if (there[i])
			end(i);
		else
			begin(i, ends);
		break;
	case 3:
		if (there[i] && conns[i].flags & LVS_CONN_NO_REPLY_ENTRY)
			lvs_conn_table_add_reply(&table, &conns[i], ends & 1);
		break;
	case 4:
		lvs_htable_reserve(&table.tab, ends * 16u);
		lvs_htable_resize(&table.tab);
		return;
	case 5:
		list();
		return;
	default:
		look(i);
	}
	want(lvs_steps <= MOST_STEPS);
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
	unsigned int i;

	table.key = (struct lvs_hash_key){ 0x0123456789abcdef, 0xfedcba9876543210 };
	want(!lvs_htable_init(&table.tab, 6, 12));
	for (; size >= 2; size -= 2, data += 2)
		step(data[0], data[1]);
	for (i = 0; i < CONNS; i++) {
		look(i);
		if (there[i])
			end(i);
	}
	want(!atomic_read(&table.tab.count));
	lvs_htable_free(&table.tab);
	return 0;
}
