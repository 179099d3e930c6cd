/* SPDX-License-Identifier: GPL-2.0 */
/* Makes connections from received records. */
#ifndef LVS_SYNC_RECEIVE_H
#define LVS_SYNC_RECEIVE_H

#include "sync/record.h"
#include "table/objects.h"

/* The records of one datagram. */
struct lvs_sync_rx {
	struct lvs_netns *ns;
	bool is_authentic;		/* it came from a peer with the key */
	u32 now;			/* jiffies */
	u32 received, unknown;		/* as in struct lvs_sync_counters */
	u32 there, here;		/* as in struct lvs_peer_state */
	struct lvs_dest *dests[32];	/* cache of servers; valid within one rcu_read_lock() */
};

void lvs_sync_receive_work(struct work_struct *work);
/* @p was made @age milliseconds before h->now. */
void lvs_sync_receive_batch(struct lvs_sync_rx *h, const struct lvs_sync_batch *p, u32 age);

#endif
