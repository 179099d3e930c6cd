/* SPDX-License-Identifier: GPL-2.0 */
/* The memory of connections. */
#ifndef LVS_CONN_SLAB_H
#define LVS_CONN_SLAB_H

#include "conn/conn_table.h"
#include "table/netns_ipvs.h"

enum lvs_cache_kind { LVS_CACHE_PLAIN, LVS_CACHE_LATE, LVS_CACHE_FULLNAT, LVS_CACHE_KINDS };
enum { LVS_CACHES = 2 * LVS_CACHE_KINDS };
extern struct kmem_cache *lvs_conn_caches[LVS_CACHES];

static __always_inline struct kmem_cache *lvs_conn_cache(u8 af, enum lvs_cache_kind kind)
{
	return lvs_conn_caches[(af != AF_INET) + 2 * kind];
}

int lvs_conn_caches_init(void);
void lvs_conn_caches_exit(void);
void lvs_conn_free(struct lvs_conn *cp);
/* [packet] Calls lvs_conn_free() after an RCU grace period. */
void lvs_conn_free_rcu(struct lvs_conn *cp);
void lvs_conn_rcu_batches_exit(void);	/* when no namespace is left */

#endif
