/* SPDX-License-Identifier: GPL-2.0 */
/* Makes connections from received records. */
#ifndef LVS_SYNC_RECEIVE_H
#define LVS_SYNC_RECEIVE_H

#include "sync/record.h"
#include "table/objects.h"

/* The records of one datagram. */
struct lvs_hearing {
	struct lvs_netns *ns;
	bool is_authentic;		/* it came from a peer with the key */
	u32 now;			/* jiffies */
	u32 heard, unknown;		/* as in struct lvs_synced */
	u32 there, here;		/* as in struct lvs_peer_state */
	struct lvs_dest *dests[32];	/* cache of servers; valid within one rcu_read_lock() */
};

void lvs_sync_hear_run(struct work_struct *work);
/* @p was made @age milliseconds before h->now. */
void lvs_sync_hear_parcel(struct lvs_hearing *h, const struct lvs_parcel *p, u32 age);

#endif
