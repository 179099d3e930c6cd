/* SPDX-License-Identifier: GPL-2.0 */
/* Connections as listings show them. */
#ifndef LVS_CONN_LISTING_H
#define LVS_CONN_LISTING_H

#include "conn/conn_table.h"
#include "table/netns_ipvs.h"

/* For listings, [rcu]: copies the address of one end to *@addr and returns its family. */
u16 lvs_conn_end(const struct lvs_conn *cp, enum lvs_end end, union nf_inet_addr *addr);
/* Engine and key of a template that a persistence engine has made; else NULL. */
const char *lvs_conn_pe_data(const struct lvs_conn *cp);
/* Seconds until it expires if nothing more comes. */
u32 lvs_conn_expires(const struct lvs_conn *cp);
/*
 * Returns the next connection of a listing.  Zero the cursor first.  Must be called under
 * rcu_read_lock() in a context that may sleep: it may drop the lock to reschedule.
 */
struct lvs_conn *lvs_conn_walk(struct lvs_netns *ns, struct lvs_htable_cursor *at);

/* Buckets of the table of connections; 0 while there is no service and none is left. */
u32 lvs_conn_buckets(struct lvs_netns *ns);
/* For listings; may sleep.  The shape is all 0 while the table is unused. */
void lvs_conn_table_stats(struct lvs_netns *ns, struct lvs_htable_stats *shape);

#endif
