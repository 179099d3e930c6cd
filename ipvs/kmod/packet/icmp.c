// SPDX-License-Identifier: GPL-2.0
/*
 * ICMP errors about packets that we have forwarded.  There are three kinds:
 *  - An error from the client's side quotes a reply (virtual -> client).  We
 *    translate it and forward it to the server of the connection.
 *  - An error from the server's side quotes a request (client -> real).  We
 *    translate it back, as if the virtual address had sent it.
 *  - An error from the path of a tunnel quotes our outer packet.  We send the
 *    client a new error about the packet that the client sent.
 */
#include <linux/netfilter_ipv4.h>
#include <linux/netfilter_ipv6.h>
#include <net/icmp.h>
#include <net/inet_hashtables.h>
#include <net/ip6_checksum.h>
#include <net/ip6_route.h>
#include <net/route.h>

#include "conn/conn.h"
#include "late/hooks.h"
#include "lib/bytes.h"
#include "packet/drop.h"
#include "packet/fullnat.h"
#include "packet/icmp.h"
#include "packet/ipsec.h"
#include "packet/new_conn.h"
#include "packet/output.h"
#include "packet/retry.h"
#include "packet/tunnel.h"
#include "packet/xmit.h"
#include "table/route.h"
#include "table/stats.h"

static bool lvs_icmp_sum_ok(struct lvs_ctx *x)
{
	struct sk_buff *skb = x->skb;

	if (skb->ip_summed == CHECKSUM_UNNECESSARY || skb->ip_summed == CHECKSUM_PARTIAL)
		return true;
	if (x->pkt.af == AF_INET)
		return !nf_ip_checksum(skb, x->hook, x->pkt.l4, IPPROTO_ICMP);
	return !nf_ip6_checksum(skb, x->hook, x->pkt.l4, IPPROTO_ICMPV6);
}

static void lvs_icmp_sum(struct sk_buff *skb, const struct lvs_pkt *outer)
{
	u32 len = skb->len - outer->l4;

	if (outer->af == AF_INET) {
		struct icmphdr *h = (struct icmphdr *)(skb->data + outer->l4);

		h->checksum = 0;
		h->checksum = csum_fold(skb_checksum(skb, (int)outer->l4, (int)len, 0));
	} else {
		const struct ipv6hdr *ip = (const struct ipv6hdr *)(skb->data + outer->l3);
		struct icmp6hdr *h = (struct icmp6hdr *)(skb->data + outer->l4);

		h->icmp6_cksum = 0;
		h->icmp6_cksum = csum_ipv6_magic(&ip->saddr, &ip->daddr, len, IPPROTO_ICMPV6,
						 skb_checksum(skb, (int)outer->l4, (int)len, 0));
	}
	skb->ip_summed = CHECKSUM_NONE;
}

/* Replaces the address of the same host in the outer and in the quoted header.  @real: the error goes to the server. */
static bool lvs_icmp_rewrite(struct lvs_ctx *x, const struct lvs_quote *q,
			     const struct lvs_conn *cp, bool real)
{
	const __be32 *addr = lvs_conn_addr(cp, real ? LVS_REAL : LVS_VIRTUAL);
	bool ports = q->pkt.flags & LVS_PKT_PORTS;
	__be16 *p;

	if (skb_ensure_writable(x->skb, q->pkt.l4 + (ports ? 4 : 0)))
		return false;
	lvs_put_addr(x->skb, &x->pkt, addr, !real);
	lvs_put_addr(x->skb, &q->pkt, addr, real);
	if (ports) {
		p = (__be16 *)(x->skb->data + q->pkt.l4);
		p[real ? 0 : 1] = real ? cp->dport : cp->vport;
		if (READ_ONCE(cp->flags) & LVS_CONN_FULLNAT) {
			addr = real ? lvs_conn_source(cp) : lvs_conn_addr(cp, LVS_CLIENT);
			lvs_put_addr(x->skb, &x->pkt, addr, real);
			lvs_put_addr(x->skb, &q->pkt, addr, !real);
			p[real ? 1 : 0] = real ? cp->sport : cp->cport;
		}
	}
	lvs_icmp_sum(x->skb, &x->pkt);
	return true;
}

/* ------------------------------------------------------- towards the client -- */

static bool lvs_is_unreachable(const struct lvs_ctx *x, const struct lvs_quote *q)
{
	if (x->pkt.af == AF_INET)
		return q->type == ICMP_DEST_UNREACH && q->code != ICMP_FRAG_NEEDED;
	return q->type == ICMPV6_DEST_UNREACH;
}

