// SPDX-License-Identifier: GPL-2.0
/* The load factor of a table, and statistics of its chains. */
#include "lvs_tab.h"

enum { LVS_SHAPE_STEP = 1024 };		/* buckets between two calls of cond_resched() */

void lvs_tab_set_lfactor(struct lvs_tab *tab, int lfactor)
{
	WRITE_ONCE(tab->lfactor, (s8)lfactor);
}

static u32 lvs_chain_length(const unsigned long *slot)
{
	const struct lvs_node *n;
	u32 length = 0;

	for (n = lvs_head(slot); n && length < LVS_TAB_LENGTHS - 1; n = rcu_dereference(n->next))
		length++;
	return length;
}

void lvs_tab_shape(const struct lvs_tab *tab, struct lvs_tab_shape *shape)
{
	const struct lvs_buckets *b;
	u32 nth = 0, i = 0, end;
	bool more;

	do {
		rcu_read_lock();
		b = rcu_dereference(tab->cur);
		if (b->nth != nth) {
			/* First pass, or the array was replaced: start over. */
			memset(shape, 0, sizeof(*shape));
			nth = b->nth;
			i = 0;
		}
		end = min(i + LVS_SHAPE_STEP, b->mask + 1);
		for (; i < end; i++)
			shape->chains[lvs_chain_length(&b->head[i])]++;
		more = i <= b->mask;
		shape->buckets = b->mask + 1;
		rcu_read_unlock();
		cond_resched();
	} while (more);
	shape->entries = (u32)max(atomic_read(&tab->count), 0);
	shape->lfactor = READ_ONCE(tab->lfactor);
}
