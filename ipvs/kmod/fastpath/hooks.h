/* SPDX-License-Identifier: GPL-2.0 */
/* The functions of the fast path that lower folders call.  fastpath.h explains the fast path. */
#ifndef LVS_FASTPATH_HOOKS_H
#define LVS_FASTPATH_HOOKS_H

#include "conn/conn_table.h"
#include "conn/context.h"

/* [config] With the first service, and after the last one. */
void lvs_fast_start(struct lvs_netns *ns);
void lvs_fast_stop(struct lvs_netns *ns);
/* Ends all ways.  Call it after the change.  Any context. */
void lvs_fast_changed(struct lvs_fast *f);
/* [packet] Sends a finished packet to x->neighbour, bypassing the IP layer.  @cp may be NULL.  Returns a verdict. */
unsigned int lvs_fast_output(const struct lvs_ctx *x, const struct lvs_conn *cp);
/* [packet] A packet has passed the whole stack and leaves by @dst. */
void lvs_fast_passed(struct lvs_ctx *x, struct lvs_conn *cp, enum lvs_dir dir, struct dst_entry *dst);
/* [packet] Call these before and after the stack sends a packet with a tunnel header of @size octets. */
void lvs_fast_wrapped(const struct sk_buff *skb, u32 size);
void lvs_fast_sent(void);

#endif