static unsigned int lvs_icmp_back(struct lvs_ctx *x, const struct lvs_quote *q,
				  struct lvs_conn *cp)
{
	/* Check only once: the kernel stores a bad checksum in the skb, and a second check would pass. */
	bool sum_ok = lvs_icmp_sum_ok(x);

	if (sum_ok && lvs_is_unreachable(x, q) && lvs_retry_unreachable(x, q, cp))
		return lvs_drop(x, SKB_DROP_REASON_OTHERHOST);
	if (lvs_conn_fwd(cp) == IP_VS_CONN_F_MASQ && !sum_ok)
		return lvs_drop(x, SKB_DROP_REASON_ICMP_CSUM);
	if (lvs_conn_fwd(cp) == IP_VS_CONN_F_MASQ && !lvs_icmp_rewrite(x, q, cp, false))
		return lvs_drop(x, SKB_DROP_REASON_NOMEM);
	lvs_count_out(cp->dest, x->skb->len);
	if (lvs_conn_fwd(cp) == IP_VS_CONN_F_MASQ && !lvs_reroute(x))
		return lvs_drop(x, SKB_DROP_REASON_IP_OUTNOROUTES);
	x->skb->ipvs_property = 1;
	lvs_untrack(x->skb, cp);
	return NF_ACCEPT;
}

/* An error about our SYN or the PROXY header must quote the client's SYN. */
static bool lvs_icmp_hide_header(struct lvs_ctx *x, const struct lvs_quote *q, const struct lvs_conn *cp)
{
	u8 *seq;

	if (skb_ensure_writable(x->skb, q->pkt.l4 + 8))
		return false;
	seq = x->skb->data + q->pkt.l4 + 4;
	if (lvs_proxy_covers(lvs_conn_proxy(cp), lvs_conn_gate(cp), lvs_get32(seq)))
		lvs_put32(seq, lvs_conn_gate(cp)->seq);
	return true;
}

/* The error may quote the data of the client that had the port before. */
static bool lvs_icmp_passes_gate(const struct lvs_ctx *x, const struct lvs_quote *q, const struct lvs_conn *cp)
{
	u8 copy[4];
	const u8 *seq = lvs_peek(x->skb, q->pkt.l4 + 4, sizeof(copy), copy);

	return seq && lvs_gate_covers(lvs_conn_gate(cp), lvs_get32(seq));
}

static unsigned int lvs_icmp_back_fullnat(struct lvs_ctx *x, const struct lvs_quote *q, struct lvs_conn *cp)
{
	u32 flags = READ_ONCE(cp->flags);

	if (!lvs_fullnat_is_here(cp))
		return NF_ACCEPT;
	if (!(flags & IP_VS_CONN_F_HASHED)) {
		/* A local error may arrive while late/late.c holds its lock. */
		if (x->hook == NF_INET_LOCAL_IN && lvs_is_unreachable(x, q))
			lvs_late_unreachable(x, &q->pkt, cp);
		return lvs_drop(x, SKB_DROP_REASON_NETFILTER_DROP);
	}
	if (flags & LVS_CONN_GATED && !lvs_icmp_passes_gate(x, q, cp))
		return lvs_drop(x, SKB_DROP_REASON_TCP_INVALID_SEQUENCE);
	if (!lvs_icmp_sum_ok(x))
		return lvs_drop(x, SKB_DROP_REASON_ICMP_CSUM);
	if (flags & LVS_CONN_HEADER_DUE && !lvs_icmp_hide_header(x, q, cp))
		return lvs_drop(x, SKB_DROP_REASON_PKT_TOO_SMALL);
	if (lvs_is_unreachable(x, q) && lvs_retry_unreachable(x, q, cp))
		return lvs_drop(x, SKB_DROP_REASON_OTHERHOST);
	if (!lvs_icmp_rewrite(x, q, cp, false))
		return lvs_drop(x, SKB_DROP_REASON_NOMEM);
	lvs_count_out(cp->dest, x->skb->len);
	return lvs_fullnat_error(x, cp);
}

/* ------------------------------------------------------- towards the server -- */

static bool lvs_is_too_big_error(const struct lvs_ctx *x, const struct lvs_quote *q)
{
	if (x->pkt.af == AF_INET)
		return q->type == ICMP_DEST_UNREACH && q->code == ICMP_FRAG_NEEDED;
	return q->type == ICMPV6_PKT_TOOBIG;
}

