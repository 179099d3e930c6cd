/* SPDX-License-Identifier: GPL-2.0 */
/* Chooses another server for a connection that the best one has failed. */
#ifndef LVS_SCHED_FALLBACK_H
#define LVS_SCHED_FALLBACK_H

#include "sched/sched.h"

/* Servers that have failed a connection, by their id. */
enum { LVS_TRIED_MAX = 4 };
struct lvs_tried {
	u32 n;
	u32 id[LVS_TRIED_MAX];
};
bool lvs_was_tried(const struct lvs_tried *tried, const struct lvs_server *s);
/*
 * The best server that has not failed the connection; NULL: none.  It is SILENT only if all others are.
 * Called as pick is.
 */
struct lvs_server *lvs_sched_fallback(struct lvs_pool *pool, const struct lvs_pick *p,
				      const struct lvs_tried *tried);
/* Does the scheduler tie an address to a server by a hash? */
bool lvs_sched_hashes(const struct lvs_pool *pool);
/* Would lvs_sched_fallback() find a server?  A SILENT one counts only with @or_silent. */
bool lvs_sched_has_fallback(const struct lvs_pool *pool, const struct lvs_tried *tried, bool or_silent);

#endif
