// SPDX-License-Identifier: GPL-2.0
/*
 * Retry: a connection that its server refuses, or does not answer, goes to another
 * server.  retry_policy.c decides.
 *
 * A connection never changes its server.  It is marked (LVS_CONN_REFUSED), and a copy of the
 * client's SYN is received as if the client had sent it again: firewall rules, marks and
 * connection tracking see an ordinary packet.  That SYN ends the marked connection and begins
 * a new one.  If the copy is lost, the client's next SYN does the same.
 */
#include <linux/etherdevice.h>
#include <linux/if_macvlan.h>
#include <net/ip6_checksum.h>
#include <net/netfilter/nf_conntrack.h>

#include "conn/listing.h"
#include "conn/nfct.h"
#include "packet/mangle.h"
#include "packet/output.h"
#include "packet/retry.h"
#include "packet/retry_policy.h"
#include "table/health.h"
#include "table/route.h"

/* ------------------------------------------------------------ the client's SYN -- */

static u32 lvs_seq(const struct sk_buff *skb, u32 l4)
{
	__be32 copy;
	const __be32 *seq = lvs_peek(skb, l4 + 4, sizeof(copy), &copy);

	return seq ? ntohl(*seq) : 0;
}

static bool lvs_is_syn(const struct tcphdr *tcp)
{
	return tcp->syn && !tcp->ack && !tcp->rst && !tcp->fin;
}

/* The client did not send the packet like this, so a copy would be answered from the wrong address. */
static bool lvs_is_translated(const struct sk_buff *skb)
{
	enum ip_conntrack_info info;
	const struct nf_conn *ct = nf_ct_get(skb, &info);

	return ct && test_bit(IPS_DST_NAT_BIT, &ct->status);
}

/* The flags that the client's SYN gives its connection.  Data is never sent to two servers. */
static u32 lvs_syn_flags(const struct lvs_ctx *x)
{
	struct lvs_segment s;

	if (x->pkt.flags & LVS_PKT_FIRST_FRAG || !lvs_segment_read(x->skb, x->pkt.l4, x->pkt.end, &s))
		return LVS_CONN_PINNED;
	return (s.len ? LVS_CONN_PINNED : 0) | (s.joins ? LVS_CONN_JOIN : 0);
}

static void lvs_store_syn(const struct lvs_ctx *x)
{
	const struct lvs_pkt *p = &x->pkt;
	u32 len = p->end - p->l3;
	const struct tcphdr *tcp;
	struct lvs_syn syn;

	/* A packet of a local client has no input device. */
	if (x->hook != NF_INET_LOCAL_IN || len > LVS_SYN_STORE_PACKET || !pskb_may_pull(x->skb, p->end))
		return;
	tcp = (const struct tcphdr *)(x->skb->data + p->l4);
	if (!lvs_is_syn(tcp))
		return;
	syn.hash = x->hash;
	syn.seen = (u32)jiffies;
	syn.seq = ntohl(tcp->seq);
	syn.len = (u8)len;
	syn.l4 = (u8)(p->l4 - p->l3);
	syn.partial = x->skb->ip_summed == CHECKSUM_PARTIAL;
	syn.ifindex = x->skb->dev->ifindex;
	lvs_syn_store_save(x->ns->syn_store, &syn, x->skb->data + p->l3);
}

void lvs_retry_begin(const struct lvs_ctx *x, struct lvs_conn *cp, const struct lvs_service *svc)
{
	if (x->quoted || lvs_is_translated(x->skb))
		cp->flags |= LVS_CONN_PINNED;
	if (x->quoted)
		return;
	if (cp->proto != IPPROTO_TCP) {
		lvs_dest_datagram_sent(cp->dest);
		return;
	}

	if (cp->state == LVS_TCP_SYN_RECV)
		lvs_dest_await_answer(cp->dest);
	cp->flags |= lvs_syn_flags(x);
	if (!(cp->flags & LVS_CONN_PINNED) && (lvs_retries(x->ns, svc) || cp->flags & LVS_CONN_FULLNAT))
		lvs_store_syn(x);
}

/* -------------------------------------------------------------- receiving anew -- */

static struct sk_buff *lvs_skb_of(u32 len)
{
	struct sk_buff *skb = alloc_skb(LL_MAX_HEADER + len, GFP_ATOMIC);

