// SPDX-License-Identifier: GPL-2.0
/*
 * The netfilter hooks that receive packets, one function per hook and family.
 * Each function looks for the packet's connection in both directions: the packet
 * can be a request, a reply, or the first packet of a new connection.
 *
 * The hooks have the same priorities as in the kernel's own IPVS.  Where it has a
 * reply hook directly before a request hook, we have one hook with the priority of
 * the reply hook.
 */
#include <linux/netfilter_ipv4.h>
#include <linux/netfilter_ipv6.h>
#include <net/inet_sock.h>
#include <net/ip.h>

#include "conn/conn.h"
#include "conn/nfct.h"
#include "helper/hooks.h"
#include "late/hooks.h"
#include "packet/drop.h"
#include "packet/fullnat.h"
#include "packet/icmp.h"
#include "packet/ipsec.h"
#include "packet/mangle.h"
#include "packet/new_conn.h"
#include "packet/nf_hooks.h"
#include "packet/output.h"
#include "packet/relay.h"
#include "packet/retry.h"
#include "packet/server_first.h"
#include "packet/source.h"
#include "packet/xmit.h"
#include "table/dest.h"
#include "table/route.h"
#include "table/stats.h"

static __always_inline bool lvs_skip(const struct sk_buff *skb, unsigned int hook)
{
	const struct sock *sk;

	if (skb->ipvs_property || !skb_dst(skb))
		return true;
	if (hook != NF_INET_LOCAL_OUT)
		return skb->pkt_type != PACKET_HOST;
	/* A raw socket that asked for its fragments to be left alone. */
	sk = skb_to_full_sk(skb);
	return sk && sk->sk_family == PF_INET && lvs_sock_nodefrag(sk);
}

/* A packet that begins a connection, as far as re-use is concerned. */
static __always_inline bool lvs_is_opening(const struct lvs_ctx *x)
{
	enum lvs_sctp_event ev;
	int flags;

	if (x->pkt.proto == IPPROTO_TCP) {
		flags = lvs_tcp_flags(x->skb, x->pkt.l4);
		return flags >= 0 && flags & LVS_TCP_SYN;
	}
	return x->pkt.proto == IPPROTO_SCTP && lvs_sctp_opening(x->skb, x->pkt.l4, &ev) &&
	       ev == LVS_SCTP_EV_INIT;
}

/* conn_reuse_mode: is the old connection over, so that the port is free? */
static bool lvs_is_reusable(const struct lvs_conn *cp, int mode)
{
	u8 state = READ_ONCE(cp->state);

	/* Late binding: a worker must see the new connection. */
	if (READ_ONCE(cp->flags) & LVS_CONN_LATE)
		mode = 1;
	if (!mode || (cp->control && !(READ_ONCE(cp->flags) & LVS_CONN_RELATED)))
		return false;
	if (cp->proto == IPPROTO_SCTP)
		return state == LVS_SCTP_CLOSED;
	return state == LVS_TCP_TIME_WAIT || state == LVS_TCP_CLOSE ||
	       (mode & 2 && state == LVS_TCP_FIN_WAIT &&
		READ_ONCE(cp->flags) & IP_VS_CONN_F_NOOUTPUT);
}

/*
 * A shut gate and the PROXY header are tied to one sequence number.  A SYN with another one needs a new connection.  But
 * it may be forged, so it does not end an established one.
 */
static bool lvs_needs_new_gate(const struct lvs_ctx *x, const struct lvs_conn *cp)
{
	u32 flags = READ_ONCE(cp->flags);
	struct lvs_segment s;

	if (!(flags & LVS_CONN_FULLNAT) || READ_ONCE(cp->state) == LVS_TCP_ESTABLISHED)
		return false;
	return (flags & (LVS_CONN_GATED | LVS_CONN_PROXY) || lvs_conn_kind(cp) == LVS_WHEEL_CLOSED) &&
	       lvs_segment_read(x->skb, x->pkt.l4, x->pkt.end, &s) && s.seq != READ_ONCE(lvs_conn_gate(cp)->seq);
}

enum lvs_keep { LVS_KEEP, LVS_RENEW, LVS_DROP, LVS_TAKEN };

/* Decides about a connection that may be over, or whose server was removed. */
static enum lvs_keep lvs_conn_outlived(struct lvs_ctx *x, const struct lvs_conn *cp)
{
	const struct lvs_sysctl *c = &x->ns->sysctl;
	const struct lvs_dest *dest = cp->dest;
	/* Its control connection has chosen the server. */
	bool related = READ_ONCE(cp->flags) & LVS_CONN_RELATED;

