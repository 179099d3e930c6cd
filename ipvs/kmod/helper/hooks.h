/* SPDX-License-Identifier: GPL-2.0 */
/* The functions of helpers and persistence engines that other folders call.  All are [packet]. */
#ifndef LVS_HELPER_HOOKS_H
#define LVS_HELPER_HOOKS_H

#include "conn/conn_table.h"
#include "conn/context.h"
#include "table/objects.h"

struct lvs_helper;
struct lvs_control_stream;

extern const struct lvs_helper __rcu *lvs_helper;
/* The number, from 1 on, of the helper port that a new connection to @dest uses; 0: none. */
u8 lvs_helper_port(const struct lvs_pkt *pkt, const struct lvs_dest *dest);
static __always_inline u8 lvs_helper_wants(const struct lvs_pkt *pkt, const struct lvs_dest *dest)
{
	return unlikely(rcu_access_pointer(lvs_helper)) ? lvs_helper_port(pkt, dest) : 0;
}
/*
 * A packet of @cp, which has LVS_CONN_EXTRA; false: drop it.  Requests before they are sent on,
 * replies after their source was replaced.
 */
bool lvs_helper_request(struct lvs_ctx *x, struct lvs_conn *cp);
bool lvs_helper_reply(struct lvs_ctx *x, struct lvs_conn *cp);
/* The connection that this packet opens, if a helper has expected it. */
struct lvs_conn *lvs_helper_expected(struct lvs_ctx *x, enum lvs_dir dir);

/* The helper's state of @cp, which must have a helper.  NULL: the helper has read nothing yet. */
static inline struct lvs_control_stream *lvs_conn_control_stream(const struct lvs_conn *cp)
{
	/* Pairs with the cmpxchg() in lvs_control_stream_of(). */
	return smp_load_acquire((struct lvs_control_stream **)&lvs_extra(cp)->data);
}

/* Lets @pe find the key of this datagram.  False: there is none. */
bool lvs_pe_key_find(struct lvs_ctx *x, const struct lvs_pe *pe, struct lvs_pe_key *call);
/* A server sends the first packet of a flow.  True: *@verdict is the packet's verdict. */
bool lvs_pe_reply(struct lvs_ctx *x, unsigned int *verdict);

#endif
