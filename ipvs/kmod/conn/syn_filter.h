/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A filter for floods of TCP SYN and SCTP INIT packets with forged addresses.  While
 * it is on, such a packet begins a connection only when it comes for the second time.
 * Every real client tries again after a second.  A forged packet costs neither a
 * connection nor a packet to a server.
 *
 * The filter stores a few bits of the connection's keyed hash and the half second of
 * the first try, in a table that does not grow: at most a thirtieth of the memory that
 * conn_max stands for, but at least 4 MiB.  Other packets can overwrite the entry of
 * a client.  Then its next try counts as the first.
 */
#ifndef LVS_CONN_SYN_FILTER_H
#define LVS_CONN_SYN_FILTER_H

#include "lib/kernel.h"

enum {
	LVS_SYN_FILTER_BITS_MIN = 21,		/* 4 MiB, for 500,000 packets a second */
	LVS_SYN_FILTER_BITS_MAX = 24,
	LVS_SYN_FILTER_TIMES = 64,		/* half seconds that can be told apart */
	LVS_SYN_FILTER_OLD = 16,		/* half seconds after which an entry expires */
};

struct lvs_syn_filter {
	u32 bits;
	u16 slots[];				/* 1 << bits of them */
};

/* Has the opening with this hash come before, in an earlier half second than @now? */
static inline bool lvs_syn_filter_has_seen(struct lvs_syn_filter *g, u32 hash, u32 now)
{
	u16 *slot = &g->slots[hash & ((1U << g->bits) - 1)], was = READ_ONCE(*slot);
	u16 mine = (u16)((hash >> g->bits) * LVS_SYN_FILTER_TIMES);
	u32 age = (now - was) % LVS_SYN_FILTER_TIMES;

	if (((was ^ mine) & ~(LVS_SYN_FILTER_TIMES - 1)) == 0 && age < LVS_SYN_FILTER_OLD)
		return age > 0;
	WRITE_ONCE(*slot, (u16)(mine | now % LVS_SYN_FILTER_TIMES));
	return false;
}

struct lvs_netns;

/* [packet] True: there is a flood, so drop this SYN; the client must send it again. */
bool lvs_syn_filter_drops(struct lvs_netns *ns, u32 hash);
/* Turns the filter on or off.  Called twice a second; may sleep. */
void lvs_syn_filter_update(struct lvs_netns *ns);

#endif
