// SPDX-License-Identifier: GPL-2.0
/* Sends a packet to its next hop without the IP layer.  xmit.h has the common case. */
#include "fastpath/hooks.h"
#include "fastpath/xmit.h"

noinline void lvs_fast_send_rare(struct sk_buff *skb, struct neighbour *n)
{
	/* If the neighbour stops answering, the kernel makes an ICMP error, and reads skb->cb as the IP layer leaves it. */
	memset(skb->cb, 0, sizeof(skb->cb));
	neigh_output(n, skb, true);
}

unsigned int lvs_fast_output(const struct lvs_ctx *x, const struct lvs_conn *cp)
{
	const u8 af = (u8)x->route->ops->family;

	lvs_assert_packet();

	lvs_ip_sent(x->ns->net, x->skb, af, x->route, false);
	return lvs_fast_send(x->skb, x->route, x->neighbour, af, cp);
}
