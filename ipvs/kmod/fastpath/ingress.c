// SPDX-License-Identifier: GPL-2.0
/* The hook on the device; fastpath.h explains it.  Each early return needs unlikely(), or gcc optimises the rest for size. */
#include <net/xfrm.h>

#include "conn/conn.h"
#include "fastpath/ingress.h"
#include "fastpath/routing.h"
#include "fastpath/way.h"
#include "fastpath/xmit.h"
#include "packet/drop.h"
#include "packet/fullnat.h"
#include "packet/mangle.h"
#include "packet/relay.h"
#include "packet/tunnel.h"
#include "table/health.h"
#include "table/stats.h"

/* ------------------------------------------------------------- the packet -- */

/* A mark may select another route.  Tunnel metadata is attached as a dst. */
static __always_inline bool lvs_fast_usual_skb(const struct sk_buff *skb)
{
	return likely(skb->pkt_type == PACKET_HOST && !(skb->mark | skb->_skb_refdst | skb_get_nfct(skb)) &&
		      !skb->ipvs_property && !secpath_exists(skb) && !skb_vlan_tag_present(skb) && !skb_shared(skb));
}

/* Source, destination and ports, if the IP header is a usual one. */
static __always_inline const __be32 *lvs_fast_addresses(const struct sk_buff *skb, u8 af)
{
	return (const __be32 *)(skb->data + (af == AF_INET ? offsetof(struct iphdr, saddr) : offsetof(struct ipv6hdr, saddr)));
}

static __always_inline u8 lvs_fast_protocol(const struct sk_buff *skb, u8 af)
{
	return af == AF_INET ? ((const struct iphdr *)skb->data)->protocol : ((const struct ipv6hdr *)skb->data)->nexthdr;
}

/* ip_fast_csum() has a loop, and makes the compiler forget all that it has read. */
static __always_inline bool lvs_ip_sum_is_right(const void *header)
{
	const u32 *w = header;
	u64 sum = (u64)w[0] + w[1] + w[2] + w[3] + w[4];

	return !csum_fold((__force __wsum)((sum + ror64(sum, 32)) >> 32));
}

static __always_inline bool lvs_fast_parse(const struct sk_buff *skb, u8 af, struct lvs_pkt *p)
{
	return af == AF_INET ? lvs_parse_head4((const void *)skb->data, 0, skb->len, p) :
			       lvs_parse_head6((const void *)skb->data, 0, skb->len, p);
}

/* Does what ip_rcv() does.  True: both headers are usual ones of @proto, whole and writable. */
static __always_inline bool lvs_fast_receive(struct sk_buff *skb, u8 af, u8 proto, struct lvs_pkt *p)
{
	const u32 both = (af == AF_INET ? sizeof(struct iphdr) : sizeof(struct ipv6hdr)) + lvs_l4_header(proto);

	if (unlikely(!lvs_fast_usual_skb(skb) || !lvs_writable(skb, both)) ||
	    unlikely(lvs_fast_protocol(skb, af) != proto) || !lvs_fast_parse(skb, af, p))
		return false;
	if (unlikely(p->end < both || p->ttl <= 1 || (af == AF_INET && !lvs_ip_sum_is_right(skb->data))))
		return false;
	p->proto = proto;	/* a constant */
	skb->transport_header = (u16)(skb->network_header + p->l4);
	/* The frame may have been padded. */
	return likely(skb->len == p->end) || !pskb_trim_rcsum(skb, p->end);
}

/* @known: the MTU that @dst had at first.  The kernel changes a path MTU in place, and any MTU of IPv6. */
static __always_inline u32 lvs_fast_mtu(const struct dst_entry *dst, u8 af, u32 known)
{
	return af == AF_INET && likely(!container_of(dst, struct rtable, dst)->rt_pmtu) ? known : dst_mtu(dst);
}

static __always_inline bool lvs_fast_fits(const struct sk_buff *skb, u32 mtu)
{
	if (likely(skb->len <= mtu))
		return true;
	/* GSO segments the packets that GRO has merged. */
	return skb_is_gso(skb) && skb_shinfo(skb)->gso_type && skb_gso_validate_network_len(skb, mtu);
}