	if (skb)
		skb_reserve(skb, LL_MAX_HEADER);
	return skb;
}

/* Injects @skb, which begins with its IP header, as if @dev had received it. */
static void lvs_receive(struct sk_buff *skb, struct net_device *dev, u8 af)
{
	struct ethhdr *eth;

	skb_reset_network_header(skb);
	skb->protocol = htons(af == AF_INET ? ETH_P_IP : ETH_P_IPV6);
	skb->dev = dev;
	skb_reset_mac_header(skb);
	/* Add an Ethernet header for packet capture. */
	if (dev->type == ARPHRD_ETHER) {
		eth = skb_push(skb, sizeof(*eth));
		ether_addr_copy(eth->h_dest, dev->dev_addr);
		eth_zero_addr(eth->h_source);
		eth->h_proto = skb->protocol;
		skb->protocol = eth_type_trans(skb, dev);
	}
	netif_rx(skb);
}

static bool lvs_receive_syn(struct lvs_netns *ns, const struct lvs_opening *o, u8 af)
{
	struct net_device *dev = dev_get_by_index_rcu(ns->net, o->syn.ifindex);
	struct sk_buff *skb = dev ? lvs_skb_of(o->syn.len) : NULL;

	if (!skb)
		return false;
	skb_put_data(skb, o->packet, o->syn.len);
	if (o->syn.partial && !skb_partial_csum_set(skb, o->syn.l4, offsetof(struct tcphdr, check))) {
		kfree_skb(skb);
		return false;
	}
	lvs_receive(skb, dev, af);
	return true;
}

bool lvs_retry_repeat_syn(const struct lvs_conn *cp)
{
	struct lvs_opening o;

	return lvs_syn_store_get(cp->ns->syn_store, cp->node.hash, (u32)jiffies, &o) && o.syn.len &&
	       o.syn.seq == lvs_conn_gate(cp)->seq && lvs_receive_syn(cp->ns, &o, cp->af);
}

/*
 * Receives the same packet again, so that conntrack sees it as a new one.  It must have an entry.
 * A translated packet is dropped instead.
 */
static void lvs_receive_again(struct lvs_ctx *x)
{
	struct sk_buff *skb = x->skb;
	bool is_translated = lvs_is_translated(skb);
	enum ip_conntrack_info info;

	/* lvs_nfct_forget() finds no entry in another zone.  The packet would come back here for ever. */
	nf_ct_kill(nf_ct_get(skb, &info));
	if (is_translated) {
		kfree_skb_reason(skb, SKB_DROP_REASON_NO_SOCKET);
		return;
	}
	nf_reset_ct(skb);
	skb_dst_drop(skb);
	skb_orphan(skb);
	netif_rx(skb);
}

/* ------------------------------------------------------------------- deciding -- */

/* Is @cp a TCP connection whose client has sent only SYNs? */
static bool lvs_is_begun(const struct lvs_conn *cp)
{
	u8 state = READ_ONCE(cp->state);

	return cp->proto == IPPROTO_TCP && (state == LVS_TCP_SYN_RECV || state == LVS_TCP_SYNACK);
}

/*
 * Is there a server that has not failed this connection yet?  @is_refused: else the client gets a TCP reset.  Then
 * even a silent server is worth a try, because it may only have lost a probe.
 */
static bool lvs_has_other(struct lvs_conn *cp, u32 seq, struct lvs_tried *tried, bool is_refused)
{
	struct lvs_service *svc = rcu_dereference(cp->dest->svc);

	/* A related connection must use the server of its control connection. */
	return !(READ_ONCE(cp->flags) & LVS_CONN_RELATED) && lvs_retries(cp->ns, svc) &&
	       lvs_syn_store_add_tried(cp->ns->syn_store, cp->node.hash, seq, (u32)jiffies,
				       cp->dest->server.id, tried) &&
	       (!svc || lvs_sched_has_fallback(&svc->pool, tried, is_refused));
}

/* The template of @cp, if its client has used the server before; else NULL. */
static const struct lvs_conn *lvs_used_template(const struct lvs_conn *cp)
{
	const struct lvs_conn *tmpl = cp->control;

	if (!tmpl || !(READ_ONCE(tmpl->flags) & IP_VS_CONN_F_TEMPLATE))
		return NULL;
	return READ_ONCE(tmpl->state) == LVS_TEMPLATE_ASSURED || READ_ONCE(tmpl->packets) > 1 ? tmpl : NULL;
}