static u32 lvs_quoted_mtu(struct lvs_ctx *x, const struct lvs_quote *q)
{
	u8 copy[8];
	const u8 *h = lvs_peek(x->skb, q->icmp, sizeof(copy), copy);

	if (!h)
		return 0;
	if (x->pkt.af == AF_INET)
		return (u32)h[6] << 8 | h[7];
	return (u32)h[4] << 24 | (u32)h[5] << 16 | (u32)h[6] << 8 | h[7];
}

/* Gives the kernel the path MTU for the quoted header at @l3.  False: the header is not whole. */
static bool lvs_update_pmtu(struct lvs_ctx *x, u32 l3, u32 mtu)
{
	struct net *net = x->ns->net;
	struct sk_buff *skb = x->skb;
	bool v4 = x->pkt.af == AF_INET;

	if (!pskb_may_pull(skb, l3 + (v4 ? sizeof(struct iphdr) : sizeof(struct ipv6hdr))))
		return false;
	/* The kernel reads the destination from the header at skb->data. */
	__skb_pull(skb, l3);
	if (v4)
		ipv4_update_pmtu(skb, net, mtu, 0, 0);
#if IS_ENABLED(CONFIG_IPV6)
	else
		ip6_update_pmtu(skb, net, htonl(mtu), 0, 0, sock_net_uid(net, NULL));
#endif
	__skb_push(skb, l3);
	return true;
}

/*
 * Full NAT to a server on this host.  Its socket has a route to a local address, which IPv4 does not cache and so never
 * invalidates.  The socket would learn the path MTU only after its timeouts, six seconds later.  So mark that route as stale.
 */
static void lvs_icmp_renew_route(const struct lvs_ctx *x, const struct lvs_conn *cp)
{
	struct sock *sk = inet_lookup_established(lvs_tcp_table(x->ns->net), *lvs_conn_source(cp), cp->sport, cp->daddr, cp->dport, 0);
	struct dst_entry *dst = sk && sk_fullsock(sk) ? sk_dst_get(sk) : NULL;

	if (dst)
		lvs_dst_make_stale(dst);
	dst_release(dst);
	if (sk)
		sock_gen_put(sk);
}

/* The server ignores an error that does not quote one of its own sequence numbers. */
static bool lvs_icmp_unshift(struct lvs_ctx *x, const struct lvs_quote *q, const struct lvs_conn *cp)
{
	u8 *seq;

	if (!lvs_icmp_sum_ok(x) || skb_ensure_writable(x->skb, q->pkt.l4 + 8))
		return false;
	seq = x->skb->data + q->pkt.l4 + 4;
	lvs_put32(seq, lvs_get32(seq) - lvs_conn_shift(cp)->seq);
	lvs_icmp_sum(x->skb, &x->pkt);
	return true;
}

static unsigned int lvs_icmp_send_on(struct lvs_ctx *x, const struct lvs_quote *q, struct lvs_conn *cp, struct dst_entry *dst)
{
	if (!lvs_decrement_ttl(x))
		return lvs_drop(x, SKB_DROP_REASON_IP_INHDR);
	if (lvs_too_big(x, dst_mtu(dst), true))
		return lvs_drop(x, SKB_DROP_REASON_PKT_TOO_BIG);
	if (!lvs_icmp_rewrite(x, q, cp, true) || skb_cow_head(x->skb, LL_RESERVED_SPACE(dst->dev)))
		return lvs_drop(x, SKB_DROP_REASON_NOMEM);
	lvs_untrack(x->skb, cp);
	x->skb->ignore_df = 1;
	return lvs_send(x, dst);
}

static unsigned int lvs_icmp_on(struct lvs_ctx *x, const struct lvs_quote *q,
				struct lvs_conn *cp)
{
	struct dst_entry *dst;
	unsigned int verdict;