/* ------------------------------------------------- calls of the slow path -- */

/* Parses the packet again: passing the caller's struct lvs_pkt would force it into memory for every packet. */
static __always_inline void lvs_fast_ctx(struct lvs_ctx *x, struct lvs_netns *ns, struct sk_buff *skb, u8 af)
{
	memset(x, 0, offsetof(struct lvs_ctx, pkt));
	x->ns = ns;
	x->skb = skb;
	x->hook = NF_INET_LOCAL_IN;
	x->fast = true;
	lvs_fast_parse(skb, af, &x->pkt);
}

static noinline __flatten void lvs_fast_update(struct sk_buff *skb, struct lvs_conn *cp, bool reply)
{
	struct lvs_ctx x __uninitialized;

	lvs_fast_ctx(&x, cp->ns, skb, cp->af);
	lvs_conn_packet(&x, cp, reply ? LVS_DIR_OUT : LVS_DIR_IN);
}

/* NULL: the packet takes the slow path.  An error: it was dropped, and is freed. */
static noinline __flatten struct lvs_conn *lvs_fast_begin(struct lvs_fast *f, struct sk_buff *skb, u8 af, u32 hash)
{
	struct lvs_ctx x __uninitialized;
	unsigned int verdict;
	struct lvs_conn *cp;

	lvs_fast_ctx(&x, f->ns, skb, af);
	x.hash = hash;
	cp = af == AF_INET ? lvs_routing_begin(f, &x, AF_INET, &verdict) : lvs_routing_begin(f, &x, AF_INET6, &verdict);
	return cp || verdict == NF_ACCEPT ? cp : ERR_PTR(-ECONNREFUSED);
}

/* Tunnels, and full NAT whenever the connection changes.  The packet leaves by @dst and its neighbour @n. */
static noinline unsigned int lvs_fast_hand_over(struct sk_buff *skb, struct lvs_conn *cp, struct dst_entry *dst,
						struct neighbour *n, bool reply, bool begun)
{
	struct lvs_ctx x __uninitialized;

	lvs_fast_ctx(&x, cp->ns, skb, cp->af);
	x.begun = begun;
	x.route = dst;
	x.neighbour = n;
	memset(skb->cb, 0, sizeof(skb->cb));
	if (reply)
		return lvs_fullnat_reply_by(&x, cp, dst);
	lvs_count_in(cp->dest, skb->len);
	if (unlikely(READ_ONCE(cp->flags) & LVS_CONN_LATE) && !lvs_shift_skb(skb, x.pkt.l4, cp, false))
		return lvs_drop_received(skb, SKB_DROP_REASON_PKT_TOO_SMALL);
	if (READ_ONCE(cp->flags) & LVS_CONN_FULLNAT)
		return lvs_fullnat_request(&x, cp);
	if (!begun)
		lvs_conn_packet(&x, cp, LVS_DIR_IN);
	return lvs_xmit_tunnel(&x, cp);
}

/* -------------------------------------------------------------- forwarding -- */

/* All checks have passed: rewrites the packet and sends it by @dst to @n.  @flags are those of @cp. */
static __always_inline unsigned int lvs_fast_forward(struct net *net, struct sk_buff *skb, const struct lvs_pkt *p,
						     struct lvs_conn *cp, u32 flags, struct dst_entry *dst,
						     struct neighbour *n, bool reply)
{
	const bool fullnat = flags & LVS_CONN_FULLNAT;
	const u8 af = p->af;

