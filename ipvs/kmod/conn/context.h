/* SPDX-License-Identifier: GPL-2.0 */
/* The packet that is being processed. */
#ifndef LVS_CONN_CONTEXT_H
#define LVS_CONN_CONTEXT_H

#include "lib/parse.h"
#include "table/netns_ipvs.h"

struct lvs_ctx {
	struct lvs_netns *ns;
	struct sk_buff *skb;
	unsigned int hook;
	bool quoted;		/* pkt is the packet quoted in an ICMP error, with its ends swapped */
	bool begun;		/* the connection's state already reflects this packet */
	bool fast;		/* on the fast path: the packet skips the IP layer */
	bool candidate;		/* tunnelled: it shows its way if the stack leaves it unchanged */
	u32 idle;		/* approximate jiffies since the connection's last packet */
	bool moved;		/* the connection needs another server; see lvs_retry_tried() */
	u8 relays;		/* how often peers have relayed it: packet/relay.h */
	u32 hash;		/* hash of the packet as a request; not set if quoted */
	struct dst_entry *route;	/* the fast path has chosen these two for the packet, and checked them */
	struct neighbour *neighbour;
	struct lvs_pkt pkt;
};

#endif
