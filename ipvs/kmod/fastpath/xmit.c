// SPDX-License-Identifier: GPL-2.0
/* Sends a packet to its next hop without the IP layer.  xmit.h has the common case. */
#include "fastpath/hooks.h"
#include "fastpath/xmit.h"
#include "table/route.h"

/* The next hop has no cached header.  @n is NULL if it has no entry yet, or is of the other family. */
noinline unsigned int lvs_fast_send_rare(struct sk_buff *skb, struct neighbour *n, u8 af, u32 *way)
{
	struct dst_entry *dst = skb_dst(skb);
	bool other_family = false;

	if (!n && af == AF_INET)
		n = ip_neigh_for_gw(container_of(dst, struct rtable, dst), skb, &other_family);
	else if (!n)
		n = __neigh_create(&nd_tbl, rt6_nexthop(container_of(dst, struct rt6_info, dst), &ipv6_hdr(skb)->daddr),
				   dst->dev, false);
	if (IS_ERR(n))
		return lvs_drop_received(skb, SKB_DROP_REASON_NEIGH_CREATEFAIL);
	/* The IP layer may know a next hop that answers. */
	if (way && !(READ_ONCE(n->nud_state) & NUD_VALID))
		WRITE_ONCE(*way, 0);
	/* If the neighbour does not answer, the kernel makes an ICMP error, and reads skb->cb as the IP layer leaves it. */
	memset(skb->cb, 0, sizeof(skb->cb));
	neigh_output(n, skb, other_family);
	return NF_STOLEN;
}

unsigned int lvs_fast_output(struct sk_buff *skb, struct dst_entry *dst, u8 af, struct lvs_conn *cp, bool reply)
{
	lvs_assert_packet();

	/* The route to the server may have changed since the hook has looked at it. */
	if (unlikely(!lvs_dst_is_direct(dst, af)))
		return lvs_drop_received(skb, SKB_DROP_REASON_IP_OUTNOROUTES);
	if (af == AF_INET) {
		lvs_ip_sent(dev_net(dst->dev), skb, AF_INET, dst, false);
		return lvs_fast_send(skb, dst, AF_INET, cp, reply);
	}
	lvs_ip_sent(dev_net(dst->dev), skb, AF_INET6, dst, false);
	return lvs_fast_send(skb, dst, AF_INET6, cp, reply);
}
