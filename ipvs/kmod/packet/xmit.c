// SPDX-License-Identifier: GPL-2.0
/* Forwards requests by NAT, direct routing or bypass, or to the local node, and translates NAT replies. */
#include <linux/icmpv6.h>
#include <linux/netfilter_ipv4.h>
#include <linux/netfilter_ipv6.h>
#include <net/icmp.h>
#include <net/ip6_route.h>
#include <net/netfilter/nf_conntrack.h>
#include <net/route.h>

#include "conn/conn.h"
#include "conn/nfct.h"
#include "fastpath/hooks.h"
#include "helper/hooks.h"
#include "late/hooks.h"
#include "packet/drop.h"
#include "packet/fullnat.h"
#include "packet/ipsec.h"
#include "packet/mangle.h"
#include "packet/output.h"
#include "packet/retry.h"
#include "packet/tunnel.h"
#include "packet/xmit.h"
#include "table/route.h"
#include "table/stats.h"

/* -------------------------------------------------------------- the request -- */

/* Loopback addresses stay inside the host, in both directions. */
static bool lvs_crosses_boundary(const struct lvs_ctx *x, const struct lvs_conn *cp, bool local)
{
	const __be32 *real = lvs_conn_addr(cp, LVS_REAL);

	if (x->pkt.af == AF_INET) {
		if (local)
			return x->hook == NF_INET_LOCAL_IN && ipv4_is_loopback(*real) &&
			       !ipv4_is_loopback(x->pkt.saddr.ip);
		return ipv4_is_loopback(x->pkt.saddr.ip);
	}
	if (local)
		return x->hook == NF_INET_LOCAL_IN &&
		       ipv6_addr_loopback((const struct in6_addr *)real) &&
		       !ipv6_addr_loopback(&x->pkt.saddr.in6);
	return ipv6_addr_loopback(&x->pkt.saddr.in6);
}

/* The server is this host: the packet goes up the stack, or out through loopback. */
static unsigned int lvs_deliver_local(struct lvs_ctx *x, struct lvs_conn *cp,
				      struct dst_entry *dst)
{
	struct sk_buff *skb = x->skb;

	if (lvs_conn_fwd(cp) == IP_VS_CONN_F_MASQ) {
		if (lvs_crosses_boundary(x, cp, true))
			return lvs_drop(x, SKB_DROP_REASON_IP_INADDRERRORS);
		if (!lvs_rewrite_skb(skb, &x->pkt, lvs_conn_addr(cp, LVS_REAL), cp->dport,
				     cp->in, false))
			return lvs_drop(x, SKB_DROP_REASON_NOMEM);
		lvs_nfct_alter(skb, cp);
		lvs_untrack(skb, cp);
		return lvs_accept_local(x, dst);
	}
	skb->ipvs_property = 1;
	lvs_untrack(skb, cp);
	return NF_ACCEPT;
}

static __always_inline unsigned int lvs_xmit_routed(struct lvs_ctx *x, struct lvs_conn *cp,
						    struct dst_entry *dst)
{
	bool masq = lvs_conn_fwd(cp) == IP_VS_CONN_F_MASQ;

	if (lvs_dst_is_local(dst, x->pkt.af))
		return lvs_deliver_local(x, cp, dst);
	if (masq && unlikely(lvs_crosses_boundary(x, cp, false)))
		return lvs_drop(x, SKB_DROP_REASON_IP_INADDRERRORS);
	if (unlikely(!lvs_decrement_ttl_inline(x)))
		return lvs_drop(x, SKB_DROP_REASON_IP_INHDR);
	if (unlikely(lvs_too_big(x, dst_mtu(dst), true)))
		return lvs_drop(x, SKB_DROP_REASON_PKT_TOO_BIG);
	if (masq && !lvs_rewrite_skb(x->skb, &x->pkt, lvs_conn_addr(cp, LVS_REAL), cp->dport,
				     cp->in, false))
		return lvs_drop(x, SKB_DROP_REASON_NOMEM);
	if (unlikely(skb_cow_head(x->skb, LL_RESERVED_SPACE(dst->dev))))
		return lvs_drop(x, SKB_DROP_REASON_NOMEM);
	if (masq)
		lvs_nfct_alter(x->skb, cp);
	/*
	 * lvs_too_big() has checked the size.  A packet reassembled from fragments with DF has DF set as
	 * well, so it must be ignored here.
	 */
	x->skb->ignore_df = 1;
	lvs_untrack_inline(x->skb, cp);
	if (x->hook == NF_INET_LOCAL_IN && x->ns->fast)
		lvs_fast_passed(x, cp, LVS_DIR_IN, dst);
	return lvs_send(x, dst);
}

static unsigned int lvs_xmit_bypass(struct lvs_ctx *x, struct lvs_conn *cp)
{
	struct dst_entry *dst = lvs_route_to(x->ns->net, x->pkt.af, &x->pkt.daddr, NULL);
	unsigned int verdict;

	if (!dst)
		return lvs_no_route(x);
	/* A packet for this host itself cannot be forwarded. */
	if (lvs_dst_is_local(dst, x->pkt.af))
		verdict = lvs_drop(x, SKB_DROP_REASON_NO_SOCKET);
	else
		verdict = lvs_xmit_routed(x, cp, dst);
	/* lvs_send() borrowed it under RCU. */
	dst_release(dst);
	return verdict;
}