	if (READ_ONCE(cp->flags) & LVS_CONN_LATE && !lvs_icmp_unshift(x, q, cp))
		return lvs_drop(x, SKB_DROP_REASON_ICMP_CSUM);
	if (lvs_conn_fwd(cp) != IP_VS_CONN_F_MASQ || !cp->dest) {
		lvs_count_in(cp->dest, x->skb->len);
		return lvs_xmit(x, cp);
	}
	if (!lvs_icmp_sum_ok(x))
		return lvs_drop(x, SKB_DROP_REASON_ICMP_CSUM);
	lvs_count_in(cp->dest, x->skb->len);
	WRITE_ONCE(cp->way[true], 0);	/* the route to the client may learn from the error */
	if (READ_ONCE(cp->flags) & LVS_CONN_FULLNAT && lvs_is_too_big_error(x, q) && lvs_fullnat_hides_mtu(lvs_quoted_mtu(x, q))) {
		WRITE_ONCE(cp->is_narrow, true);
		lvs_update_pmtu(x, q->pkt.l3, lvs_quoted_mtu(x, q));
		return lvs_drop(x, SKB_DROP_REASON_PKT_TOO_BIG);
	}
	dst = lvs_request_route(cp);
	if (!dst)
		return lvs_drop(x, SKB_DROP_REASON_IP_OUTNOROUTES);
	if (lvs_dst_is_local(dst, x->pkt.af)) {
		if (READ_ONCE(cp->flags) & LVS_CONN_FULLNAT && cp->af == AF_INET && cp->proto == IPPROTO_TCP && lvs_is_too_big_error(x, q))
			lvs_icmp_renew_route(x, cp);
		if (!lvs_icmp_rewrite(x, q, cp, true))
			return lvs_drop(x, SKB_DROP_REASON_NOMEM);
		x->skb->ipvs_property = 1;
		lvs_untrack(x->skb, cp);
		return NF_ACCEPT;
	}

	dst = lvs_ipsec_route_nat(x, cp, dst);
	if (!dst)
		return lvs_drop(x, SKB_DROP_REASON_XFRM_POLICY);
	verdict = lvs_icmp_send_on(x, q, cp, dst);
	lvs_ipsec_put(dst);
	return verdict;
}

/* ------------------------------------------------------- the path of a tunnel -- */

/* Updates the kernel's path MTU, and returns the MTU that the route has then. */
static u32 lvs_learn_mtu(struct lvs_ctx *x, const struct lvs_quote *q, struct lvs_conn *cp,
			 u32 mtu)
{
	struct lvs_pkt outer = { .af = q->tun_af, .proto = q->tun_proto, .daddr = q->tun_daddr, .dport = q->tun_port };
	struct dst_entry *dst;

	if (!lvs_update_pmtu(x, q->outer_l3, mtu))
		return mtu;

	WRITE_ONCE(cp->way[false], 0);
	lvs_route_refresh(cp->dest, &outer.saddr);
	dst = lvs_route_flow(cp->dest, &outer);
	return dst ? dst_mtu(dst) : mtu;
}

/* Does the client expect a path MTU error?  It does with IPv6, or if it has set DF. */
static bool lvs_wants_mtu(const struct lvs_ctx *x, const struct lvs_quote *q)
{
	u8 copy;
	const u8 *frag = lvs_peek(x->skb, q->pkt.l3 + 6, 1, &copy);

	return q->pkt.af == AF_INET6 || (frag && *frag & 0x40);
}

/* The error came over IPv6, and icmp_send() would read its route as one of IPv4. */
static bool lvs_route_as_ipv4(struct net *net, struct sk_buff *skb)
{
	struct flowi4 fl4 = { .daddr = ip_hdr(skb)->daddr };
	struct rtable *rt = ip_route_output_key(net, &fl4);

	if (IS_ERR(rt))
		return false;
	skb_dst_drop(skb);
	skb_dst_set(skb, &rt->dst);
	return true;
}

/* Strips all headers in front of the client's packet, and sends the client an error about it. */
static void lvs_icmp_to_client(struct lvs_ctx *x, const struct lvs_quote *q, bool too_big, u32 mtu)
{
	struct sk_buff *skb = x->skb;
	__be32 copy, rest = 0;
	const __be32 *h = lvs_peek(skb, q->icmp + 4, sizeof(copy), &copy);

	if (h)
		rest = *h;
	if (!pskb_pull(skb, q->pkt.l3))
		return;
	skb_reset_network_header(skb);
	if (q->pkt.af == AF_INET) {
		memset(IPCB(skb), 0, sizeof(*IPCB(skb)));
		skb->protocol = htons(ETH_P_IP);
		if (!pskb_may_pull(skb, sizeof(struct iphdr)) ||
		    !pskb_may_pull(skb, ip_hdrlen(skb)))
			return;
		skb_set_transport_header(skb, (int)ip_hdrlen(skb));
		if (x->pkt.af == AF_INET6 && !lvs_route_as_ipv4(x->ns->net, skb))
			return;
		if (too_big)
			icmp_send(skb, ICMP_DEST_UNREACH, ICMP_FRAG_NEEDED, htonl(mtu));
		else
			icmp_send(skb, q->type, q->code, rest);
		return;
	}
#if IS_ENABLED(CONFIG_IPV6)
	memset(IP6CB(skb), 0, sizeof(*IP6CB(skb)));
	skb->protocol = htons(ETH_P_IPV6);
	if (!pskb_may_pull(skb, sizeof(struct ipv6hdr)))
		return;
	/* icmpv6_send() needs no route, and would read one of IPv4 as one of IPv6. */
	if (x->pkt.af == AF_INET)
		skb_dst_drop(skb);
	if (too_big)
		icmpv6_send(skb, ICMPV6_PKT_TOOBIG, 0, mtu);
	else
		icmpv6_send(skb, ICMPV6_DEST_UNREACH, ICMPV6_ADDR_UNREACH, 0);
#endif
}