/* False: @cp is being destroyed. */
static bool lvs_mark(struct lvs_conn *cp, u32 flags)
{
	bool alive;

	spin_lock_bh(&cp->lock);
	alive = !(cp->flags & LVS_CONN_DEAD);
	if (alive)
		WRITE_ONCE(cp->flags, cp->flags | flags);
	spin_unlock_bh(&cp->lock);
	return alive;
}

static bool lvs_mark_refused(struct lvs_conn *cp)
{
	if (!lvs_mark(cp, LVS_CONN_REFUSED))
		return false;
	/* The next packet is the first of a new flow. */
	lvs_nfct_forget(cp);
	return true;
}

void lvs_retry_reopen(const struct lvs_ctx *x, struct lvs_conn *cp)
{
	enum { CLOSING = BIT(LVS_TCP_FIN_WAIT) | BIT(LVS_TCP_TIME_WAIT) | BIT(LVS_TCP_CLOSE) | BIT(LVS_TCP_CLOSE_WAIT) |
			 BIT(LVS_TCP_LAST_ACK) };
	struct tcphdr copy;
	const struct tcphdr *tcp = lvs_peek(x->skb, x->pkt.l4, sizeof(copy), &copy);
	u32 flags;

	if (cp->proto != IPPROTO_TCP || !(BIT(READ_ONCE(cp->state)) & CLOSING) || !tcp || !lvs_is_syn(tcp) ||
	    READ_ONCE(cp->flags) & LVS_CONN_LATE || !cp->dest || !lvs_retries(x->ns, rcu_dereference(cp->dest->svc)))
		return;
	lvs_dest_await_answer(cp->dest);
	flags = lvs_syn_flags(x);
	if (lvs_mark(cp, LVS_CONN_UNANSWERED | flags) && !(READ_ONCE(cp->flags) & LVS_CONN_PINNED))
		lvs_store_syn(x);
}

static void lvs_retry_facts_of(const struct lvs_ctx *x, const struct lvs_conn *cp, struct lvs_retry_facts *s)
{
	struct lvs_dest *dest = cp->dest;
	u32 flags = READ_ONCE(cp->flags), now = (u32)jiffies;
	struct tcphdr copy;
	const struct tcphdr *tcp = lvs_peek(x->skb, x->pkt.l4, sizeof(copy), &copy);

	s->proto = cp->proto;
	s->opening = lvs_is_begun(cp) && tcp && lvs_is_syn(tcp);
	s->answered = !(flags & LVS_CONN_UNANSWERED);
	s->both_ways = (flags & IP_VS_CONN_F_FWD_MASK) == IP_VS_CONN_F_MASQ;
	s->refused = flags & LVS_CONN_REFUSED;
	s->gone = !(READ_ONCE(dest->server.flags) & LVS_SERVER_AVAILABLE);
	s->silent = !s->gone && lvs_dest_is_silent(dest);
	s->dead = s->silent && (s->opening || cp->proto == IPPROTO_UDP) && lvs_dest_is_dead(dest);
	s->sticky = s->opening && lvs_used_template(cp);
	s->pinned = flags & LVS_CONN_PINNED;
	s->missed = READ_ONCE(dest->health.outage.missed);
	s->waited = now - READ_ONCE(cp->lastuse);
	s->quiet = now - READ_ONCE(dest->health.answered);
	s->repeats = READ_ONCE(cp->packets);
	s->streak = (u32)atomic_read(&dest->health.streak);
}

void lvs_retry_tried(const struct lvs_ctx *x, struct lvs_tried *tried)
{
	struct lvs_opening o;

	tried->n = 0;
	if (!x->moved || !lvs_syn_store_get(x->ns->syn_store, x->hash, (u32)jiffies, &o))
		return;
	tried->n = o.n_tried;
	memcpy(tried->id, o.tried, sizeof(tried->id));
}

enum lvs_retry lvs_retry(struct lvs_ctx *x, struct lvs_conn *cp)
{
	u32 seq = cp->proto == IPPROTO_TCP ? lvs_seq(x->skb, x->pkt.l4) : 0;
	struct lvs_dest *dest = cp->dest;
	enum lvs_retry_action action;
	struct lvs_tried tried;
	struct lvs_retry_facts s;