	if (dest && !(READ_ONCE(dest->server.flags) & LVS_SERVER_AVAILABLE)) {
		if (READ_ONCE(c->expire_nodest_conn))
			return LVS_RENEW;
		/* A closed connection does not keep a new one from its port. */
		if (lvs_is_opening(x) && !atomic_read(&cp->n_control) &&
		    lvs_is_reusable(cp, READ_ONCE(c->conn_reuse_mode)))
			return LVS_RENEW;
		return related ? LVS_KEEP : LVS_DROP;
	}
	if (!lvs_is_opening(x))
		return LVS_KEEP;
	if (dest && READ_ONCE(c->expire_nodest_conn) && !READ_ONCE(dest->server.weight) && !related)
		return LVS_RENEW;
	return lvs_is_reusable(cp, READ_ONCE(c->conn_reuse_mode)) || lvs_needs_new_gate(x, cp) ? LVS_RENEW : LVS_KEEP;
}

/*
 * False: @cp is unconfirmed, and this packet cannot belong to it.  A record never decides where a new
 * connection goes.
 */
static bool lvs_confirms(const struct lvs_ctx *x, struct lvs_conn *cp)
{
	if (!(READ_ONCE(cp->flags) & LVS_CONN_UNCONFIRMED))
		return true;
	if (lvs_is_opening(x) || lvs_conn_lacks_mark(cp, x->skb->mark))
		return false;
	lvs_conn_confirm(cp);
	return true;
}

static noinline enum lvs_keep lvs_conn_reconsider(struct lvs_ctx *x, struct lvs_conn *cp)
{
	enum lvs_keep keep;

	/* The first packet is no repetition of itself. */
	if (cmpxchg(&cp->way[false], LVS_CONN_JUST_BEGUN, 0) == LVS_CONN_JUST_BEGUN &&
	    (u32)jiffies - READ_ONCE(cp->lastuse) < LVS_LASTUSE_STEP && lvs_is_opening(x))
		return LVS_KEEP;
	switch (lvs_confirms(x, cp) ? lvs_retry(x, cp) : LVS_RETRY_YES) {
	case LVS_RETRY_LATER:
		return LVS_TAKEN;
	case LVS_RETRY_YES:
		break;
	case LVS_RETRY_NO:
		keep = lvs_conn_outlived(x, cp);
		if (keep == LVS_KEEP)
			lvs_retry_reopen(x, cp);
		if (keep != LVS_RENEW)
			return keep;
	}
	/*
	 * If the conntrack entry is confirmed, drop the packet and let the client retransmit.
	 * Otherwise the new flow would use the old flow's translation.
	 */
	if (lvs_nfct_is_old(x->skb, cp)) {
		if (!atomic_read(&cp->n_control))
			lvs_conn_kill(cp);
		return LVS_DROP;
	}
	if (lvs_conn_kill(cp))
		return LVS_RENEW;
	/* Another CPU is destroying it, or it still controls other connections. */
	if (READ_ONCE(cp->flags) & LVS_CONN_DEAD)
		return LVS_RENEW;
	return READ_ONCE(cp->flags) & LVS_CONN_UNCONFIRMED ? LVS_DROP : LVS_KEEP;
}

/*
 * Decides whether to use the connection found, to make a new one, or to drop the packet.
 * LVS_TAKEN: the packet was reinjected.
 */
static __always_inline enum lvs_keep lvs_conn_reuse_check(struct lvs_ctx *x, struct lvs_conn *cp)
{
	enum { WELL = LVS_SERVER_AVAILABLE, UNWELL = LVS_SERVER_SILENT };
	const struct lvs_dest *dest = cp->dest;

	if (likely((!dest || (READ_ONCE(dest->server.flags) & (WELL | UNWELL)) == WELL) &&
		   !(READ_ONCE(cp->flags) & (LVS_CONN_REFUSED | LVS_CONN_UNCONFIRMED)) && !lvs_is_opening(x)))
		return LVS_KEEP;
	return lvs_conn_reconsider(x, cp);
}

