// SPDX-License-Identifier: GPL-2.0
/* The fast path for packets; fastpath.h explains it. */
#include <net/arp.h>
#include <net/inet_ecn.h>
#include <net/ip6_route.h>
#include <net/ndisc.h>
#include <net/neighbour.h>
#include <net/netfilter/nf_conntrack.h>

#include "conn/conn.h"
#include "fastpath/fastpath.h"
#include "fastpath/ingress.h"
#include "fastpath/xmit.h"
#include "packet/mangle.h"
#include "packet/tunnel.h"
#include "table/stats.h"

/* ------------------------------------------------------------- the offload -- */

/* Does the packet belong to the flow?  Another can have the same hash. */
static __always_inline bool lvs_flow_is(const struct lvs_conn *cp, const struct lvs_pkt *p, u8 af, bool reply,
					bool fullnat)
{
	if (unlikely(cp->proto != p->proto || cp->af != af))
		return false;
	if (!reply)
		return likely(cp->cport == p->sport && cp->vport == p->dport &&
			      lvs_same_addr(af, lvs_end_addr(cp, af, LVS_CLIENT), p->saddr.ip6) &&
			      lvs_same_addr(af, lvs_end_addr(cp, af, LVS_VIRTUAL), p->daddr.ip6));
	return likely((fullnat ? cp->sport : cp->cport) == p->dport && cp->dport == p->sport &&
		      lvs_same_addr(af, fullnat ? lvs_conn_source(cp) : lvs_end_addr(cp, af, LVS_CLIENT), p->daddr.ip6) &&
		      lvs_same_addr(af, lvs_end_addr(cp, af, LVS_REAL), p->saddr.ip6));
}

/* Would the slow path leave the state of the connection as it is? */
static __always_inline bool lvs_fast_steady(const struct sk_buff *skb, const struct lvs_pkt *p,
					    const struct lvs_conn *cp)
{
	enum { TELLING = LVS_TCP_ACK | LVS_TCP_SYN | LVS_TCP_FIN | LVS_TCP_RST };

	switch (p->proto) {
	case IPPROTO_UDP:
		return true;
	case IPPROTO_TCP:
		return READ_ONCE(cp->state) == LVS_TCP_ESTABLISHED &&
		       (skb->data[p->l4 + LVS_TCP_FLAGS] & TELLING) == LVS_TCP_ACK;
	default:
		return lvs_sctp_is_steady(skb, p->l4, READ_ONCE(cp->state));
	}
}

static __always_inline bool lvs_offload_is_over(union lvs_offload offload)
{
	return (u16)(lvs_offload_now() - offload.begin) >= LVS_OFFLOAD_TICKS;
}

/* The path of a flow whose offload has not expired.  NULL: the packet must take the slow path. */
static __always_inline const struct lvs_fast_path *
lvs_offload_path(const struct lvs_netns *ns, const struct lvs_conn *cp, union lvs_offload offload, u8 af, bool reply)
{
	const u32 not = reply ? LVS_FAST_NOT_REPLY : LVS_FAST_NOT;
	const u32 well = LVS_SERVER_AVAILABLE, unwell = LVS_SERVER_SILENT;
	const struct lvs_fast *f = ns->fast;

	if (unlikely((u32)jiffies - READ_ONCE(cp->lastuse) > HZ ||
		     READ_ONCE(cp->flags) & (not | LVS_CONN_DEAD) ||
		     (READ_ONCE(cp->dest->server.flags) & (well | unwell)) != well))
		return NULL;
	if (!lvs_fast_may_skip(ns, lvs_family(af), offload.kind))
		return NULL;
	return rcu_dereference(f->path[offload.path]);
}

/* ---------------------------------------------------------------- the hook -- */

static __always_inline bool lvs_fast_fits(const struct sk_buff *skb, u32 len, u32 mtu)
{
	if (likely(len <= mtu))
		return true;
	/* GSO segments the packets that GRO has merged. */
	return skb_is_gso(skb) && skb_shinfo(skb)->gso_type && skb_gso_validate_network_len(skb, mtu);
}

