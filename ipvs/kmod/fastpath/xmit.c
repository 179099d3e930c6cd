// SPDX-License-Identifier: GPL-2.0
/* Sends a packet to its next hop without the IP layer.  xmit.h has the common case. */
#include "fastpath/hooks.h"
#include "fastpath/xmit.h"

/* The neighbour may queue the packet.  If it does not answer, the kernel makes an ICMP error, and reads
 * skb->cb as the IP layer would have left it. */
noinline unsigned int lvs_fast_send_uncached(struct neighbour *n, struct sk_buff *skb, bool other_family)
{
	memset(skb->cb, 0, sizeof(skb->cb));
	neigh_output(n, skb, other_family);
	return NF_STOLEN;
}

/* Sends to a next hop that has no neighbour entry yet, or is of the other family. */
noinline unsigned int lvs_fast_send_rare(struct sk_buff *skb, struct dst_entry *dst, u8 af)
{
	struct neighbour *n = ERR_PTR(-EAFNOSUPPORT);
	bool other_family = false;

	if (af == AF_INET)
		n = ip_neigh_for_gw(container_of(dst, struct rtable, dst), skb, &other_family);
#if IS_ENABLED(CONFIG_IPV6)
	else
		n = __neigh_create(&nd_tbl, rt6_nexthop(container_of(dst, struct rt6_info, dst), &ipv6_hdr(skb)->daddr),
				   dst->dev, false);
#endif
	return IS_ERR(n) ? NF_DROP : lvs_fast_send_uncached(n, skb, other_family);
}

unsigned int lvs_fast_output(struct sk_buff *skb, struct dst_entry *dst, u8 af)
{
	if (af == AF_INET) {
		lvs_ip_sent(dev_net(dst->dev), skb, AF_INET, dst, false);
		return lvs_fast_send(skb, dst, AF_INET, skb->hash);
	}
	lvs_ip_sent(dev_net(dst->dev), skb, AF_INET6, dst, false);
	return lvs_fast_send(skb, dst, AF_INET6, skb->hash);
}
