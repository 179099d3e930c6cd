// SPDX-License-Identifier: GPL-2.0
/* Connections as listings show them. */
#include "conn/listing.h"
#include "table/objects.h"

u16 lvs_conn_end(const struct lvs_conn *cp, enum lvs_end end, union nf_inet_addr *addr)
{
	lvs_assert_rcu();

	memset(addr, 0, sizeof(*addr));
	if (end == LVS_REAL && cp->daf != cp->af) {
		*addr = cp->dest->server.addr;
		return cp->daf;
	}
	memcpy(addr, lvs_conn_addr(cp, end),
	       cp->af == AF_INET ? sizeof(__be32) : sizeof(struct in6_addr));
	return cp->af;
}

const char *lvs_conn_pe_data(const struct lvs_conn *cp)
{
	enum { CALL = LVS_CONN_EXTRA | IP_VS_CONN_F_TEMPLATE };

	return (READ_ONCE(cp->flags) & CALL) == CALL ? lvs_extra(cp)->data : NULL;
}

u32 lvs_conn_expires(const struct lvs_conn *cp)
{
	s32 left = (s32)(READ_ONCE(cp->timeout) - ((u32)jiffies - READ_ONCE(cp->lastuse)));

	return left > 0 ? (u32)left / HZ : 0;
}

struct lvs_conn *lvs_conn_walk(struct lvs_netns *ns, struct lvs_htable_cursor *at)
{
	struct lvs_conn *cp;

	lvs_assert_rcu();

	do {
		if (need_resched()) {
			rcu_read_unlock();
			cond_resched();
			rcu_read_lock();
		}
		cp = lvs_conn_table_walk(&ns->conns, at);
	} while (!cp && at->more);
	return cp;
}

static bool lvs_conn_table_used(const struct lvs_netns *ns)
{
	return !xa_empty(&ns->service_ids) || atomic_read(&ns->conns.tab.count);
}

u32 lvs_conn_buckets(struct lvs_netns *ns)
{
	u32 buckets;

	rcu_read_lock();
	buckets = lvs_conn_table_used(ns) ? lvs_htable_buckets(&ns->conns.tab) : 0;
	rcu_read_unlock();
	return buckets;
}

void lvs_conn_table_stats(struct lvs_netns *ns, struct lvs_htable_stats *shape)
{
	if (lvs_conn_table_used(ns))
		lvs_htable_stats(&ns->conns.tab, shape);
	else
		memset(shape, 0, sizeof(*shape));
}