/* Are both headers usual ones of @proto, whole, and in the linear part?  Changes no byte. */
static __always_inline bool lvs_fast_parse(struct sk_buff *skb, u8 af, u8 proto, struct lvs_pkt *p)
{
	const u32 both = (af == AF_INET ? sizeof(struct iphdr) : sizeof(struct ipv6hdr)) + lvs_l4_header(proto);

	if (unlikely(!pskb_may_pull(skb, both)))
		return false;
	if (af == AF_INET ? !lvs_parse_head4((const void *)skb->data, 0, skb->len, p) :
			    !lvs_parse_head6((const void *)skb->data, 0, skb->len, p))
		return false;
	return likely(p->proto == proto && p->end >= both);
}

/* Builds the context for functions of the slow path.  It parses the packet again: passing the
 * address of the caller's struct lvs_pkt would force that struct into memory for every packet. */
static __always_inline void lvs_fast_ctx(struct lvs_ctx *x, struct sk_buff *skb, const struct lvs_conn *cp)
{
	*x = (struct lvs_ctx){ .ns = cp->ns, .skb = skb, .hook = NF_INET_LOCAL_IN, .fast = true };
	lvs_fast_parse(skb, cp->af, cp->proto, &x->pkt);
}

static noinline void lvs_fast_renew(struct sk_buff *skb, struct lvs_conn *cp, bool reply)
{
	struct lvs_ctx x;

	lvs_fast_ctx(&x, skb, cp);
	lvs_conn_packet(&x, cp, reply ? LVS_DIR_OUT : LVS_DIR_IN);
}

/* Calls lvs_conn_packet() only when lastuse needs an update. */
static __always_inline void lvs_fast_update_conn(struct sk_buff *skb, struct lvs_conn *cp, bool reply)
{
	if (unlikely((u32)jiffies - READ_ONCE(cp->lastuse) >= LVS_LASTUSE_STEP))
		lvs_fast_renew(skb, cp, reply);
}

static __always_inline void lvs_fast_decrement_ttl(struct sk_buff *skb, u8 af)
{
	if (af == AF_INET)
		ip_decrease_ttl((struct iphdr *)skb->data);
	else
		((struct ipv6hdr *)skb->data)->hop_limit--;
}

/* All checks have passed: rewrites the packet and sends it by @dst. */
static __always_inline unsigned int lvs_fast_forward(struct lvs_netns *ns, struct sk_buff *skb,
						     const struct lvs_pkt *p, struct lvs_conn *cp, u8 af,
						     struct dst_entry *dst, bool reply, bool fullnat, u32 hash)
{
	bool masq = reply || fullnat || lvs_conn_fwd(cp) == IP_VS_CONN_F_MASQ;

	/* The frame may have been padded. */
	if (unlikely(skb->len != p->end) && pskb_trim_rcsum(skb, p->end))
		return NF_DROP;
	if (unlikely(!lvs_writable(skb, p->l4 + (masq ? lvs_l4_header(p->proto) : 0))))
		return NF_DROP;
	if (p->proto == IPPROTO_TCP && unlikely(READ_ONCE(cp->flags) & LVS_CONN_LATE) &&
	    !lvs_shift_skb(skb, p->l4, cp, reply))
		return NF_DROP;
	this_cpu_inc(cp->dest->stats->fast);
	lvs_ip_received(ns->net, skb, af);
	lvs_ip_sent(ns->net, skb, af, dst, reply && !fullnat);
	lvs_fast_update_conn(skb, cp, reply);
	lvs_fast_decrement_ttl(skb, af);
	if (reply) {
		lvs_count_out(cp->dest, p->end);
		if (fullnat && p->proto == IPPROTO_TCP)
			lvs_conn_follow(cp, (const struct tcphdr *)(skb->data + p->l4));
		if (af == AF_INET && !fullnat && READ_ONCE(ns->net->ipv4.sysctl_ip_fwd_update_priority))
			skb->priority = rt_tos2priority(ip_hdr(skb)->tos);
		lvs_rewrite_headers(skb, p, af, lvs_end_addr(cp, af, LVS_VIRTUAL), cp->vport,
				    lvs_delta_invert(cp->in), true);
	} else {
		lvs_count_in(cp->dest, p->end);
		if (masq)
			lvs_rewrite_headers(skb, p, af, lvs_end_addr(cp, af, LVS_REAL), cp->dport, cp->in, false);
	}
	if (fullnat)
		lvs_rewrite_client(skb, p, af, cp, reply);
	return lvs_fast_send(skb, dst, af, hash);
}