	if (!dest)
		return LVS_RETRY_NO;
	lvs_retry_facts_of(x, cp, &s);
	action = lvs_retry_decide(&s);
	if (action != LVS_ACTION_STAY && cp->proto == IPPROTO_TCP && !s.refused && !s.repeats)
		lvs_dest_failed(dest, LVS_UNANSWERED);
	if (action != LVS_ACTION_MOVE || !lvs_has_other(cp, seq, &tried, s.opening && s.refused)) {
		/* The server gets this SYN, which may have data although the first had none. */
		if (s.opening && lvs_syn_flags(x) & LVS_CONN_PINNED)
			lvs_mark(cp, LVS_CONN_PINNED);
		return LVS_RETRY_NO;
	}
	if (lvs_nfct_is_old(x->skb, cp) && x->hook == NF_INET_LOCAL_IN) {
		if (!lvs_mark_refused(cp))
			return LVS_RETRY_NO;
		lvs_receive_again(x);
		return LVS_RETRY_LATER;
	}
	lvs_syn_store_set_tried(x->ns->syn_store, cp->node.hash, seq, (u32)jiffies, &tried);
	atomic_inc(&dest->health.moved);
	x->moved = true;
	return LVS_RETRY_YES;
}

/* -------------------------------------------------------- the sender of a packet -- */

/* A virtual router with a MAC address of its own receives on a macvlan device. */
static const struct net_device *lvs_link_device(const struct net_device *dev)
{
	return netif_is_macvlan(dev) ? macvlan_dev_real_dev(dev) : dev;
}

enum lvs_hop {
	LVS_HOP_OTHER,
	LVS_HOP_LINK,	/* the link of the router.  With VRRP or HSRP, a router does not send from the address in its ARP replies */
	LVS_HOP_ROUTER,
	LVS_HOP_HOST,
};

/*
 * Has @skb come from the next hop of @dst, the route to @addr?  And is that hop the host @addr itself?
 * A link other than Ethernet counts as one router.
 */
static enum lvs_hop lvs_hop_of(const struct sk_buff *skb, struct dst_entry *dst, u16 af,
			       const union nf_inet_addr *addr)
{
	char mac[MAX_ADDR_LEN] __aligned(2);
	struct neighbour *n;
	bool is_host;

	if (lvs_link_device(skb->dev) != lvs_link_device(dst->dev))
		return LVS_HOP_OTHER;
	if (skb->dev->type != ARPHRD_ETHER)
		return LVS_HOP_ROUTER;
	if (!skb_mac_header_was_set(skb) || skb_mac_header(skb) + ETH_HLEN > skb_network_header(skb))
		return LVS_HOP_OTHER;
	n = dst_neigh_lookup(dst, addr);
	if (!n)
		return LVS_HOP_OTHER;
	neigh_ha_snapshot(mac, n, n->dev);
	is_host = n->tbl->family == af && !memcmp(n->primary_key, addr, n->tbl->key_len);
	neigh_release(n);
	if (is_valid_ether_addr((const u8 *)mac) && ether_addr_equal_unaligned((const u8 *)mac, eth_hdr(skb)->h_source))
		return is_host ? LVS_HOP_HOST : LVS_HOP_ROUTER;
	return is_host ? LVS_HOP_OTHER : LVS_HOP_LINK;
}

static bool lvs_is_from_here(const struct lvs_ctx *x)
{
	return x->hook == NF_INET_LOCAL_OUT || x->skb->dev->flags & IFF_LOOPBACK;
}

/* Can the packet of @x, which has come by @hop of the server, also have come from @client? */
static bool lvs_hop_is_shared(const struct lvs_ctx *x, enum lvs_hop hop, u16 af, const union nf_inet_addr *client)
{
	struct dst_entry *dst = lvs_route_to(x->ns->net, af, client, NULL);
	bool is_shared;

	if (hop == LVS_HOP_LINK)
		is_shared = !dst || lvs_link_device(dst->dev) == lvs_link_device(x->skb->dev);
	else
		is_shared = dst && lvs_hop_of(x->skb, dst, af, client) > LVS_HOP_LINK;
	dst_release(dst);
	return is_shared;
}