static bool lvs_is_our_tunnel(const struct lvs_quote *q, const struct lvs_conn *cp)
{
	const struct lvs_dest *d = cp->dest;

	if (lvs_conn_fwd(cp) != IP_VS_CONN_F_TUNNEL || !d || d->server.af != q->tun_af)
		return false;
	if (q->tun_proto == IPPROTO_UDP && q->tun_port != READ_ONCE(d->tun_port))
		return false;
	if (q->tun_af == AF_INET)
		return d->server.addr.ip == q->tun_daddr.ip;
	return !memcmp(&d->server.addr, &q->tun_daddr, sizeof(q->tun_daddr));
}

static unsigned int lvs_icmp_tunnel(struct lvs_ctx *x, struct lvs_quote *q)
{
	struct lvs_pkt *p = &q->pkt;
	struct lvs_conn *cp;
	bool too_big;
	u32 mtu = 0;

	if (x->hook != NF_INET_LOCAL_IN || !lvs_quote_enter_tunnel(x->skb, q) ||
	    !(p->flags & LVS_PKT_PORTS))
		return NF_ACCEPT;
	cp = lvs_conn_find_in(x->ns, p->af, p->proto, p->saddr.ip6, p->sport, p->daddr.ip6,
			      p->dport);
	if (!cp || !lvs_is_our_tunnel(q, cp))
		return NF_ACCEPT;
	if (!lvs_icmp_sum_ok(x))
		return lvs_drop(x, SKB_DROP_REASON_ICMP_CSUM);
	too_big = lvs_is_too_big_error(x, q);
	/* From an IPv6 tunnel, only "packet too big" is passed on to the client. */
	if (!too_big && x->pkt.af == AF_INET6)
		return lvs_drop(x, SKB_DROP_REASON_IP_OUTNOROUTES);
	if (too_big) {
		mtu = lvs_learn_mtu(x, q, cp, lvs_quoted_mtu(x, q));
		if (!lvs_wants_mtu(x, q))
			return lvs_drop(x, SKB_DROP_REASON_PKT_TOO_BIG);
		mtu = lvs_tunnel_mtu(cp->dest, mtu);
		if (mtu < (p->af == AF_INET ? 68 : IPV6_MIN_MTU))
			return lvs_drop(x, SKB_DROP_REASON_PKT_TOO_BIG);
	}
	if (lvs_is_unreachable(x, q) && lvs_retry_unreachable(x, q, cp))
		return lvs_drop(x, SKB_DROP_REASON_OTHERHOST);
	/* Count the quoted packet here.  The error for the client is counted when it leaves. */
	lvs_count_out(cp->dest, x->skb->len - q->pkt.l3);
	lvs_icmp_to_client(x, q, too_big, mtu);
	return lvs_drop(x, too_big ? SKB_DROP_REASON_PKT_TOO_BIG : SKB_DROP_REASON_IP_OUTNOROUTES);
}

/* With schedule_icmp, the quoted reply may create a connection; source and destination are swapped. */
static struct lvs_conn *lvs_icmp_schedule(struct lvs_ctx *x, const struct lvs_pkt *p,
					  unsigned int *verdict)
{
	struct lvs_ctx turned = { .ns = x->ns, .skb = x->skb, .hook = x->hook, .quoted = true };

	*verdict = NF_ACCEPT;
	if (!READ_ONCE(x->ns->sysctl.schedule_icmp) || x->hook == NF_INET_FORWARD)
		return NULL;
	turned.pkt = *p;
	turned.pkt.saddr = p->daddr;
	turned.pkt.daddr = p->saddr;
	turned.pkt.sport = p->dport;
	turned.pkt.dport = p->sport;
	return lvs_schedule(&turned, verdict);
}

