/* SPDX-License-Identifier: GPL-2.0 */
/* The steps that all forwarding methods share.  All functions are [packet]. */
#ifndef LVS_PACKET_OUTPUT_H
#define LVS_PACKET_OUTPUT_H

#include <net/netfilter/nf_conntrack.h>

#include "conn/context.h"
#include "packet/mangle.h"
#include "table/route.h"

/* These three send an ICMP error to the sender of the packet.  lvs_no_route() returns a verdict. */
void lvs_icmp_unreach(struct lvs_ctx *x);
unsigned int lvs_no_route(struct lvs_ctx *x);
void lvs_no_hop_left(struct lvs_ctx *x);

/* Decrements the TTL or hop limit.  False: drop the packet; if the limit ran out, an ICMP error was sent. */
bool lvs_decrement_ttl(struct lvs_ctx *x);
/* True: the packet is too big for @mtu.  An ICMP error was sent; drop the packet. */
bool lvs_too_big_slow(struct lvs_ctx *x, u32 mtu, bool df_matters);
static __always_inline bool lvs_too_big(struct lvs_ctx *x, u32 mtu, bool df_matters)
{
	return unlikely(x->skb->len > mtu) && lvs_too_big_slow(x, mtu, df_matters);
}

/* With full NAT, a server has one path MTU for all clients.  So it learns none that is too small for IPv6 and QUIC. */
static inline bool lvs_fullnat_hides_mtu(u32 mtu)
{
	return unlikely(mtu < IPV6_MIN_MTU);
}

/* Does the client of @cp, to which @dst leads, have such an MTU?  With policy routing, @dst may not have learnt it. */
static inline bool lvs_fullnat_is_narrow(const struct lvs_conn *cp, const struct dst_entry *dst)
{
	return cp->af == AF_INET && (READ_ONCE(cp->is_narrow) || lvs_fullnat_hides_mtu(dst_mtu(dst)));
}

struct dst_entry *lvs_request_route_slow(const struct lvs_conn *cp);
/* The route of the requests of @cp, without IPsec and without a reference; NULL: none.  A tunnel has its own function. */
static __always_inline struct dst_entry *lvs_request_route(const struct lvs_conn *cp)
{
	const struct lvs_route *rt = lvs_route_shared(cp->ns->net, cp->dest, cp->daf, lvs_conn_fwd(cp));

	return likely(rt) ? rt->dst : lvs_request_route_slow(cp);
}

/* Returns a verdict. */
unsigned int lvs_send(struct lvs_ctx *x, struct dst_entry *dst);
/* Gives a translated packet to this host; @dst is the route to its new destination.  Returns a verdict. */
unsigned int lvs_accept_local(struct lvs_ctx *x, struct dst_entry *dst);
/* No conntrack entry for this packet, unless the connection wants one. */
void lvs_untrack(struct sk_buff *skb, const struct lvs_conn *cp);

/* lvs_untrack() and lvs_decrement_ttl(), inline. */
static __always_inline void lvs_untrack_inline(struct sk_buff *skb, const struct lvs_conn *cp)
{
	/* A packet that tracking has found invalid stays invalid for later rules. */
	if (!skb_nfct(skb) || (cp && READ_ONCE(cp->flags) & IP_VS_CONN_F_NFCT))
		return;
	nf_reset_ct(skb);
	nf_ct_set(skb, NULL, IP_CT_UNTRACKED);
}

static __always_inline bool lvs_decrement_ttl_inline(struct lvs_ctx *x)
{
	struct sk_buff *skb = x->skb;

	if (unlikely(x->pkt.ttl <= 1)) {
		lvs_no_hop_left(x);
		return false;
	}
	if (x->pkt.af == AF_INET) {
		/* To the end of the header, options included. */
		if (unlikely(!lvs_writable(skb, x->pkt.l4)))
			return false;
		ip_decrease_ttl((struct iphdr *)(skb->data + x->pkt.l3));
		/* The stack has updated the options but not the checksum. */
		if (unlikely(x->pkt.flags & LVS_PKT_OPTIONS))
			ip_send_check((struct iphdr *)(skb->data + x->pkt.l3));
	} else {
		if (unlikely(!lvs_writable(skb, x->pkt.l3 + sizeof(struct ipv6hdr))))
			return false;
		((struct ipv6hdr *)(skb->data + x->pkt.l3))->hop_limit--;
	}
	return true;
}

#endif
