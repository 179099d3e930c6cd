/* SPDX-License-Identifier: GPL-2.0 */
/* The limit conn_max, and the eviction of connections. */
#ifndef LVS_CONN_LIMIT_H
#define LVS_CONN_LIMIT_H

#include "table/netns_ipvs.h"

/* [packet] Reserves room for one connection with these @flags.  False: it is refused. */
bool lvs_conn_reserve(struct lvs_netns *ns, u32 flags);
static inline void lvs_conn_unreserve(struct lvs_netns *ns)
{
	atomic_dec(&ns->n_conns);
}

/* The number of connections that can be evicted: closed and half-open ones. */
u32 lvs_evictable_count(const struct lvs_netns *ns);
/* [packet] Evicts @n such connections.  False: there are no more. */
bool lvs_evict_some(struct lvs_netns *ns, u32 n);

#endif
