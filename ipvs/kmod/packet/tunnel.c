// SPDX-License-Identifier: GPL-2.0
/* Encapsulation: IPIP, GUE and GRE.  The outer and the inner packet can each be IPv4 or IPv6. */
#include <net/gre.h>
#include <net/gue.h>
#include <net/inet_ecn.h>
#include <net/ip.h>
#include <net/ip6_checksum.h>
#include <net/ip6_route.h>
#include <net/ip_tunnels.h>
#include <net/netfilter/nf_conntrack_core.h>
#include <net/udp.h>

#include "fastpath/hooks.h"
#include "packet/drop.h"
#include "packet/ipsec.h"
#include "packet/output.h"
#include "packet/tunnel.h"
#include "table/route.h"

enum {
	LVS_MTU_MIN4 = 68,
	LVS_MTU_MIN6 = IPV6_MIN_MTU,
	LVS_GRE_BASE = 4,
	LVS_GRE_CSUM_LEN = 4,
	LVS_GRE_CSUM_FLAG = 0x8000,
	LVS_OVERHEAD_MAX = sizeof(struct ipv6hdr) + sizeof(struct udphdr) + sizeof(struct guehdr),
};

struct lvs_outer {
	u16 af;
	u8 type;		/* IP_VS_CONN_F_TUNNEL_TYPE_* */
	bool csum;
	u8 inner_proto;		/* IPPROTO_IPIP or IPPROTO_IPV6 */
	u8 tos, ttl;
	__be16 df;
	__be16 port, src_port;	/* GUE */
	union nf_inet_addr saddr, daddr;
};

static u32 lvs_tunnel_header(const struct lvs_outer *o)
{
	switch (o->type) {
	case IP_VS_CONN_F_TUNNEL_TYPE_GUE:
		return sizeof(struct udphdr) + sizeof(struct guehdr);
	case IP_VS_CONN_F_TUNNEL_TYPE_GRE:
		return LVS_GRE_BASE + (o->csum ? LVS_GRE_CSUM_LEN : 0);
	default:
		return 0;
	}
}

static u32 lvs_tunnel_overhead(const struct lvs_outer *o)
{
	return lvs_tunnel_header(o) +
	       (o->af == AF_INET ? sizeof(struct iphdr) : sizeof(struct ipv6hdr));
}

/*
 * Does the tunnel header get a checksum?  With GUE's remote checksum offload (REMCSUM) we send an
 * ordinary outer checksum, and offload nothing to the server.
 */
static bool lvs_tunnel_sums(const struct lvs_dest *dest)
{
	u16 flags = READ_ONCE(dest->tun_flags);

	if (flags & IP_VS_TUNNEL_ENCAP_FLAG_REMCSUM &&
	    READ_ONCE(dest->tun_type) == IP_VS_CONN_F_TUNNEL_TYPE_GUE)
		return true;
	return flags & IP_VS_TUNNEL_ENCAP_FLAG_CSUM;
}

u32 lvs_tunnel_mtu(const struct lvs_dest *dest, u32 path_mtu)
{
	struct lvs_outer o = { .af = dest->server.af, .type = READ_ONCE(dest->tun_type),
			       .csum = lvs_tunnel_sums(dest) };
	u32 overhead = lvs_tunnel_overhead(&o);

	return path_mtu > overhead ? path_mtu - overhead : 0;
}

static int lvs_gso_type(const struct lvs_outer *o)
{
	int inside = o->af == AF_INET ? SKB_GSO_IPXIP4 : SKB_GSO_IPXIP6;

	switch (o->type) {
	case IP_VS_CONN_F_TUNNEL_TYPE_GUE:
		/* GSO needs the IP-in-IP type as well to segment the payload of UDP. */
		return inside | (o->csum ? SKB_GSO_UDP_TUNNEL_CSUM : SKB_GSO_UDP_TUNNEL);
	case IP_VS_CONN_F_TUNNEL_TYPE_GRE:
		return o->csum ? SKB_GSO_GRE_CSUM : SKB_GSO_GRE;
	default:
		return inside;
	}
}

/* Copies fields of the inner header to the outer one.  The hop limit is already decremented. */
static void lvs_outer_from_inner(struct lvs_ctx *x, struct lvs_outer *o)
{
	struct sk_buff *skb = x->skb;
	u8 tos;

	if (x->pkt.af == AF_INET) {
		const struct iphdr *ip = (const struct iphdr *)(skb->data + x->pkt.l3);

		tos = ip->tos;
		o->ttl = ip->ttl;
		if (READ_ONCE(x->ns->sysctl.pmtu_disc))
			o->df = ip->frag_off & htons(IP_DF);
	} else {
		const struct ipv6hdr *ip = (const struct ipv6hdr *)(skb->data + x->pkt.l3);

		tos = ipv6_get_dsfield(ip);
		o->ttl = ip->hop_limit;
	}
	o->tos = INET_ECN_encapsulate(tos, tos);
}