static noinline unsigned int lvs_forward_rare(struct lvs_ctx *x, struct lvs_conn *cp, u32 flags)
{
	unsigned int verdict;

	if ((flags & (IP_VS_CONN_F_ONE_PACKET | LVS_CONN_FULLNAT)) == IP_VS_CONN_F_ONE_PACKET) {
		verdict = lvs_xmit(x, cp);
		lvs_conn_discard(cp);
		return verdict;
	}
	if (flags & LVS_CONN_NO_REPLY_ENTRY)
		lvs_conn_table_add_reply(&x->ns->conns, cp, false);
	if (flags & LVS_CONN_EXTRA && !lvs_helper_request(x, cp))
		return lvs_drop(x, SKB_DROP_REASON_NOMEM);
	if (flags & LVS_CONN_LATE && !lvs_shift_skb(x->skb, x->pkt.l4, cp, false))
		return lvs_drop(x, SKB_DROP_REASON_PKT_TOO_SMALL);
	if (flags & LVS_CONN_FULLNAT)
		return lvs_fullnat_request(x, cp);
	if (!x->begun)
		lvs_conn_packet(x, cp, LVS_DIR_IN);
	return lvs_xmit(x, cp);
}

static unsigned int lvs_forward(struct lvs_ctx *x, struct lvs_conn *cp)
{
	enum { RARE = IP_VS_CONN_F_ONE_PACKET | LVS_CONN_NO_REPLY_ENTRY | LVS_CONN_EXTRA | LVS_CONN_LATE | LVS_CONN_FULLNAT };
	u32 flags = READ_ONCE(cp->flags);

	lvs_count_in(cp->dest, x->skb->len);
	x->idle = (u32)jiffies - READ_ONCE(cp->lastuse);
	if (unlikely(flags & RARE))
		return lvs_forward_rare(x, cp, flags);
	if (likely(!x->begun))
		lvs_conn_packet(x, cp, LVS_DIR_IN);
	return lvs_xmit(x, cp);
}

/* Helpers, persistence engines and late binding know connections that nobody has scheduled. */
static __always_inline bool lvs_more_is_known(const struct lvs_netns *ns)
{
	return unlikely(atomic_read(&ns->no_cport_conns) || READ_ONCE(ns->n_pe) || READ_ONCE(ns->late));
}

/* Does a helper, a persistence engine or late binding take the packet?  If so, sets *@verdict. */
static noinline bool lvs_is_expected(struct lvs_ctx *x, unsigned int *verdict)
{
	struct lvs_conn *cp;

	*verdict = NF_STOLEN;
	if (lvs_late_consumes(x) || lvs_divert_segment(x, verdict))
		return true;
	cp = lvs_helper_expected(x, LVS_DIR_OUT);
	if (cp) {
		*verdict = lvs_reply(x, cp);
		return true;
	}
	if (x->hook != NF_INET_FORWARD)
		cp = lvs_helper_expected(x, LVS_DIR_IN);
	if (cp) {
		*verdict = lvs_forward(x, cp);
		return true;
	}
	return READ_ONCE(x->ns->n_pe) && lvs_pe_reply(x, verdict);
}

static unsigned int lvs_in_or_reply(struct lvs_ctx *x)
{
	struct lvs_pkt *p = &x->pkt;
	struct lvs_conn *cp;
	unsigned int verdict;

	cp = lvs_conn_find_hash(x->ns, p->af, p->proto, p->saddr.ip6, p->sport, p->daddr.ip6,
				p->dport, &x->hash);
	if (likely(cp)) {
		if (unlikely(x->hook == NF_INET_LOCAL_OUT) && READ_ONCE(cp->flags) & LVS_CONN_FULLNAT && !lvs_fullnat_is_here(cp))
			return NF_ACCEPT;
		switch (lvs_conn_reuse_check(x, cp)) {
		case LVS_KEEP:
			return lvs_forward(x, cp);
		case LVS_DROP:
			return lvs_drop(x, SKB_DROP_REASON_NO_SOCKET);
		case LVS_TAKEN:
			return NF_STOLEN;
		case LVS_RENEW:
			break;
		}
	} else {
		cp = lvs_conn_find_out(x->ns, p->af, p->proto, p->saddr.ip6, p->sport,
				       p->daddr.ip6, p->dport);
		if (cp)
			return lvs_reply(x, cp);
		if (unlikely(READ_ONCE(x->ns->conns.share.is_strict)) && lvs_relay_unknown(x))
			return lvs_drop(x, SKB_DROP_REASON_OTHERHOST);
	}
	if (lvs_more_is_known(x->ns) && lvs_is_expected(x, &verdict))
		return verdict;
	cp = lvs_schedule(x, &verdict);
	if (cp)
		return lvs_forward(x, cp);
	if (x->hook != NF_INET_LOCAL_OUT || verdict != NF_ACCEPT || !lvs_conn_table_has_pools(&x->ns->conns))
		return verdict;
	cp = lvs_source_clash(x);
	if (IS_ERR(cp))
		return lvs_drop(x, SKB_DROP_REASON_PROTO_MEM);
	return cp ? lvs_forward(x, cp) : NF_ACCEPT;
}