	if (p->proto == IPPROTO_TCP && unlikely(flags & LVS_CONN_LATE) && !lvs_shift_skb(skb, p->l4, cp, reply))
		return lvs_drop_received(skb, SKB_DROP_REASON_PKT_TOO_SMALL);
	lvs_ip_sent(net, skb, af, dst, reply && !fullnat);
	if (af == AF_INET)
		ip_decrease_ttl((struct iphdr *)skb->data);
	else
		((struct ipv6hdr *)skb->data)->hop_limit--;
	if (reply) {
		lvs_count_out(cp->dest, p->end);
		if (af == AF_INET && !fullnat && READ_ONCE(net->ipv4.sysctl_ip_fwd_update_priority))
			skb->priority = rt_tos2priority(((struct iphdr *)skb->data)->tos);
		lvs_rewrite_headers(skb, p, af, lvs_end_addr(cp, af, LVS_VIRTUAL), cp->vport, lvs_delta_invert(cp->in), true);
	} else {
		lvs_count_in(cp->dest, p->end);
		if ((flags & IP_VS_CONN_F_FWD_MASK) == IP_VS_CONN_F_MASQ)
			lvs_rewrite_headers(skb, p, af, lvs_end_addr(cp, af, LVS_REAL), cp->dport, cp->in, false);
	}
	if (fullnat)
		lvs_rewrite_client(skb, p, af, cp, reply);
	return lvs_fast_send(skb, dst, n, af, cp);
}

/* May a packet that begins or ends something take @way?  Retries and the reuse of a port are left to the slow path. */
static __always_inline bool lvs_fast_may_change(const struct lvs_way *way, u8 proto, u8 tcp, u32 flags, bool reply)
{
	if (unlikely(way->key.kind == LVS_WAY_STEADY || proto == IPPROTO_SCTP || flags & LVS_CONN_LATE))
		return false;
	if (tcp & LVS_TCP_SYN && (!reply || way->key.kind != LVS_WAY_CLEAR))
		return false;
	return !(tcp & LVS_TCP_RST && flags & LVS_CONN_UNANSWERED);
}

/* The route of @way, if the reply can leave by it; else NULL. */
static __always_inline struct dst_entry *lvs_fast_to_client(const struct sk_buff *skb, const struct lvs_way *way, u8 af)
{
	return lvs_fast_fits(skb, min(way->hop.mtu, lvs_fast_mtu(way->dst, af, way->hop.mtu))) ? way->dst : NULL;
}

/* The route of @way or else that of @dest, if the request can leave by it; else NULL.  @af is the family of @dest. */
static __always_inline struct dst_entry *lvs_fast_to_server(const struct net *net, const struct sk_buff *skb,
							    const struct lvs_way *way, const struct lvs_dest *dest,
							    u8 af, u32 fwd)
{
	struct dst_entry *dst = way->dst;
	u32 mtu;

	if (likely(!dst)) {
		const struct lvs_route *rt = lvs_route_shared(net, dest, af, fwd);

		if (unlikely(!rt))
			return NULL;
		dst = rt->dst;
		mtu = lvs_fast_mtu(dst, af, rt->mtu);
	} else {
		mtu = dst_mtu(dst);
	}
	return lvs_fast_fits(skb, fwd == IP_VS_CONN_F_TUNNEL ? lvs_tunnel_mtu(dest, mtu) : mtu) ? dst : NULL;
}

/* @begun: this packet has made @cp.  NF_ACCEPT: nothing has changed. */
static __always_inline unsigned int lvs_fast_try(struct lvs_fast *f, struct sk_buff *skb, const struct lvs_pkt *p,
						 struct lvs_conn *cp, bool reply, bool begun)
{
	enum { WELL = LVS_SERVER_AVAILABLE, UNWELL = LVS_SERVER_SILENT };
	const u32 looks = LVS_CONN_GATED | LVS_CONN_HEADER_DUE | LVS_CONN_QUERY;
	const u32 flags = READ_ONCE(cp->flags), fwd = flags & IP_VS_CONN_F_FWD_MASK;
	const u8 af = p->af, tcp = p->proto == IPPROTO_TCP ? skb->data[p->l4 + LVS_TCP_FLAGS] : 0;
	struct lvs_dest *dest = cp->dest;
	struct net *net = f->ns->net;
	struct dst_entry *dst = NULL;
	const struct lvs_way *way;
	bool is_steady, updates;
	struct neighbour *n;

