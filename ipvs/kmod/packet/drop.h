/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Drops a packet with a reason for the tracepoint skb:kfree_skb.  README.md lists the reasons.
 *
 * Both functions return the verdict, and the caller must not use the packet afterwards.  They are
 * inline, so that the tracepoint names the caller.
 */
#ifndef LVS_PACKET_DROP_H
#define LVS_PACKET_DROP_H

#include "conn/context.h"

/* Drops a packet that has come from the network. */
static __always_inline unsigned int lvs_drop_received(struct sk_buff *skb, enum skb_drop_reason reason)
{
	kfree_skb_reason(skb, reason);
	return NF_STOLEN;
}

static __always_inline unsigned int lvs_drop(const struct lvs_ctx *x, enum skb_drop_reason reason)
{
	/* A local sender gets EPERM only from NF_DROP.  Netfilter then frees the packet with its own reason. */
	if (x->hook == NF_INET_LOCAL_OUT)
		return NF_DROP;
	return lvs_drop_received(x->skb, reason);
}

#endif