/* A packet that must not be answered: RST, or SCTP's ABORT. */
static bool lvs_is_ending(const struct lvs_ctx *x)
{
	enum lvs_sctp_event ev;
	int flags;

	if (x->pkt.proto == IPPROTO_TCP) {
		flags = lvs_tcp_flags(x->skb, x->pkt.l4);
		return flags >= 0 && flags & LVS_TCP_RST;
	}
	return x->pkt.proto == IPPROTO_SCTP && lvs_sctp_opening(x->skb, x->pkt.l4, &ev) &&
	       ev == LVS_SCTP_EV_ABORT;
}

/* With nat_icmp_send: is this a packet from a NAT server that belongs to no connection? */
static bool lvs_is_stray(struct lvs_ctx *x)
{
	struct lvs_pkt *p = &x->pkt;

	if (likely(!READ_ONCE(x->ns->sysctl.nat_icmp_send)) || lvs_is_ending(x))
		return false;
	return p->flags & LVS_PKT_PORTS &&
	       lvs_real_exists(x->ns, p->af, p->proto, p->saddr.ip6, p->sport);
}

static unsigned int lvs_only_reply(struct lvs_ctx *x)
{
	struct lvs_pkt *p = &x->pkt;
	struct lvs_conn *cp;
	unsigned int verdict;

	cp = lvs_conn_find_out(x->ns, p->af, p->proto, p->saddr.ip6, p->sport, p->daddr.ip6,
			       p->dport);
	if (cp)
		return lvs_reply(x, cp);
	if (lvs_more_is_known(x->ns) && lvs_is_expected(x, &verdict))
		return verdict;
	if (unlikely(READ_ONCE(x->ns->n_server_first)) && lvs_server_first(x, &verdict))
		return verdict;
	if (unlikely(lvs_is_stray(x))) {
		lvs_icmp_unreach(x);
		return lvs_drop(x, SKB_DROP_REASON_NO_SOCKET);
	}
	return NF_ACCEPT;
}

/* Reassembles IPv4 fragments before the lookup.  NF_STOLEN: the fragment is queued until the others arrive. */
static unsigned int lvs_gather(struct lvs_ctx *x)
{
	u32 user = x->hook == NF_INET_FORWARD ? IP_DEFRAG_VS_FWD : IP_DEFRAG_VS_OUT;
	int err;

	if (x->pkt.af != AF_INET || x->hook == NF_INET_LOCAL_IN ||
	    !(x->pkt.flags & (LVS_PKT_FRAG | LVS_PKT_FIRST_FRAG)))
		return NF_ACCEPT;
	local_bh_disable();
	err = ip_defrag(x->ns->net, x->skb, user);
	local_bh_enable();
	if (err)
		return NF_STOLEN;
	/* If the fragments had DF, so has the reassembled packet.  Allow fragmenting it again. */
	x->skb->ignore_df = 1;
	ip_send_check(ip_hdr(x->skb));
	return lvs_parse_ip(x->skb, 0, AF_INET, &x->pkt) ? lvs_drop(x, SKB_DROP_REASON_IP_INHDR) : NF_ACCEPT;
}

static unsigned int lvs_flow(struct lvs_ctx *x)
{
	if (x->hook == NF_INET_FORWARD)
		return lvs_only_reply(x);
	return lvs_ipsec_admits(x) ? lvs_in_or_reply(x) : NF_ACCEPT;
}

/* Handles packets with IP options or extension headers, fragments, packets without ports, and malformed packets. */
static noinline unsigned int lvs_unusual(struct lvs_ctx *x, u32 off, u8 af)
{
	unsigned int verdict;

	if (unlikely(lvs_parse_ip(x->skb, off, af, &x->pkt)))
		return NF_ACCEPT;
	if (lvs_is_icmp(&x->pkt))
		return lvs_icmp(x);
	if (!lvs_proto_has_ports(x->pkt.proto))
		return lvs_other_proto(x);
	verdict = lvs_gather(x);
	if (unlikely(verdict != NF_ACCEPT))
		return verdict;
	if (likely(lvs_parse_ports(x->skb, &x->pkt)))
		return lvs_flow(x);
	/* Too short for ports and not a later fragment: nobody can use it. */
	if (!(x->pkt.flags & LVS_PKT_FRAG) && x->hook != NF_INET_FORWARD)
		return lvs_drop(x, SKB_DROP_REASON_PKT_TOO_SMALL);
	return NF_ACCEPT;
}

