// SPDX-License-Identifier: GPL-2.0
/*
 * Late binding: the return path of the connections that lvsd-proxy serves.
 *
 * lvsd-proxy connects to the server from the client's address, with a transparent socket
 * (IP_TRANSPARENT).  The server's packets are addressed to the client, so this host would forward
 * them.  The functions here deliver them to that socket instead.  They keep no state, and see only
 * packets that belong to no IPVS connection.
 *
 * net.ipv4.tcp_early_demux must be 0.  Otherwise the kernel finds the socket before routing, and then
 * drops the packet before the FORWARD hook.
 */
#include <net/inet6_hashtables.h>
#include <net/inet_hashtables.h>
#include <net/netfilter/nf_conntrack.h>
#include <net/tcp.h>

#include "conn/conn.h"
#include "late/divert.h"
#include "late/hooks.h"
#include "packet/output.h"
#include "table/dest.h"
#include "table/route.h"

/* Does a transparent socket of this host get the segments from @server to @client? */
static bool lvs_divert_has_socket(struct net *net, u8 af, const __be32 *server, __be16 sport, const __be32 *client,
				  __be16 cport)
{
	struct sock *sk;
	bool found;

	if (af == AF_INET)
		sk = inet_lookup_established(lvs_tcp_table(net), *server, sport, *client, cport, 0);
	else
		sk = __inet6_lookup_established(lvs_tcp_table(net), (const struct in6_addr *)server, sport,
						(const struct in6_addr *)client, ntohs(cport), 0, 0);
	if (!sk)
		return false;
	found = inet_sk_transparent(sk);
	sock_gen_put(sk);
	return found;
}

/* Does IPVS get the segments from @server to @client?  Removes a closed or unconfirmed connection that would. */
static bool lvs_divert_has_conn(struct lvs_netns *ns, u8 af, const __be32 *server, __be16 sport, const __be32 *client,
				__be16 cport)
{
	struct lvs_conn *cp = lvs_conn_find_out(ns, af, IPPROTO_TCP, server, sport, client, cport);

	return cp && (lvs_conn_kind(cp) == LVS_WHEEL_IN_USE || lvs_conn_kind(cp) == LVS_WHEEL_HALF_OPEN || !lvs_conn_kill(cp));
}

bool lvs_divert_collides(struct lvs_netns *ns, u8 af, const __be32 *server, __be16 sport, const __be32 *client,
			 __be16 cport)
{
	lvs_assert_packet();

	return lvs_divert_has_conn(ns, af, server, sport, client, cport) ||
	       lvs_divert_has_socket(ns->net, af, server, sport, client, cport);
}

/* Consumes the packet: sends it through the loopback device with a local route, whatever its destination. */
static void lvs_divert_deliver(struct lvs_ctx *x)
{
	const union nf_inet_addr self4 = { .ip = htonl(INADDR_LOOPBACK) }, self6 = { .in6 = IN6ADDR_LOOPBACK_INIT };
	struct dst_entry *dst = lvs_route_to(x->ns->net, x->pkt.af, x->pkt.af == AF_INET ? &self4 : &self6, NULL);
	struct net_device *lo = x->ns->net->loopback_dev;
	struct sk_buff *skb = x->skb;

	skb_dst_drop(skb);
	skb_dst_set(skb, dst);
	if (!dst || !lvs_dst_is_local(dst, x->pkt.af) || skb_cow_head(skb, LL_RESERVED_SPACE(lo))) {
		kfree_skb_reason(skb, SKB_DROP_REASON_IP_OUTNOROUTES);
		return;
	}
	skb->dev = lo;
	skb->ipvs_property = 1;
	dev_hard_header(skb, lo, x->pkt.af == AF_INET ? ETH_P_IP : ETH_P_IPV6, lo->dev_addr, NULL, skb->len);
	dev_queue_xmit(skb);
}

/* Is the packet about to leave this host, in a namespace with late binding? */
static bool lvs_divert_applies(const struct lvs_ctx *x, const struct lvs_pkt *tcp)
{
	return READ_ONCE(x->ns->late) && tcp->proto == IPPROTO_TCP && x->hook != NF_INET_LOCAL_IN &&
	       !(skb_dst(x->skb)->dev->flags & IFF_LOOPBACK);
}

static bool lvs_divert_is_transparent(const struct lvs_ctx *x)
{
	return x->hook == NF_INET_LOCAL_OUT && x->skb->sk && inet_sk_transparent(x->skb->sk);
}

/* Has a transparent socket chosen the client port of a connection that IPVS forwards to the same server? */
static bool lvs_divert_is_clash(const struct lvs_ctx *x)
{
	const struct lvs_pkt *p = &x->pkt;

	return lvs_divert_is_transparent(x) && READ_ONCE(x->skb->sk->sk_state) == TCP_SYN_SENT &&
	       lvs_divert_has_conn(x->ns, p->af, p->daddr.ip6, p->dport, p->saddr.ip6, p->sport);
}

/* A rule for source NAT would replace the client's address.  Like a bound connection, this one gets no conntrack entry. */
static void lvs_divert_untrack(const struct lvs_ctx *x)
{
	const struct lvs_pkt *p = &x->pkt;
	enum ip_conntrack_info info;
	const struct nf_conn *ct = nf_ct_get(x->skb, &info);

	if (ct && !nf_ct_is_confirmed(ct) && !(ct->status & IPS_DST_NAT) && lvs_divert_is_transparent(x) &&
	    lvs_real_exists(x->ns, p->af, p->proto, p->daddr.ip6, p->dport))
		lvs_untrack(x->skb, NULL);
}

bool lvs_divert_segment(struct lvs_ctx *x, unsigned int *verdict)
{
	const struct lvs_pkt *p = &x->pkt;

	if (!lvs_divert_applies(x, p))
		return false;
	if (lvs_divert_is_clash(x)) {
		*verdict = NF_DROP_ERR(-ECONNREFUSED);	/* the only error that connect() passes on */
		return true;
	}
	lvs_divert_untrack(x);
	if (!lvs_divert_has_socket(x->ns->net, p->af, p->saddr.ip6, p->sport, p->daddr.ip6, p->dport))
		return false;
	lvs_divert_deliver(x);
	*verdict = NF_STOLEN;
	return true;
}

bool lvs_divert_error(struct lvs_ctx *x, const struct lvs_pkt *quoted)
{
	if (!lvs_divert_applies(x, quoted) ||
	    !lvs_divert_has_socket(x->ns->net, quoted->af, quoted->daddr.ip6, quoted->dport, quoted->saddr.ip6, quoted->sport))
		return false;
	lvs_divert_deliver(x);
	return true;
}