bool lvs_came_from_side_of(const struct lvs_ctx *x, u16 af, const union nf_inet_addr *server, const union nf_inet_addr *client)
{
	struct dst_entry *dst = lvs_route_to(x->ns->net, af, server, NULL);
	enum lvs_hop hop = dst ? lvs_hop_of(x->skb, dst, af, server) : LVS_HOP_OTHER;

	dst_release(dst);
	return hop != LVS_HOP_OTHER && !lvs_hop_is_shared(x, hop, af, client);
}

/*
 * A server may send by another card than it receives on, and a route back may differ from @dst, the route
 * to it.  Can the packet of @x have come such a way?  With full NAT any way will do, because the client
 * does not know the port.  Otherwise the client knows all that a refusal contains, so the packet must come
 * on the link of the server, and that link must not lead to @client.
 */
static bool lvs_is_way_back(const struct lvs_ctx *x, const struct lvs_conn *cp, const struct dst_entry *dst,
			    const union nf_inet_addr *client)
{
	if (READ_ONCE(cp->flags) & LVS_CONN_FULLNAT)
		return true;
	return dst && lvs_link_device(dst->dev) == lvs_link_device(x->skb->dev) &&
	       !lvs_hop_is_shared(x, LVS_HOP_LINK, cp->af, client);
}

/* The sender of this refusal.  @is_addressee: its source is the address to which the refused packet went. */
static enum lvs_sender lvs_sender(const struct lvs_ctx *x, const struct lvs_conn *cp, bool is_addressee)
{
	const struct lvs_server *s = &cp->dest->server;
	struct dst_entry *dst = lvs_request_route(cp);
	union nf_inet_addr client = {};
	enum lvs_hop hop;

	if (x->relays)
		return LVS_FROM_UNVERIFIED;
	if (lvs_is_from_here(x))
		return dst && lvs_dst_is_local(dst, s->af) ? LVS_FROM_SERVER : LVS_FROM_PATH;
	hop = dst ? lvs_hop_of(x->skb, dst, s->af, &s->addr) : LVS_HOP_OTHER;
	lvs_conn_end(cp, LVS_CLIENT, &client);
	if (hop == LVS_HOP_OTHER)
		return is_addressee && lvs_is_way_back(x, cp, dst, &client) ? LVS_FROM_UNVERIFIED : LVS_FROM_STRANGER;
	if (lvs_hop_is_shared(x, hop, cp->af, &client))
		return READ_ONCE(cp->flags) & LVS_CONN_FULLNAT ? LVS_FROM_UNVERIFIED : LVS_FROM_STRANGER;
	return hop == LVS_HOP_HOST && is_addressee ? LVS_FROM_SERVER : LVS_FROM_PATH;
}

/* ------------------------------------------------------------------- refusals -- */

/*
 * A healthy server refuses a subflow whose connection it does not have, and a port that the client
 * has chosen freely.
 */
static void lvs_count_refusal(const struct lvs_conn *cp, enum lvs_failure why)
{
	const struct lvs_svc_key *key = &cp->dest->svc_key;

	if (READ_ONCE(cp->flags) & (LVS_CONN_JOIN | LVS_CONN_REFUSED) || READ_ONCE(cp->dest->last_port))
		return;
	if (key->fwmark || key->port == cp->vport)
		lvs_dest_failed(cp->dest, why);
}

/* Does the session @tmpl have other ports than that of its connection @cp?  A template without a port is for all. */
static bool lvs_has_other_ports(const struct lvs_conn *tmpl, const struct lvs_conn *cp)
{
	return !tmpl->vport || tmpl->dest != cp->dest || READ_ONCE(cp->dest->last_port);
}

/* @is_new: the refused packet is the first of its flow. */
static bool lvs_may_move(struct lvs_conn *cp, enum lvs_sender sender, bool is_new)
{
	/* Most ports of a range are closed on every server, so even a new session stays. */
	const struct lvs_conn *tmpl = READ_ONCE(cp->dest->last_port) ? cp->control : lvs_used_template(cp);
	struct lvs_refusal r = {
		.sender = sender,
		.in_use = tmpl || !is_new,
		.partial = tmpl && (lvs_has_other_ports(tmpl, cp) || READ_ONCE(cp->flags) & LVS_CONN_JOIN),
	};

	r.dead = r.in_use && lvs_dest_is_dead(cp->dest);
	return lvs_refusal_moves(&r);
}