	if (unlikely(flags & LVS_FAST_NOT || !dest || (READ_ONCE(dest->server.flags) & (WELL | UNWELL)) != WELL ||
		     (reply && (fwd != IP_VS_CONN_F_MASQ || READ_ONCE(cp->is_narrow)))))
		return NF_ACCEPT;
	way = lvs_way_of(f, cp, skb, af, reply);
	if (unlikely(!way)) {
		lvs_routing_renew(f, skb, cp, reply);
		way = lvs_way_of(f, cp, skb, af, reply);
		if (!way)
			return NF_ACCEPT;
	}
	if (reply)
		dst = lvs_fast_to_client(skb, way, af);
	else if (likely(fwd == IP_VS_CONN_F_MASQ || fwd == IP_VS_CONN_F_DROUTE))
		dst = lvs_fast_to_server(net, skb, way, dest, af, fwd);
	else if (fwd == IP_VS_CONN_F_TUNNEL)
		dst = lvs_fast_to_server(net, skb, way, dest, cp->daf, fwd);
	is_steady = !(flags & (reply ? looks | LVS_CONN_UNANSWERED : looks)) && lvs_fast_is_steady(skb, p, tcp, cp);
	if (reply && p->proto == IPPROTO_UDP && lvs_relay_is_doubtful(cp, flags))
		is_steady = false;
	if (unlikely(!dst) || (!is_steady && !begun && !lvs_fast_may_change(way, p->proto, tcp, flags, reply)))
		return NF_ACCEPT;
	if (reply)
		n = lvs_neighbour(dst, lvs_end_addr(cp, af, LVS_CLIENT), af);
	else
		n = lvs_neighbour(dst, dest->server.addr.ip6, fwd == IP_VS_CONN_F_TUNNEL ? cp->daf : af);
	if (unlikely(!n))
		return NF_ACCEPT;

	this_cpu_inc(dest->stats->fast);
	lvs_ip_received(net, skb, af);
	updates = !is_steady || (u32)jiffies - READ_ONCE(cp->lastuse) >= LVS_LASTUSE_STEP;
	if (fwd == IP_VS_CONN_F_TUNNEL || (updates && flags & LVS_CONN_FULLNAT))
		return lvs_fast_hand_over(skb, cp, dst, n, reply, begun);
	if (reply && p->proto == IPPROTO_TCP && flags & LVS_CONN_FULLNAT)
		lvs_conn_follow(cp, (const struct tcphdr *)(skb->data + p->l4));
	if (reply && p->proto == IPPROTO_UDP)
		lvs_dest_datagram_received(dest);
	if (!begun && updates)
		lvs_fast_update(skb, cp, reply);
	return lvs_fast_forward(net, skb, p, cp, flags, dst, n, reply);
}

/* ---------------------------------------------------------------- the hook -- */

/* Looks in the order of the slow path: for a request, a reply, and a service. */
static __always_inline unsigned int lvs_fast_packet(struct lvs_fast *f, struct sk_buff *skb, u8 af, u8 proto, bool is_virtual)
{
	unsigned int verdict;
	struct lvs_conn *cp = NULL;
	const __be32 *from, *to;
	bool begun = false;
	struct lvs_pkt p __uninitialized;
	u32 hash = 0;

	if (!lvs_fast_receive(skb, af, proto, &p))
		return NF_ACCEPT;
	from = lvs_fast_addresses(skb, af);
	to = from + (af == AF_INET ? 1 : 4);
	if (is_virtual)
		cp = lvs_conn_find_hash(f->ns, af, proto, from, p.sport, to, p.dport, &hash);
	if (!cp) {
		cp = lvs_conn_find_out(f->ns, af, proto, from, p.sport, to, p.dport);
		if (cp)
			return lvs_fast_try(f, skb, &p, cp, true, false);
		if (!is_virtual || proto == IPPROTO_SCTP || (proto == IPPROTO_TCP && !(skb->data[p.l4 + LVS_TCP_FLAGS] & LVS_TCP_SYN)))
			return NF_ACCEPT;
		cp = lvs_fast_begin(f, skb, af, hash);
		if (IS_ERR_OR_NULL(cp))
			return cp ? NF_STOLEN : NF_ACCEPT;
		begun = true;
	}
	verdict = lvs_fast_try(f, skb, &p, cp, false, begun);
	if (unlikely(verdict == NF_ACCEPT) && begun)
		WRITE_ONCE(cp->way[false], LVS_CONN_JUST_BEGUN);
	return verdict;
}