static void lvs_push_gre(struct sk_buff *skb, const struct lvs_outer *o)
{
	u32 len = lvs_tunnel_header(o);
	__be16 *h = skb_push(skb, len);

	skb_reset_transport_header(skb);
	memset(h, 0, len);
	h[1] = htons(o->inner_proto == IPPROTO_IPIP ? ETH_P_IP : ETH_P_IPV6);
	skb_set_inner_protocol(skb, h[1]);
	if (!o->csum)
		return;
	h[0] = htons(LVS_GRE_CSUM_FLAG);
	/* GSO computes the checksums when it segments the packet. */
	if (skb_is_gso(skb))
		return;
	if (skb->ip_summed == CHECKSUM_PARTIAL)
		*(__sum16 *)&h[2] = csum_fold(lco_csum(skb));
	else
		*(__sum16 *)&h[2] = csum_fold(skb_checksum(skb, 0, (int)skb->len, 0));
}

static void lvs_push_gue(struct sk_buff *skb, const struct lvs_outer *o)
{
	struct guehdr *gue = skb_push(skb, sizeof(*gue));
	struct udphdr *udp;

	memset(gue, 0, sizeof(*gue));
	gue->proto_ctype = o->inner_proto;
	skb_set_inner_ipproto(skb, o->inner_proto);
	udp = skb_push(skb, sizeof(*udp));
	skb_reset_transport_header(skb);
	udp->source = o->src_port;
	udp->dest = o->port;
	udp->len = htons((u16)skb->len);
	udp->check = 0;
	if (o->af == AF_INET)
		udp_set_csum(!o->csum, skb, o->saddr.ip, o->daddr.ip, (int)skb->len);
#if IS_ENABLED(CONFIG_IPV6)
	else
		udp6_set_csum(!o->csum, skb, &o->saddr.in6, &o->daddr.in6, (int)skb->len);
#endif
}

static u8 lvs_push_tunnel(struct sk_buff *skb, const struct lvs_outer *o)
{
	switch (o->type) {
	case IP_VS_CONN_F_TUNNEL_TYPE_GUE:
		lvs_push_gue(skb, o);
		return IPPROTO_UDP;
	case IP_VS_CONN_F_TUNNEL_TYPE_GRE:
		lvs_push_gre(skb, o);
		return IPPROTO_GRE;
	default:
		skb_set_inner_ipproto(skb, o->inner_proto);
		skb->transport_header = skb->network_header;
		return o->inner_proto;
	}
}

static unsigned int lvs_push_ip4(struct lvs_ctx *x, const struct lvs_outer *o, u8 proto)
{
	struct net *net = x->ns->net;
	struct sk_buff *skb = x->skb;
	struct iphdr *ip = skb_push(skb, sizeof(*ip));
	u16 pieces;

	skb_reset_network_header(skb);
	skb->protocol = htons(ETH_P_IP);
	/*
	 * A packet that came in fragments is sent in fragments.  The fast path has no fragments,
	 * and does not use IPCB.
	 */
	if (!x->fast) {
		pieces = o->inner_proto == IPPROTO_IPIP ? IPCB(skb)->frag_max_size : 0;
		memset(IPCB(skb), 0, sizeof(*IPCB(skb)));
		IPCB(skb)->frag_max_size = pieces;
	}
	memset(ip, 0, sizeof(*ip));
	ip->version = 4;
	ip->ihl = 5;
	ip->tos = o->tos;
	ip->frag_off = o->df;
	ip->ttl = o->ttl;
	ip->protocol = proto;
	ip->saddr = o->saddr.ip;
	ip->daddr = o->daddr.ip;
	/* With DF, the kernel sets the ID to 0.  That needs ignore_df to be still clear. */
	ip_select_ident(net, skb, NULL);
	skb->ignore_df = 1;
	if (x->fast || x->candidate) {
		ip->tot_len = htons((u16)skb->len);
		ip_send_check(ip);
		if (x->fast)
			return lvs_fast_output(x, NULL);
		lvs_fast_wrapped(skb, sizeof(*ip));
	}
	ip_local_out(net, NULL, skb);
	return NF_STOLEN;
}