/* Like lvs_fast_forward(), but encapsulates the packet. */
static noinline unsigned int lvs_fast_tunnel(struct sk_buff *skb, struct lvs_conn *cp)
{
	struct lvs_ctx x;

	lvs_fast_ctx(&x, skb, cp);
	if (unlikely(skb->len != x.pkt.end) && pskb_trim_rcsum(skb, x.pkt.end))
		return NF_DROP;
	this_cpu_inc(cp->dest->stats->fast);
	lvs_ip_received(x.ns->net, skb, cp->af);
	lvs_count_in(cp->dest, x.pkt.end);
	lvs_fast_update_conn(skb, cp, false);
	return lvs_xmit_tunnel(&x, cp);
}

/* A mark may select another route.  Tunnel metadata is attached as a dst. */
static __always_inline bool lvs_fast_usual_skb(const struct sk_buff *skb)
{
	return likely(skb->pkt_type == PACKET_HOST && !skb->mark && !skb_dst(skb) && !skb_nfct(skb) &&
		      !skb_vlan_tag_present(skb) && !skb_shared(skb));
}

/* Each early return needs unlikely(), or gcc optimises the forwarding code for size. */
static __always_inline unsigned int lvs_fast_try(struct lvs_netns *ns, struct sk_buff *skb, struct lvs_conn *cp,
						 union lvs_offload offload, u32 hash, u8 af, u8 proto, bool reply, bool fullnat)
{
	const struct lvs_fast_path *path;
	const struct lvs_route *rt;
	struct dst_entry *dst;
	bool tunnel = !reply && !fullnat && lvs_conn_fwd(cp) == IP_VS_CONN_F_TUNNEL;
	u8 outer = tunnel ? cp->daf : af;
	struct lvs_pkt p;
	u32 cookie, mtu;

	if (!lvs_fast_usual_skb(skb) || !lvs_fast_parse(skb, af, proto, &p) || unlikely(p.ttl <= 1) ||
	    !lvs_flow_is(cp, &p, af, reply, fullnat))
		return NF_ACCEPT;
	/* ip_rcv() drops a packet whose sum is wrong. */
	if (af == AF_INET && unlikely(ip_fast_csum(skb->data, 5)))
		return NF_ACCEPT;
	path = lvs_offload_path(ns, cp, offload, af, reply);
	if (unlikely(!path || path->iif != skb->dev->ifindex || !lvs_fast_steady(skb, &p, cp)))
		return NF_ACCEPT;
	if (reply) {
		dst = path->dst;
		cookie = path->cookie;
		mtu = path->mtu;
	} else {
		rt = rcu_dereference(cp->dest->route);	/* the slow path has made it */
		if (unlikely(!rt))
			return NF_ACCEPT;
		dst = rt->dst;
		cookie = rt->cookie;
		mtu = rt->mtu;
	}
	if (unlikely(!lvs_dst_holds(dst, cookie, outer)))
		return NF_ACCEPT;
	if (outer != AF_INET)
		mtu = dst_mtu(dst);
	if (unlikely(tunnel)) {
		/* Rules of the other family see the outer packet. */
		if (outer != af && !lvs_fast_may_skip(ns, lvs_family(outer), offload.kind))
			return NF_ACCEPT;
		if (!lvs_fast_fits(skb, p.end, lvs_tunnel_mtu(cp->dest, mtu)))
			return NF_ACCEPT;
		return lvs_fast_tunnel(skb, cp);
	}
	if (!lvs_fast_fits(skb, p.end, mtu))
		return NF_ACCEPT;
	return lvs_fast_forward(ns, skb, &p, cp, af, dst, reply, fullnat, hash);
}

/*
 * Family, protocol, direction and full NAT are constants in each copy of lvs_fast_try(), which makes it
 * shorter.  The copies are not in the hook, so that packets of other flows do not pay
 * for their stack frame.
 */
#define LVS_FAST_TRY(name, af, proto, fullnat)							\
	static noinline __flatten unsigned int name(struct lvs_netns *ns, struct sk_buff *skb,	\
						    struct lvs_conn *cp, union lvs_offload offload,	\
						    u32 hash)					\
	{											\
		if (offload.kind & LVS_OFFLOAD_REPLY)						\
			return lvs_fast_try(ns, skb, cp, offload, hash, af, proto, true, fullnat);	\
		return lvs_fast_try(ns, skb, cp, offload, hash, af, proto, false, fullnat);	\
	}