static __always_inline unsigned int lvs_fast_count(const struct lvs_fast_device *d, u8 af, unsigned int verdict)
{
	if (likely(verdict != NF_ACCEPT)) {
		this_cpu_inc(d->tally->taken);
		return verdict;
	}
	this_cpu_inc(d->tally->others);
	this_cpu_ptr(d->tally)->version[lvs_family(af)] = lvs_fast_version(d->fast, af);
	smp_rmb();	/* pairs with lvs_fast_changed() */
	return NF_ACCEPT;
}

/*
 * Family and protocol are constants in each copy.  The copies are not in the hook, so that foreign packets do not pay for
 * their stack frame.
 */
#define LVS_FAST_COPY(name, af, proto)									\
	static noinline __flatten unsigned int name(const struct lvs_fast_device *d, struct sk_buff *skb,	\
						    bool is_virtual)					\
	{												\
		return lvs_fast_count(d, af, lvs_fast_packet(d->fast, skb, af, proto, is_virtual));	\
	}

LVS_FAST_COPY(lvs_fast_tcp4, AF_INET, IPPROTO_TCP)
LVS_FAST_COPY(lvs_fast_udp4, AF_INET, IPPROTO_UDP)
LVS_FAST_COPY(lvs_fast_sctp4, AF_INET, IPPROTO_SCTP)
LVS_FAST_COPY(lvs_fast_tcp6, AF_INET6, IPPROTO_TCP)
LVS_FAST_COPY(lvs_fast_udp6, AF_INET6, IPPROTO_UDP)
LVS_FAST_COPY(lvs_fast_sctp6, AF_INET6, IPPROTO_SCTP)

static __always_inline unsigned int lvs_fast_other(const struct lvs_fast_device *d)
{
	this_cpu_inc(d->tally->others);
	return NF_ACCEPT;
}

static __always_inline unsigned int lvs_fast(const struct lvs_fast_device *d, struct sk_buff *skb, u8 af)
{
	const u32 words = af == AF_INET ? 1 : 4;
	const __be32 *to = lvs_fast_addresses(skb, af) + words;
	const __be16 *ports = (const __be16 *)(to + words);
	bool is_virtual;
	u8 proto;

	if (unlikely(skb_headlen(skb) < (af == AF_INET ? sizeof(struct lvs_usual4) : sizeof(struct lvs_usual6))))
		return lvs_fast_other(d);
	is_virtual = test_bit(lvs_fast_end_bit(af, to, ports[1]), d->fast->ends);
	if (!is_virtual && !lvs_conn_table_may_be_reply(&d->fast->ns->conns, ports[0]))
		return lvs_fast_other(d);
	proto = lvs_fast_protocol(skb, af);
	if (proto == IPPROTO_TCP)
		return (af == AF_INET ? lvs_fast_tcp4 : lvs_fast_tcp6)(d, skb, is_virtual);
	if (proto == IPPROTO_UDP)
		return (af == AF_INET ? lvs_fast_udp4 : lvs_fast_udp6)(d, skb, is_virtual);
	return (af == AF_INET ? lvs_fast_sctp4 : lvs_fast_sctp6)(d, skb, is_virtual);
}

unsigned int lvs_fast_hook(void *priv, struct sk_buff *skb, const struct nf_hook_state *state)
{
	if (likely(skb->protocol == htons(ETH_P_IP)))
		return lvs_fast(priv, skb, AF_INET);
	if (skb->protocol == htons(ETH_P_IPV6))
		return lvs_fast(priv, skb, AF_INET6);
	return lvs_fast_other(priv);
}
