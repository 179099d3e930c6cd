/* SPDX-License-Identifier: GPL-2.0 */
/* Finds ways without the stack.  All functions are [packet]. */
#ifndef LVS_FASTPATH_ROUTING_H
#define LVS_FASTPATH_ROUTING_H

#include "fastpath/fastpath.h"

/* Gives @cp the way for the packet @skb, unless there is a doubt. */
void lvs_routing_renew(struct lvs_fast *f, const struct sk_buff *skb, struct lvs_conn *cp, bool reply);
/* Like lvs_schedule(), if the IP layer would surely deliver the packet.  The connection gets its ways. */
struct lvs_conn *lvs_routing_begin(struct lvs_fast *f, struct lvs_ctx *x, u8 af, unsigned int *verdict);

#endif