#if IS_ENABLED(CONFIG_IPV6)
static unsigned int lvs_push_ip6(struct lvs_ctx *x, const struct lvs_outer *o, u8 proto)
{
	struct sk_buff *skb = x->skb;
	struct ipv6hdr *ip = skb_push(skb, sizeof(*ip));
	u16 pieces;

	skb_reset_network_header(skb);
	skb->protocol = htons(ETH_P_IPV6);
	if (!x->fast) {
		pieces = o->inner_proto == IPPROTO_IPV6 ? IP6CB(skb)->frag_max_size : 0;
		memset(IP6CB(skb), 0, sizeof(*IP6CB(skb)));
		IP6CB(skb)->frag_max_size = pieces;
	}
	skb->ignore_df = 1;
	ip6_flow_hdr(ip, o->tos, 0);
	ip->nexthdr = proto;
	ip->hop_limit = o->ttl;
	ip->saddr = o->saddr.in6;
	ip->daddr = o->daddr.in6;
	ip->payload_len = htons((u16)(skb->len - sizeof(*ip)));
	if (x->fast)
		return lvs_fast_output(x, NULL);
	if (x->candidate)
		lvs_fast_wrapped(skb, sizeof(*ip));
	ip6_local_out(x->ns->net, NULL, skb);
	return NF_STOLEN;
}
#endif

static unsigned int lvs_encapsulate(struct lvs_ctx *x, struct dst_entry *dst, struct lvs_outer *o)
{
	struct sk_buff *skb = x->skb;
	u8 proto;

	if (skb_cow_head(skb, LL_RESERVED_SPACE(dst->dev) + lvs_tunnel_overhead(o)))
		return lvs_drop(x, SKB_DROP_REASON_NOMEM);
	skb_set_transport_header(skb, (int)x->pkt.l4);
	if (iptunnel_handle_offloads(skb, lvs_gso_type(o)))
		return lvs_drop(x, SKB_DROP_REASON_NOMEM);
	/* GSO takes everything before this offset as our headers. */
	skb_set_inner_mac_header(skb, skb_inner_network_offset(skb));
	proto = lvs_push_tunnel(skb, o);
	skb->ipvs_property = 1;
	if (x->hook == NF_INET_LOCAL_IN) {
		skb_orphan(skb);
		skb_clear_tstamp(skb);
	}
	skb_dst_drop(skb);
	skb_dst_set_noref(skb, dst);
#if IS_ENABLED(CONFIG_IPV6)
	if (o->af == AF_INET6)
		return lvs_push_ip6(x, o, proto);
#endif
	return lvs_push_ip4(x, o, proto);
}

/*
 * Checks the size of the inner packet.  If an IPv6 tunnel is too narrow for the minimum MTU of
 * IPv6, the outer packet is fragmented (RFC 2473).
 */
static bool lvs_tunnel_fits(struct lvs_ctx *x, u16 outer_af, u32 mtu)
{
	bool v4 = x->pkt.af == AF_INET;

	if (!v4 && outer_af == AF_INET6 && mtu)
		mtu = max_t(u32, mtu, LVS_MTU_MIN6);
	if (mtu < (v4 ? LVS_MTU_MIN4 : LVS_MTU_MIN6))
		return false;
	return !lvs_too_big(x, mtu, READ_ONCE(x->ns->sysctl.pmtu_disc));
}

/*
 * May this merged (GSO) packet get an outer header as it is?  The kernel does not segment every
 * kind correctly behind one.  So only the kind that a local TCP socket makes is allowed.
 */
static bool lvs_tunnel_takes_merged(const struct lvs_ctx *x)
{
	const u32 allowed = SKB_GSO_DODGY | SKB_GSO_TCP_ECN | SKB_GSO_TCP_FIXEDID;
	const u32 tcp = x->pkt.af == AF_INET ? SKB_GSO_TCPV4 : SKB_GSO_TCPV6;
	const struct sk_buff *skb = x->skb;

	return x->pkt.proto == IPPROTO_TCP && x->pkt.flags == LVS_PKT_PORTS &&
	       (skb_shinfo(skb)->gso_type & ~allowed) == tcp && !skb_has_frag_list(skb) && !skb->encapsulation &&
	       skb->ip_summed == CHECKSUM_PARTIAL && skb_checksum_start_offset(skb) == (int)x->pkt.l4 &&
	       skb->len <= U16_MAX - LVS_OVERHEAD_MAX;
}

/*
 * Segments a merged packet as plain forwarding would, and encapsulates each segment.  A segment is
 * not merged, so lvs_xmit_tunnel() does not call this function again.
 */
static noinline unsigned int lvs_tunnel_segments(const struct lvs_ctx *merged, struct lvs_conn *cp,
						 struct dst_entry *dst)
{
	struct sk_buff *skb = merged->skb, *segments, *next;
	struct lvs_ctx x = *merged;