LVS_FAST_TRY(lvs_fast_tcp4, AF_INET, IPPROTO_TCP, false)
LVS_FAST_TRY(lvs_fast_udp4, AF_INET, IPPROTO_UDP, false)
LVS_FAST_TRY(lvs_fast_sctp4, AF_INET, IPPROTO_SCTP, false)
LVS_FAST_TRY(lvs_fast_tcp6, AF_INET6, IPPROTO_TCP, false)
LVS_FAST_TRY(lvs_fast_udp6, AF_INET6, IPPROTO_UDP, false)
LVS_FAST_TRY(lvs_fast_sctp6, AF_INET6, IPPROTO_SCTP, false)
LVS_FAST_TRY(lvs_fast_fullnat_tcp4, AF_INET, IPPROTO_TCP, true)
LVS_FAST_TRY(lvs_fast_fullnat_udp4, AF_INET, IPPROTO_UDP, true)
LVS_FAST_TRY(lvs_fast_fullnat_tcp6, AF_INET6, IPPROTO_TCP, true)
LVS_FAST_TRY(lvs_fast_fullnat_udp6, AF_INET6, IPPROTO_UDP, true)

static __always_inline unsigned int lvs_fast_other(const struct lvs_fast_device *d)
{
	this_cpu_inc(d->tally->others);
	return NF_ACCEPT;
}

static __always_inline unsigned int lvs_fast(const struct lvs_fast_device *d, struct sk_buff *skb, u8 af)
{
	const u32 at = af == AF_INET ? offsetof(struct iphdr, saddr) : offsetof(struct ipv6hdr, saddr);
	const u32 words = af == AF_INET ? 1 : 4;
	const struct lvs_fast *f = d->fast;
	const struct lvs_flowtable *flows = rcu_dereference(f->flows);
	const struct lvs_flow *flow;
	union lvs_offload offload;
	struct lvs_conn *cp;
	const __be32 *addr;
	u64 hash;

	if (unlikely(skb_headlen(skb) < at + 4 * (2 * words + 1)))
		return lvs_fast_other(d);
	addr = (const __be32 *)(skb->data + at);
	hash = lvs_flow_hash(f, af, addr, addr + words, (__force u32)addr[2 * words]);
	flow = &flows->at[hash >> flows->shift];
	if (READ_ONCE(flow->tag) != lvs_flow_tag(hash))
		return lvs_fast_other(d);
	cp = rcu_dereference_raw(flow->cp);
	if (unlikely((unsigned long)cp <= LVS_FLOW_BUSY))
		return lvs_fast_other(d);
	offload.all = READ_ONCE(flow->offload.all);
	smp_rmb();	/* pairs with lvs_flow_write() */
	/* Check the expiry early: every packet of a slow flow finds its offload expired. */
	if (unlikely(READ_ONCE(flow->cp) != cp || lvs_offload_is_over(offload)))
		return lvs_fast_other(d);
	this_cpu_inc(d->tally->offloaded);
	if (READ_ONCE(cp->flags) & LVS_CONN_FULLNAT) {
		if (cp->proto == IPPROTO_UDP)
			return (af == AF_INET ? lvs_fast_fullnat_udp4 : lvs_fast_fullnat_udp6)(f->ns, skb, cp, offload, (u32)hash);
		return (af == AF_INET ? lvs_fast_fullnat_tcp4 : lvs_fast_fullnat_tcp6)(f->ns, skb, cp, offload, (u32)hash);
	}
	if (cp->proto == IPPROTO_UDP)
		return (af == AF_INET ? lvs_fast_udp4 : lvs_fast_udp6)(f->ns, skb, cp, offload, (u32)hash);
	if (likely(cp->proto == IPPROTO_TCP))
		return (af == AF_INET ? lvs_fast_tcp4 : lvs_fast_tcp6)(f->ns, skb, cp, offload, (u32)hash);
	return (af == AF_INET ? lvs_fast_sctp4 : lvs_fast_sctp6)(f->ns, skb, cp, offload, (u32)hash);
}

unsigned int lvs_fast_hook(void *priv, struct sk_buff *skb, const struct nf_hook_state *state)
{
	if (likely(skb->protocol == htons(ETH_P_IP)))
		return lvs_fast(priv, skb, AF_INET);
	if (skb->protocol == htons(ETH_P_IPV6))
		return lvs_fast(priv, skb, AF_INET6);
	return lvs_fast_other(priv);
}
