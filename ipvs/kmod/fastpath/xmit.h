/* SPDX-License-Identifier: GPL-2.0 */
/* Sends a packet to its next hop without the IP layer.  All functions are [packet]. */
#ifndef LVS_FASTPATH_XMIT_H
#define LVS_FASTPATH_XMIT_H

#include <net/arp.h>
#include <net/inet_ecn.h>
#include <net/ip.h>
#include <net/ip6_route.h>
#include <net/ndisc.h>
#include <net/neighbour.h>

#include "conn/conn_table.h"
#include "packet/drop.h"
#include "table/netns_ipvs.h"

/* Lets @n make the link-layer header, and send the packet. */
void lvs_fast_send_rare(struct sk_buff *skb, struct neighbour *n);

/* Updates /proc/net/snmp as the IP layer would have. */
static __always_inline void lvs_ip_received(struct net *net, const struct sk_buff *skb, u8 af)
{
	u32 pieces = max_t(u32, 1, skb_shinfo(skb)->gso_segs);

	if (af == AF_INET) {
		__IP_UPD_PO_STATS(net, IPSTATS_MIB_IN, skb->len);
		__IP_ADD_STATS(net, IPSTATS_MIB_NOECTPKTS + (ip_hdr(skb)->tos & INET_ECN_MASK), pieces);
		return;
	}
#if IS_ENABLED(CONFIG_IPV6)
	{
		struct inet6_dev *idev = __in6_dev_get(skb->dev);
		u8 ecn = ipv6_get_dsfield(ipv6_hdr(skb)) & INET_ECN_MASK;

		__IP6_UPD_PO_STATS(net, idev, IPSTATS_MIB_IN, skb->len);
		__IP6_ADD_STATS(net, idev, IPSTATS_MIB_NOECTPKTS + ecn, pieces);
	}
#endif
}

static __always_inline void lvs_ip_sent(struct net *net, const struct sk_buff *skb, u8 af,
					struct dst_entry *dst, bool forwarded)
{
	if (af == AF_INET) {
		if (forwarded)
			__IP_INC_STATS(net, IPSTATS_MIB_OUTFORWDATAGRAMS);
		__IP_UPD_PO_STATS(net, IPSTATS_MIB_OUT, skb->len);
		return;
	}
#if IS_ENABLED(CONFIG_IPV6)
	if (forwarded)
		__IP6_INC_STATS(net, ip6_dst_idev(dst), IPSTATS_MIB_OUTFORWDATAGRAMS);
	__IP6_UPD_PO_STATS(net, ip6_dst_idev(dst), IPSTATS_MIB_OUT, skb->len);
#endif
}

/* The kernel's entry for the next hop of @dst, which leads to @daddr; or NULL. */
static __always_inline struct neighbour *lvs_neighbour_lookup(struct dst_entry *dst, const __be32 *daddr, u8 af)
{
	const struct rtable *rt = container_of(dst, struct rtable, dst);

	if (af == AF_INET6)
		return __ipv6_neigh_lookup_noref(dst->dev, rt6_nexthop(container_of(dst, struct rt6_info, dst),
								       (const struct in6_addr *)daddr));
	if (unlikely(rt->rt_gw_family == AF_INET6))
		return __ipv6_neigh_lookup_noref(dst->dev, &rt->rt_gw6);
	return __ipv4_neigh_lookup_noref(dst->dev, (__force u32)(rt->rt_gw_family ? rt->rt_gw4 : *daddr));
}

/* The same, if its link-layer address is known.  Otherwise the IP layer must ask for it, or choose another gateway. */
static __always_inline struct neighbour *lvs_neighbour(struct dst_entry *dst, const __be32 *daddr, u8 af)
{
	struct neighbour *n = lvs_neighbour_lookup(dst, daddr, af);

	return likely(n && READ_ONCE(n->nud_state) & NUD_VALID) ? n : NULL;
}

/* Has @n a link-layer header ready for a packet of @af?  That of a gateway of IPv6 does not fit IPv4. */
static __always_inline bool lvs_neighbour_has_header(const struct neighbour *n, const struct dst_entry *dst, u8 af)
{
	if (af == AF_INET && unlikely(container_of(dst, struct rtable, dst)->rt_gw_family == AF_INET6))
		return false;
	return READ_ONCE(n->nud_state) & NUD_CONNECTED && READ_ONCE(n->hh.hh_len);
}

/* Sends a finished packet by @dst to its neighbour @n.  An error drops it, as in the slow path.  @cp may be NULL. */
static inline __flatten unsigned int lvs_fast_send(struct sk_buff *skb, struct dst_entry *dst, struct neighbour *n,
						   u8 af, const struct lvs_conn *cp)
{
	struct net_device *dev = dst->dev;

	if (unlikely(skb_headroom(skb) < LL_RESERVED_SPACE(dev)) &&
	    skb_cow_head(skb, LL_RESERVED_SPACE(dev)))
		return lvs_drop_received(skb, SKB_DROP_REASON_NOMEM);
	skb_forward_csum(skb);
	skb_orphan(skb);
	skb_clear_tstamp(skb);
	/* Saves the queueing layer from computing a flow hash. */
	if (!skb->hash && cp)
		__skb_set_sw_hash(skb, cp->node.hash, true);
	skb->dev = dev;
	skb_dst_set_noref(skb, dst);

	if (likely(lvs_neighbour_has_header(n, dst, af)))
		neigh_hh_output(&n->hh, skb);
	else
		lvs_fast_send_rare(skb, n);
	return NF_STOLEN;
}

#endif