	/* A packet of this host has no device yet. */
	if (!skb->dev)
		skb->dev = dst->dev;
	segments = skb_gso_segment(skb, NETIF_F_SG | NETIF_F_HW_CSUM);
	if (IS_ERR_OR_NULL(segments))
		return lvs_drop(merged, SKB_DROP_REASON_SKB_GSO_SEG);
	consume_skb(skb);
	skb_list_walk_safe(segments, skb, next) {
		skb_mark_not_on_list(skb);
		x.skb = skb;
		if (skb_is_gso(skb) || lvs_parse_ip(skb, 0, merged->pkt.af, &x.pkt) ||
		    lvs_xmit_tunnel(&x, cp) != NF_STOLEN)
			kfree_skb_reason(skb, SKB_DROP_REASON_SKB_GSO_SEG);
	}
	return NF_STOLEN;
}

/* The outer packet, as routes and IPsec policies see it. */
static struct lvs_pkt lvs_outer_flow(const struct lvs_outer *o)
{
	struct lvs_pkt flow = { .af = (u8)o->af, .proto = o->inner_proto, .saddr = o->saddr, .daddr = o->daddr };

	if (o->type == IP_VS_CONN_F_TUNNEL_TYPE_GUE) {
		flow.proto = IPPROTO_UDP;
		flow.sport = o->src_port;
		flow.dport = o->port;
	} else if (o->type == IP_VS_CONN_F_TUNNEL_TYPE_GRE) {
		flow.proto = IPPROTO_GRE;
	}
	return flow;
}

static unsigned int lvs_tunnel_send(struct lvs_ctx *x, struct lvs_conn *cp, struct dst_entry *dst, struct lvs_outer *o)
{
	unsigned int verdict;

	if (!lvs_decrement_ttl(x))
		return lvs_drop(x, SKB_DROP_REASON_IP_INHDR);
	/* The fast path has already checked the size. */
	if (!x->fast && !lvs_tunnel_fits(x, o->af, lvs_tunnel_mtu(cp->dest, dst_mtu(dst))))
		return lvs_drop(x, SKB_DROP_REASON_PKT_TOO_BIG);
	lvs_outer_from_inner(x, o);
	/* Conntrack tracks the outer packet as a separate flow. */
	if (READ_ONCE(cp->flags) & IP_VS_CONN_F_NFCT &&
	    nf_conntrack_confirm(x->skb) != NF_ACCEPT)
		return lvs_drop(x, SKB_DROP_REASON_NETFILTER_DROP);
	nf_reset_ct(x->skb);
	x->candidate = false;
	if (x->hook == NF_INET_LOCAL_IN && x->ns->fast && !x->fast)
		lvs_fast_passed(x, cp, LVS_DIR_IN, dst);
	verdict = lvs_encapsulate(x, dst, o);
	if (x->candidate)
		lvs_fast_sent();
	return verdict;
}

unsigned int lvs_xmit_tunnel(struct lvs_ctx *x, struct lvs_conn *cp)
{
	struct lvs_dest *dest = cp->dest;
	struct lvs_outer o = {};
	struct dst_entry *dst;
	struct lvs_pkt flow;
	unsigned int verdict;

	if (!dest)
		return lvs_drop(x, SKB_DROP_REASON_NO_SOCKET);
	/* As for a socket, the route to the address gives the source, and the whole flow then gives the route. */
	dst = lvs_route_dest(dest, &o.saddr);
	if (!dst)
		return lvs_no_route(x);
	if (lvs_dst_is_local(dst, dest->server.af)) {
		x->skb->ipvs_property = 1;
		lvs_untrack(x->skb, cp);
		return NF_ACCEPT;
	}
	if (unlikely(skb_is_gso(x->skb)) && !lvs_tunnel_takes_merged(x))
		return lvs_tunnel_segments(x, cp, dst);
	o.af = dest->server.af;
	o.type = READ_ONCE(dest->tun_type);
	o.port = READ_ONCE(dest->tun_port);
	o.csum = lvs_tunnel_sums(dest);
	o.daddr = dest->server.addr;
	o.inner_proto = x->pkt.af == AF_INET ? IPPROTO_IPIP : IPPROTO_IPV6;
	if (o.type == IP_VS_CONN_F_TUNNEL_TYPE_GUE)
		o.src_port = udp_flow_src_port(x->ns->net, x->skb, 0, 0, false);
	if (x->fast)
		return lvs_tunnel_send(x, cp, x->route, &o);

	flow = lvs_outer_flow(&o);
	dst = lvs_route_flow(dest, &flow);
	if (unlikely(!dst))
		return lvs_no_route(x);

	/* IPsec segments a merged packet, which needs a device.  A packet of this host has none yet. */
	if (!x->skb->dev && lvs_ipsec_is_on(x->ns->net, XFRM_POLICY_OUT))
		x->skb->dev = dst->dev;
	dst = lvs_ipsec_route(dest, dst, &flow, x->skb->mark);
	if (unlikely(!dst))
		return lvs_drop(x, SKB_DROP_REASON_XFRM_POLICY);
	verdict = lvs_tunnel_send(x, cp, dst, &o);
	lvs_ipsec_put(dst);
	return verdict;
}