/* The SYN of @cp goes to another server now, if it may. */
static bool lvs_retry_syn(struct lvs_conn *cp, const struct lvs_opening *o, enum lvs_sender sender, bool is_reset)
{
	struct lvs_tried tried;

	return o->syn.len && !(READ_ONCE(cp->flags) & LVS_CONN_PINNED) && lvs_may_move(cp, sender, true) &&
	       lvs_has_other(cp, o->syn.seq, &tried, is_reset) && lvs_mark_refused(cp) && lvs_receive_syn(cp->ns, o, cp->af);
}

bool lvs_retry_reset(struct lvs_ctx *x, struct lvs_conn *cp)
{
	enum lvs_sender sender;
	struct lvs_opening o;
	bool is_stored;

	if (!cp->dest || !lvs_is_begun(cp) || !lvs_refuses_syn(x->skb, x->pkt.l4, NULL))
		return false;
	is_stored = lvs_syn_store_get(x->ns->syn_store, cp->node.hash, (u32)jiffies, &o);
	if (is_stored && !lvs_refuses_syn(x->skb, x->pkt.l4, &o.syn.seq))
		return false;
	sender = lvs_sender(x, cp, true);
	if (sender == LVS_FROM_STRANGER)
		return false;
	if (sender != LVS_FROM_UNVERIFIED)
		lvs_count_refusal(cp, LVS_REFUSED);
	return is_stored && lvs_retry_syn(cp, &o, sender, true);
}

/*
 * Does the error quote the whole datagram?  The quote may be truncated, or be followed by ICMP
 * extensions (RFC 4884).
 */
static bool lvs_quotes_all(const struct lvs_ctx *x, const struct lvs_quote *q)
{
	const struct lvs_pkt *p = &q->pkt;
	struct udphdr udp_copy;
	const struct udphdr *udp = lvs_peek(x->skb, p->l4, sizeof(udp_copy), &udp_copy);
	u8 copy[8];
	const u8 *icmp = lvs_peek(x->skb, q->icmp, sizeof(copy), copy);
	u32 quoted;

	if (!udp || !icmp || p->flags & (LVS_PKT_FRAG | LVS_PKT_FIRST_FRAG))
		return false;
	quoted = x->pkt.af == AF_INET ? icmp[5] * 4U : icmp[4] * 8U;
	return p->end - p->l4 >= sizeof(*udp) && ntohs(udp->len) == p->end - p->l4 &&
	       (!quoted || p->end - p->l3 <= quoted);
}

/* Rebuilds the client's datagram from the quote in the error.  NULL if the quote is incomplete. */
static struct sk_buff *lvs_quoted_datagram(struct lvs_ctx *x, const struct lvs_quote *q,
					   const struct lvs_conn *cp)
{
	struct lvs_pkt p = q->pkt;
	u32 len = p.end - p.l3, udp_len = p.end - p.l4;
	struct sk_buff *skb;
	struct udphdr *udp;

	if (!lvs_quotes_all(x, q))
		return NULL;
	skb = lvs_skb_of(len);
	if (!skb)
		return NULL;
	if (skb_copy_bits(x->skb, (int)p.l3, skb_put(skb, len), (int)len))
		goto fail;
	p.l4 -= p.l3;
	p.l3 = 0;
	if (lvs_conn_fwd(cp) == IP_VS_CONN_F_MASQ &&
	    !lvs_rewrite_skb(skb, &p, lvs_conn_addr(cp, LVS_VIRTUAL), cp->vport,
			     lvs_delta_invert(cp->in), false))
		goto fail;
	if (READ_ONCE(cp->flags) & LVS_CONN_FULLNAT) {
		lvs_put_addr(skb, &p, lvs_conn_addr(cp, LVS_CLIENT), true);
		((struct udphdr *)(skb->data + p.l4))->source = cp->cport;
	}
	/*
	 * Compute the checksum again: the quoted field may be incomplete because of checksum offload.
	 * This is safe, because the server has verified the datagram, and the error has its own
	 * checksum.
	 */
	udp = (struct udphdr *)(skb->data + p.l4);
	if (p.af == AF_INET) {
		struct iphdr *ip = (struct iphdr *)skb->data;

		ip_send_check(ip);
		if (udp->check)
			udp->check = ~csum_tcpudp_magic(ip->saddr, ip->daddr, udp_len, IPPROTO_UDP, 0);
	} else {
		const struct ipv6hdr *ip = (const struct ipv6hdr *)skb->data;

		udp->check = ~csum_ipv6_magic(&ip->saddr, &ip->daddr, udp_len, IPPROTO_UDP, 0);
	}
	if (!udp->check || skb_partial_csum_set(skb, (u16)p.l4, offsetof(struct udphdr, check)))
		return skb;
fail:
	kfree_skb(skb);
	return NULL;
}