unsigned int lvs_icmp(struct lvs_ctx *x)
{
	struct lvs_conn *cp = NULL;
	unsigned int verdict;
	struct lvs_pkt *p;
	struct lvs_quote q;

	switch (lvs_parse_icmp(x->skb, &x->pkt, &q)) {
	case LVS_ICMP_ERROR:
		break;
	case LVS_ICMP_SHORT:
		return lvs_drop(x, SKB_DROP_REASON_PKT_TOO_SMALL);
	default:
		return NF_ACCEPT;
	}
	if (!lvs_ipsec_admits(x))
		return NF_ACCEPT;
	p = &q.pkt;
	if (!(p->flags & LVS_PKT_PORTS))
		return lvs_icmp_tunnel(x, &q);
	cp = lvs_conn_find_out(x->ns, p->af, p->proto, p->daddr.ip6, p->dport, p->saddr.ip6,
			       p->sport);
	if (cp)
		return READ_ONCE(cp->flags) & LVS_CONN_FULLNAT ? lvs_icmp_back_fullnat(x, &q, cp) : lvs_icmp_back(x, &q, cp);
	/* Only errors from other hosts: a local error may arrive while late/late.c holds its lock. */
	if (READ_ONCE(x->ns->late) && x->hook == NF_INET_FORWARD && lvs_is_unreachable(x, &q) && lvs_late_unreachable(x, p, NULL))
		return lvs_drop(x, SKB_DROP_REASON_NETFILTER_DROP);
	if (lvs_divert_error(x, p))
		return NF_STOLEN;
	cp = lvs_conn_find_in(x->ns, p->af, p->proto, p->daddr.ip6, p->dport, p->saddr.ip6,
			      p->sport);
	if (cp && (lvs_conn_lacks_mark(cp, x->skb->mark) || (READ_ONCE(cp->flags) & LVS_CONN_FULLNAT && !lvs_fullnat_is_here(cp))))
		return NF_ACCEPT;
	/* An error about a bypass connection is on its way already. */
	if (cp && !cp->dest && x->hook == NF_INET_FORWARD)
		return NF_ACCEPT;
	if (!cp) {
		cp = lvs_icmp_schedule(x, p, &verdict);
		if (!cp && verdict != NF_ACCEPT)
			return verdict;
	}
	if (!cp)
		return lvs_icmp_tunnel(x, &q);
	verdict = lvs_icmp_on(x, &q, cp);
	if ((READ_ONCE(cp->flags) & (IP_VS_CONN_F_ONE_PACKET | LVS_CONN_FULLNAT)) == IP_VS_CONN_F_ONE_PACKET)
		lvs_conn_discard(cp);
	return verdict;
}

/* ----------------------------------------------------------- AH, ESP, others -- */

enum { LVS_ISAKMP = 500 };

static unsigned int lvs_follow_isakmp(struct lvs_ctx *x)
{
	const __be16 port = htons(LVS_ISAKMP);
	struct lvs_pkt *p = &x->pkt;
	struct lvs_conn *cp;

	if (x->hook != NF_INET_FORWARD) {
		cp = lvs_conn_find_in(x->ns, p->af, IPPROTO_UDP, p->saddr.ip6, port,
				      p->daddr.ip6, port);
		if (cp && !lvs_conn_lacks_mark(cp, x->skb->mark) && !(READ_ONCE(cp->flags) & LVS_CONN_FULLNAT)) {
			lvs_count_in(cp->dest, x->skb->len);
			return lvs_xmit(x, cp);
		}
	}
	cp = lvs_conn_find_out(x->ns, p->af, IPPROTO_UDP, p->saddr.ip6, port, p->daddr.ip6, port);
	return cp ? lvs_reply(x, cp) : NF_ACCEPT;
}

unsigned int lvs_other_proto(struct lvs_ctx *x)
{
	if (x->pkt.proto == IPPROTO_AH || x->pkt.proto == IPPROTO_ESP)
		return lvs_follow_isakmp(x);
	/* With ignore_tunneled, IPVS also skips the packet inside a tunnel that ends here. */
	if (READ_ONCE(x->ns->sysctl.ignore_tunneled))
		x->skb->ipvs_property = 1;
	return NF_ACCEPT;
}