/* Handles the local node, tunnels, bypass, and connections without a server. */
static noinline unsigned int lvs_xmit_other(struct lvs_ctx *x, struct lvs_conn *cp)
{
	switch (lvs_conn_fwd(cp)) {
	case IP_VS_CONN_F_LOCALNODE:
		x->skb->ipvs_property = 1;
		lvs_untrack(x->skb, cp);
		return NF_ACCEPT;
	case IP_VS_CONN_F_TUNNEL:
		return lvs_xmit_tunnel(x, cp);
	case IP_VS_CONN_F_MASQ:
	case IP_VS_CONN_F_DROUTE:
	case IP_VS_CONN_F_BYPASS:
		return lvs_xmit_bypass(x, cp);
	default:
		/* An unknown forwarding method: leave the packet to the stack. */
		return NF_ACCEPT;
	}
}

unsigned int lvs_xmit(struct lvs_ctx *x, struct lvs_conn *cp)
{
	u32 fwd = lvs_conn_fwd(cp);
	struct dst_entry *dst;
	unsigned int verdict;

	if ((fwd != IP_VS_CONN_F_MASQ && fwd != IP_VS_CONN_F_DROUTE) || unlikely(!cp->dest))
		return lvs_xmit_other(x, cp);
	dst = lvs_request_route(cp);
	if (unlikely(!dst))
		return lvs_no_route(x);

	/* Direct routing only changes the link's address.  No policy can tell to which server such a packet goes. */
	if (fwd == IP_VS_CONN_F_MASQ)
		dst = lvs_ipsec_route_nat(x, cp, dst);
	if (unlikely(!dst))
		return lvs_drop(x, SKB_DROP_REASON_XFRM_POLICY);
	verdict = lvs_xmit_routed(x, cp, dst);
	lvs_ipsec_put(dst);
	return verdict;
}

/* ---------------------------------------------------------------- the reply -- */

/*
 * The packet's source is now the virtual address.  Policy rules or IPsec may then choose another route.  Without them it
 * keeps the route that the kernel has chosen for its flow, as after a DNAT rule.
 */
bool lvs_reroute(struct lvs_ctx *x)
{
	struct net *net = x->ns->net;
	bool always = x->hook == NF_INET_LOCAL_OUT || lvs_ipsec_is_on(net, XFRM_POLICY_OUT);
	/* The record-route option takes its address from the route. */
	bool has_options = x->pkt.af == AF_INET && x->pkt.flags & LVS_PKT_OPTIONS;
	bool may_differ = has_options || lvs_has_policy_routing(net, x->pkt.af);

	if (x->hook == NF_INET_LOCAL_IN)
		return true;
	if (!always && !(may_differ && READ_ONCE(x->ns->sysctl.snat_reroute)))
		return true;

	if (x->pkt.af == AF_INET)
		return !ip_route_me_harder(net, x->skb->sk, x->skb, RTN_LOCAL);
#if IS_ENABLED(CONFIG_IPV6)
	return !ip6_route_me_harder(net, x->skb->sk, x->skb);
#else
	return false;
#endif
}

unsigned int lvs_reply(struct lvs_ctx *x, struct lvs_conn *cp)
{
	struct sk_buff *skb = x->skb;
	u32 flags = READ_ONCE(cp->flags);

	if (unlikely(flags & (LVS_CONN_UNANSWERED | LVS_CONN_LATE | LVS_CONN_FULLNAT))) {
		if (flags & LVS_CONN_FULLNAT)
			return lvs_fullnat_reply(x, cp);
		if (flags & LVS_CONN_LATE && !lvs_late_reply(x, cp))
			return lvs_drop(x, SKB_DROP_REASON_TCP_INVALID_SEQUENCE);
		if (!(flags & LVS_CONN_LATE) && lvs_retry_reset(x, cp))
			return lvs_drop(x, SKB_DROP_REASON_OTHERHOST);
	}
	lvs_count_out(cp->dest, skb->len);
	if ((flags & IP_VS_CONN_F_FWD_MASK) != IP_VS_CONN_F_MASQ) {
		lvs_conn_packet(x, cp, LVS_DIR_OUT);
		/* A bypass connection may have NAT by the firewall, which needs its conntrack entry. */
		if (!cp->dest)
			return NF_ACCEPT;
		skb->ipvs_property = 1;
		lvs_untrack(skb, cp);
		return NF_ACCEPT;
	}
	if (!lvs_rewrite_skb(skb, &x->pkt, lvs_conn_addr(cp, LVS_VIRTUAL), cp->vport,
			     lvs_delta_invert(cp->in), true))
		return lvs_drop(x, SKB_DROP_REASON_NOMEM);
	x->idle = (u32)jiffies - READ_ONCE(cp->lastuse);
	if (unlikely(READ_ONCE(cp->flags) & (LVS_CONN_EXTRA | IP_VS_CONN_F_NFCT))) {
		lvs_nfct_alter_reply(skb, cp);
		if (cp->flags & LVS_CONN_EXTRA && !lvs_helper_reply(x, cp))
			return lvs_drop(x, SKB_DROP_REASON_NETFILTER_DROP);
	}
	lvs_conn_packet(x, cp, LVS_DIR_OUT);
	if (unlikely(!lvs_reroute(x)))
		return lvs_drop(x, SKB_DROP_REASON_IP_OUTNOROUTES);
	/* The kernel has checked the size without IPsec.  The error goes to the virtual address, and so to the server. */
	if (unlikely(dst_xfrm(skb_dst(skb))) && x->hook == NF_INET_FORWARD && lvs_too_big(x, dst_mtu(skb_dst(skb)), true))
		return lvs_drop(x, SKB_DROP_REASON_PKT_TOO_BIG);
	lvs_untrack(skb, cp);
	skb->ipvs_property = 1;
	if (x->hook == NF_INET_FORWARD && x->ns->fast)
		lvs_fast_passed(x, cp, LVS_DIR_OUT, skb_dst(skb));
	return NF_ACCEPT;
}
