/* SPDX-License-Identifier: GPL-2.0 */
/* The limit conn_max, and the eviction of connections. */
#ifndef LVS_CONN_LIMIT_H
#define LVS_CONN_LIMIT_H

#include "table/netns_ipvs.h"

/* [packet] Reserves room for one connection with these @flags.  False: it is refused. */
bool lvs_room_get(struct lvs_netns *ns, u32 flags);
static inline void lvs_room_put(struct lvs_netns *ns)
{
	atomic_dec(&ns->n_conns);
}

/* The number of connections that can be evicted: closed and half-open ones. */
u32 lvs_age_spare(const struct lvs_netns *ns);
/* [packet] Evicts @n such connections.  False: there are no more. */
bool lvs_age_shed(struct lvs_netns *ns, u32 n);

#endif