static __always_inline unsigned int lvs_packet(struct lvs_ctx *x, u8 af)
{
	u32 off = (u32)skb_network_offset(x->skb);

	if (likely(lvs_parse_usual(x->skb, off, af, &x->pkt)))
		return lvs_flow(x);
	return lvs_unusual(x, off, af);
}

static __always_inline unsigned int lvs_hook(void *priv, struct sk_buff *skb,
					     const struct nf_hook_state *state, u8 af)
{
	unsigned int verdict;
	struct lvs_ctx x;

	if (unlikely(lvs_skip(skb, state->hook)))
		return NF_ACCEPT;
	x.ns = priv;
	x.skb = skb;
	x.hook = state->hook;
	x.quoted = false;
	x.begun = false;
	x.fast = false;
	x.moved = false;
	x.relays = 0;
	if (likely(in_softirq()))
		return lvs_packet(&x, af);
	/* Locally generated packets arrive in process context.  So do packets that NFQUEUE reinjects, at any hook. */
	local_bh_disable();
	verdict = lvs_packet(&x, af);
	local_bh_enable();
	return verdict;
}

static unsigned int lvs_hook4(void *priv, struct sk_buff *skb, const struct nf_hook_state *state)
{
	return lvs_hook(priv, skb, state, AF_INET);
}

static unsigned int lvs_hook6(void *priv, struct sk_buff *skb, const struct nf_hook_state *state)
{
	return lvs_hook(priv, skb, state, AF_INET6);
}

unsigned int lvs_hook_relayed(struct lvs_netns *ns, struct sk_buff *skb, u8 af, u8 relays)
{
	struct lvs_ctx x = { .ns = ns, .skb = skb, .hook = NF_INET_LOCAL_IN, .relays = relays };

	lvs_assert_packet();

	if (!lvs_parse_usual(skb, 0, af, &x.pkt))
		return lvs_drop(&x, SKB_DROP_REASON_IP_INHDR);
	skb_set_transport_header(skb, (int)x.pkt.l4);
	/* An ICMP error about the packet needs its route. */
	skb_dst_set(skb, lvs_route_to(ns->net, af, &x.pkt.daddr, NULL));
	if (skb_dst(skb) && lvs_relay_kind_of(&x) != LVS_RELAY_NONE)
		return lvs_in_or_reply(&x);
	/* This director may not have the server yet. */
	ns->sync_ops->relay_onward(&x);
	return lvs_drop(&x, SKB_DROP_REASON_OTHERHOST);
}

static const struct nf_hook_ops lvs_hook_ops[LVS_FAMILIES][LVS_HOOKS] = {
	[LVS_V4] = {
		{ .hook = lvs_hook4, .pf = NFPROTO_IPV4, .hooknum = NF_INET_LOCAL_IN,
		  .priority = NF_IP_PRI_NAT_SRC - 2 },
		{ .hook = lvs_hook4, .pf = NFPROTO_IPV4, .hooknum = NF_INET_LOCAL_OUT,
		  .priority = NF_IP_PRI_NAT_DST + 1 },
		{ .hook = lvs_hook4, .pf = NFPROTO_IPV4, .hooknum = NF_INET_FORWARD,
		  .priority = 99 },
	},
	[LVS_V6] = {
		{ .hook = lvs_hook6, .pf = NFPROTO_IPV6, .hooknum = NF_INET_LOCAL_IN,
		  .priority = NF_IP6_PRI_NAT_SRC - 2 },
		{ .hook = lvs_hook6, .pf = NFPROTO_IPV6, .hooknum = NF_INET_LOCAL_OUT,
		  .priority = NF_IP6_PRI_NAT_DST + 1 },
		{ .hook = lvs_hook6, .pf = NFPROTO_IPV6, .hooknum = NF_INET_FORWARD,
		  .priority = 99 },
	},
};

void lvs_hooks_init(struct lvs_netns *ns)
{
	unsigned int family, i;

	BUILD_BUG_ON(sizeof(ns->hooks) != sizeof(lvs_hook_ops));
	memcpy(ns->hooks, lvs_hook_ops, sizeof(ns->hooks));
	for (family = 0; family < LVS_FAMILIES; family++)
		for (i = 0; i < LVS_HOOKS; i++)
			ns->hooks[family][i].priv = ns;
}
