// SPDX-License-Identifier: GPL-2.0
/* The steps that all forwarding methods share: hop limit, MTU, ICMP errors for the client, route and sending. */
#include <linux/icmpv6.h>
#include <linux/netfilter_ipv4.h>
#include <linux/netfilter_ipv6.h>
#include <net/icmp.h>
#include <net/ip6_route.h>
#include <net/route.h>

#include "conn/listing.h"
#include "packet/drop.h"
#include "packet/output.h"
#include "table/route.h"

void lvs_untrack(struct sk_buff *skb, const struct lvs_conn *cp)
{
	lvs_untrack_inline(skb, cp);
}

static struct net_device *lvs_some_dev(struct lvs_ctx *x)
{
	return x->skb->dev ?: skb_dst(x->skb)->dev;
}

#if IS_ENABLED(CONFIG_IPV6)
static void lvs_icmp6(struct lvs_ctx *x, u8 type, u8 code, u32 info)
{
	if (!x->skb->dev)
		x->skb->dev = lvs_some_dev(x);
	icmpv6_send(x->skb, type, code, info);
}
#endif

noinline void lvs_icmp_unreach(struct lvs_ctx *x)
{
	/* The kernel needs what the IP layer would have left.  Without a route it sends nothing. */
	if (x->fast) {
		memset(x->skb->cb, 0, sizeof(x->skb->cb));
		if (x->pkt.af == AF_INET)
			ip_route_input_noref(x->skb, x->pkt.daddr.ip, x->pkt.saddr.ip, 0, x->skb->dev);
	}
	if (x->pkt.af == AF_INET)
		icmp_send(x->skb, ICMP_DEST_UNREACH, ICMP_PORT_UNREACH, 0);
#if IS_ENABLED(CONFIG_IPV6)
	else
		lvs_icmp6(x, ICMPV6_DEST_UNREACH, ICMPV6_PORT_UNREACH, 0);
#endif
}

noinline void lvs_no_hop_left(struct lvs_ctx *x)
{
	if (x->pkt.af == AF_INET)
		icmp_send(x->skb, ICMP_TIME_EXCEEDED, ICMP_EXC_TTL, 0);
#if IS_ENABLED(CONFIG_IPV6)
	else
		lvs_icmp6(x, ICMPV6_TIME_EXCEED, ICMPV6_EXC_HOPLIMIT, 0);
#endif
}

bool lvs_decrement_ttl(struct lvs_ctx *x)
{
	return lvs_decrement_ttl_inline(x);
}

static bool lvs_fits(const struct sk_buff *skb, u8 af, u32 mtu)
{
	u32 piece;

	if (likely(skb->len <= mtu))
		return true;
	/* A reassembled packet leaves in fragments of the original size. */
	piece = af == AF_INET ? IPCB(skb)->frag_max_size : IP6CB(skb)->frag_max_size;
	if (piece)
		return piece <= mtu;
	return skb_is_gso(skb) && skb_gso_validate_network_len(skb, mtu);
}

bool lvs_too_big_slow(struct lvs_ctx *x, u32 mtu, bool df_matters)
{
	struct sk_buff *skb = x->skb;
	const struct iphdr *ip;

	if (likely(lvs_fits(skb, x->pkt.af, mtu)))
		return false;
	if (x->pkt.af == AF_INET) {
		ip = (const struct iphdr *)(skb->data + x->pkt.l3);
		if (!df_matters || !(ip->frag_off & htons(IP_DF)))
			return false;
		icmp_send(skb, ICMP_DEST_UNREACH, ICMP_FRAG_NEEDED, htonl(mtu));
		/* A socket of this host would not notice the new MTU; see lvs_icmp_renew_route(). */
		if (x->hook == NF_INET_LOCAL_OUT && lvs_dst_is_local(skb_dst(skb), AF_INET))
			lvs_dst_make_stale(skb_dst(skb));
		return true;
	}
#if IS_ENABLED(CONFIG_IPV6)
	lvs_icmp6(x, ICMPV6_PKT_TOOBIG, 0, mtu);
#endif
	return true;
}

noinline struct dst_entry *lvs_request_route_slow(const struct lvs_conn *cp)
{
	struct lvs_pkt flow = { .af = cp->af, .proto = cp->proto, .dport = cp->dport };

	if (lvs_conn_fwd(cp) != IP_VS_CONN_F_MASQ)
		return lvs_route_dest(cp->dest, NULL);

	memcpy(&flow.saddr, lvs_conn_seen_addr(cp), lvs_addr_size(cp->af));
	flow.sport = READ_ONCE(cp->flags) & LVS_CONN_FULLNAT ? cp->sport : cp->cport;
	lvs_conn_end(cp, LVS_REAL, &flow.daddr);
	return lvs_route_flow(cp->dest, &flow);
}

/* Sends the packet by @dst through the LOCAL_OUT hook.  ipvs_property makes our own hook skip it. */
unsigned int lvs_send(struct lvs_ctx *x, struct dst_entry *dst)
{
	struct sk_buff *skb = x->skb;

	skb_dst_drop(skb);
	skb_dst_set_noref(skb, dst);
	skb->ipvs_property = 1;
	if (x->hook == NF_INET_LOCAL_IN) {
		/* Drop the socket that early demux has attached. */
		skb_orphan(skb);
		skb_clear_tstamp(skb);
	}
	skb_forward_csum(skb);
	/* Two calls: with a constant family, NF_HOOK() can use a static key. */
	if (x->pkt.af == AF_INET)
		NF_HOOK(NFPROTO_IPV4, NF_INET_LOCAL_OUT, x->ns->net, NULL, skb, NULL, dst->dev,
			dst_output);
	else
		NF_HOOK(NFPROTO_IPV6, NF_INET_LOCAL_OUT, x->ns->net, NULL, skb, NULL, dst->dev,
			dst_output);
	return NF_STOLEN;
}

unsigned int lvs_accept_local(struct lvs_ctx *x, struct dst_entry *dst)
{
	if (x->hook == NF_INET_LOCAL_OUT) {
		skb_dst_drop(x->skb);
		skb_dst_set(x->skb, dst_clone(dst));
	} else {
		/* Early demux looked the former destination up. */
		skb_orphan(x->skb);
	}
	x->skb->ipvs_property = 1;
	return NF_ACCEPT;
}

/* Sends the client an ICMP error, as a router does when the next hop is unreachable. */
noinline unsigned int lvs_no_route(struct lvs_ctx *x)
{
	if (x->pkt.af == AF_INET)
		icmp_send(x->skb, ICMP_DEST_UNREACH, ICMP_HOST_UNREACH, 0);
#if IS_ENABLED(CONFIG_IPV6)
	else
		lvs_icmp6(x, ICMPV6_DEST_UNREACH, ICMPV6_ADDR_UNREACH, 0);
#endif
	return lvs_drop(x, SKB_DROP_REASON_IP_OUTNOROUTES);
}