/* Injects the quoted datagram on the device that leads to the client. */
static bool lvs_receive_datagram(struct lvs_ctx *x, const struct lvs_quote *q, struct lvs_conn *cp)
{
	struct sk_buff *skb = NULL;
	union nf_inet_addr client;
	struct dst_entry *dst;

	lvs_conn_end(cp, LVS_CLIENT, &client);
	dst = lvs_route_to(x->ns->net, cp->af, &client, NULL);
	if (!dst)
		return false;
	if (!lvs_dst_is_local(dst, cp->af))
		skb = lvs_quoted_datagram(x, q, cp);
	if (skb)
		lvs_receive(skb, dst->dev, cp->af);
	dst_release(dst);
	return skb;
}

/* Only the first datagram of a flow is sent again. */
static bool lvs_retry_datagram(struct lvs_ctx *x, const struct lvs_quote *q, struct lvs_conn *cp,
			       enum lvs_sender sender)
{
	u32 flags = READ_ONCE(cp->flags);
	bool is_new = flags & LVS_CONN_UNANSWERED && !READ_ONCE(cp->packets);
	struct lvs_tried tried;

	return lvs_may_move(cp, sender, is_new) && lvs_has_other(cp, 0, &tried, false) && lvs_mark_refused(cp) &&
	       is_new && !(flags & LVS_CONN_PINNED) && lvs_receive_datagram(x, q, cp);
}

/* Is the source of the error the address to which the quoted packet, or its tunnel, went? */
static bool lvs_is_from_addressee(const struct lvs_ctx *x, const struct lvs_quote *q)
{
	return lvs_same_addr(x->pkt.af, x->pkt.saddr.ip6, q->tun_af ? q->tun_daddr.ip6 : q->pkt.daddr.ip6);
}

bool lvs_retry_unreachable(struct lvs_ctx *x, const struct lvs_quote *q, struct lvs_conn *cp)
{
	bool is_tcp = cp->proto == IPPROTO_TCP, is_own;
	enum lvs_sender sender;
	struct lvs_opening o;

	if (!cp->dest || cp->proto == IPPROTO_SCTP)
		return false;
	if (is_tcp && (!lvs_is_begun(cp) || !(READ_ONCE(cp->flags) & LVS_CONN_UNANSWERED) ||
		       !lvs_syn_store_get(x->ns->syn_store, cp->node.hash, (u32)jiffies, &o) ||
		       lvs_seq(x->skb, q->pkt.l4) != o.syn.seq))
		return false;
	sender = lvs_sender(x, cp, lvs_is_from_addressee(x, q));
	if (sender == LVS_FROM_STRANGER)
		return false;
	is_own = sender == LVS_FROM_PATH && lvs_is_from_here(x);
	/*
	 * Without NAT or a tunnel header, the quoted packet does not show which server it was sent to.  If the
	 * current server is reachable, the error is about an earlier server of the connection.
	 */
	if (is_own && lvs_conn_fwd(cp) != IP_VS_CONN_F_MASQ && !q->tun_af &&
	    lvs_retries(cp->ns, rcu_dereference(cp->dest->svc)) && !lvs_dest_is_silent(cp->dest))
		return is_tcp;
	if (sender != LVS_FROM_UNVERIFIED)
		lvs_count_refusal(cp, is_own ? LVS_UNREACHABLE : LVS_REFUSED);
	return is_tcp ? lvs_retry_syn(cp, &o, sender, false) : lvs_retry_datagram(x, q, cp, sender);
}
