// SPDX-License-Identifier: GPL-2.0
/*
 * Full NAT replaces both ends of a packet.  Requests and replies are addressed to this host, so both
 * leave as its own packets do.  Nothing passes FORWARD.  FULLNAT.md has the whole picture.
 */
#include "conn/conn.h"
#include "conn/listing.h"
#include "conn/nfct.h"
#include "conn/udp_ports.h"
#include "fastpath/hooks.h"
#include "late/hooks.h"
#include "packet/drop.h"
#include "packet/fullnat.h"
#include "packet/hooks.h"
#include "packet/ipsec.h"
#include "packet/mangle.h"
#include "packet/output.h"
#include "packet/relay.h"
#include "packet/retry.h"
#include "packet/segment.h"
#include "table/route.h"
#include "table/stats.h"

bool lvs_fullnat_is_here(const struct lvs_conn *cp)
{
	return lvs_addr_is_local(cp->ns->net, cp->af, lvs_conn_source(cp));
}

/* --------------------------------------------------------- both directions -- */

/* Checks hop limit and size while an ICMP error can still quote the packet as it came.  Returns the reason to drop it. */
static enum skb_drop_reason lvs_fullnat_check_path(struct lvs_ctx *x, const struct dst_entry *dst)
{
	/* The fast path has already checked the size. */
	if (x->fast)
		return lvs_decrement_ttl_inline(x) ? SKB_NOT_DROPPED_YET : SKB_DROP_REASON_IP_INHDR;
	if (lvs_dst_is_local(dst, x->pkt.af))
		return SKB_NOT_DROPPED_YET;
	if (!lvs_decrement_ttl(x))
		return SKB_DROP_REASON_IP_INHDR;
	/* A datagram of this host has the size that the loopback device takes.  It leaves in fragments. */
	if (x->hook == NF_INET_LOCAL_OUT && x->pkt.proto == IPPROTO_UDP)
		return SKB_NOT_DROPPED_YET;
	return lvs_too_big(x, dst_mtu(dst), true) ? SKB_DROP_REASON_PKT_TOO_BIG : SKB_NOT_DROPPED_YET;
}

/* Sends a translated packet by @dst, or gives it to this host. */
static unsigned int lvs_fullnat_send(struct lvs_ctx *x, struct lvs_conn *cp, enum lvs_dir dir, struct dst_entry *dst)
{
	struct sk_buff *skb = x->skb;

	if (x->fast)
		return lvs_fast_output(x, cp);
	/* Without an entry, tracking takes half of the handshake for invalid. */
	if (!(READ_ONCE(cp->flags) & IP_VS_CONN_F_NFCT)) {
		nf_reset_ct(skb);
		nf_ct_set(skb, NULL, IP_CT_UNTRACKED);
	}
	if (lvs_dst_is_local(dst, x->pkt.af)) {
		/* After lvs_source_clash(), the packet keeps the address of the server. */
		if (!(READ_ONCE(cp->flags) & LVS_CONN_RELATED))
			lvs_ipsec_make_local(x);
		return lvs_accept_local(x, dst);
	}
	if (unlikely(skb_cow_head(skb, LL_RESERVED_SPACE(dst->dev))))
		return lvs_drop(x, SKB_DROP_REASON_NOMEM);
	skb->ignore_df = 1;
	if (x->hook == NF_INET_LOCAL_IN && x->ns->fast)
		lvs_fast_passed(x, cp, dir, dst);
	return lvs_send(x, dst);
}

/* With a reference; NULL: none. */
static struct dst_entry *lvs_fullnat_client_route(const struct lvs_ctx *x, const struct lvs_conn *cp)
{
	__be16 dport = lvs_is_icmp(&x->pkt) ? lvs_ipsec_icmp_selector(x) : cp->cport;

	return lvs_route_from(x->ns->net, cp->af, x->pkt.proto, lvs_conn_addr(cp, LVS_VIRTUAL), cp->vport,
			      lvs_conn_addr(cp, LVS_CLIENT), dport, x->skb->mark);
}

static void lvs_fullnat_count_datagram(struct lvs_conn *cp, enum lvs_dir dir)
{
	spin_lock(&cp->lock);
	lvs_udp_count(cp, dir, (u32)jiffies);
	spin_unlock(&cp->lock);
}

/* --------------------------------------------------------------- the gate -- */

static void lvs_fullnat_update_gated(struct lvs_conn *cp)
{
	lockdep_assert_held(&cp->lock);

	if (lvs_conn_gate(cp)->stage == LVS_GATE_OPEN)
		WRITE_ONCE(cp->flags, cp->flags & ~LVS_CONN_GATED);
}

/* False: drop the segment. */
static noinline bool lvs_fullnat_gate_request(const struct lvs_ctx *x, struct lvs_conn *cp)
{
	struct lvs_segment s;
	bool passes;

	if (!lvs_segment_read(x->skb, x->pkt.l4, x->pkt.end, &s))
		return false;
	spin_lock(&cp->lock);
	passes = lvs_gate_request(lvs_conn_gate(cp), &s);
	lvs_fullnat_update_gated(cp);
	spin_unlock(&cp->lock);
	return passes;
}

/* The client answers an ACK with wrong numbers with the right ones, or with a reset (RFC 9293, 3.10.7). */
static void lvs_fullnat_tickle(const struct lvs_conn *cp)
{
	const struct lvs_segment ack = { .flags = LVS_TCP_ACK, .seq = get_random_u32(), .ack = get_random_u32() };
	struct lvs_pkt ends = { .af = cp->af, .sport = cp->vport, .dport = cp->cport };

	lvs_conn_end(cp, LVS_VIRTUAL, &ends.saddr);
	lvs_conn_end(cp, LVS_CLIENT, &ends.daddr);
	lvs_segment_output(cp->ns->net, &ends, &ack, false);
}

/* The server has answered with @s, a segment of an earlier connection with this port. */
static void lvs_fullnat_end_foreign(const struct lvs_ctx *x, struct lvs_conn *cp, const struct lvs_segment *s)
{
	const struct lvs_segment reopen = lvs_segment_reopen(s);

	/* Tracking must accept two SYN-ACKs with different numbers. */
	lvs_nfct_loosen(x->skb);
	/* The server lives, so the repeated SYN is no reason for a retry. */
	WRITE_ONCE(cp->lastuse, (u32)jiffies);
	lvs_segment_refuse(x);
	if (!(s->flags & LVS_TCP_SYN))
		lvs_segment_answer(x, &reopen);
	else if (!lvs_retry_repeat_syn(cp))
		lvs_fullnat_tickle(cp);		/* Linux then repeats its SYN at once */
}

/* False: drop the segment. */
static noinline bool lvs_fullnat_gate_reply(struct lvs_ctx *x, struct lvs_conn *cp)
{
	enum lvs_gate_reply what;
	struct lvs_segment s;

	if (!lvs_segment_read(x->skb, x->pkt.l4, x->pkt.end, &s))
		return false;
	spin_lock(&cp->lock);
	what = lvs_gate_reply(lvs_conn_gate(cp), &s, cp->flags & LVS_CONN_PROXY ? lvs_conn_proxy(cp)->len : 0);
	lvs_fullnat_update_gated(cp);
	spin_unlock(&cp->lock);
	if (what == LVS_GATE_FOREIGN)
		lvs_fullnat_end_foreign(x, cp, &s);
	else if (what == LVS_GATE_TICKLE)
		lvs_fullnat_tickle(cp);
	if (what != LVS_GATE_PASS && lvs_dest_is_all_active(cp->dest))
		lvs_relay_gated(x, cp);
	return what == LVS_GATE_PASS;
}

/* ------------------------------------------------------------ the request -- */

/* Sends lvs_proxy_segment() for the client's segment @s.  A failure is like packet loss. */
static void lvs_fullnat_send_own(struct lvs_ctx *x, const struct lvs_conn *cp, const struct lvs_segment *s, struct dst_entry *dst)
{
	const struct lvs_segment own = lvs_proxy_segment(lvs_conn_proxy(cp), lvs_conn_gate(cp), s);
	u8 header[LVS_PROXY_LONGEST];
	struct sk_buff *skb;

	if (own.len)
		lvs_conn_write_header(cp, header);
	skb = lvs_segment_skb(cp->af, lvs_conn_source(cp), cp->sport, lvs_conn_addr(cp, LVS_REAL), cp->dport, &own,
			      own.len ? header : NULL);
	if (!skb)
		return;
	if (READ_ONCE(cp->flags) & IP_VS_CONN_F_NFCT && skb_nfct(x->skb))
		nf_copy(skb, x->skb);
	skb->mark = x->skb->mark;
	skb_dst_set_noref(skb, dst);
	lvs_segment_send(x->ns->net, cp->af, skb);
}

/* Must the PROXY header of @cp see this segment? */
static bool lvs_fullnat_header_cares(const struct lvs_ctx *x, u32 flags)
{
	return flags & LVS_CONN_PROXY && (flags & LVS_CONN_HEADER_DUE || lvs_tcp_flags(x->skb, x->pkt.l4) & LVS_TCP_SYN);
}

/* Translates the request, and sends it by @dst.  @s is its segment, unless @what is LVS_PROXY_PASS. */
static unsigned int lvs_fullnat_request_by(struct lvs_ctx *x, struct lvs_conn *cp, struct dst_entry *dst,
					   enum lvs_proxy_request what, const struct lvs_segment *s)
{
	enum skb_drop_reason reason = lvs_fullnat_check_path(x, dst);

	if (unlikely(reason))
		return lvs_drop(x, reason);
	lvs_nfct_alter(x->skb, cp);
	if (what != LVS_PROXY_PASS)
		lvs_fullnat_send_own(x, cp, s, dst);
	if (what == LVS_PROXY_REPLACE) {
		consume_skb(x->skb);
		return NF_STOLEN;
	}
	if (unlikely(!lvs_rewrite_skb(x->skb, &x->pkt, lvs_conn_addr(cp, LVS_REAL), cp->dport, cp->in, false)))
		return lvs_drop(x, SKB_DROP_REASON_NOMEM);
	lvs_rewrite_client(x->skb, &x->pkt, cp->af, cp, false);
	return lvs_fullnat_send(x, cp, LVS_DIR_IN, dst);
}

unsigned int lvs_fullnat_request(struct lvs_ctx *x, struct lvs_conn *cp)
{
	enum lvs_proxy_request what = LVS_PROXY_PASS;
	u32 flags = READ_ONCE(cp->flags);
	struct dst_entry *dst;
	struct lvs_segment s;
	unsigned int verdict;

	if (flags & LVS_CONN_GATED && !lvs_fullnat_gate_request(x, cp))
		return lvs_drop(x, SKB_DROP_REASON_TCP_INVALID_SEQUENCE);
	if (flags & LVS_CONN_QUERY)
		lvs_fullnat_count_datagram(cp, LVS_DIR_IN);
	if (lvs_fullnat_header_cares(x, flags)) {
		if (!lvs_segment_read(x->skb, x->pkt.l4, x->pkt.end, &s))
			return lvs_drop(x, SKB_DROP_REASON_PKT_TOO_SMALL);
		what = lvs_proxy_request(lvs_conn_proxy(cp), lvs_conn_gate(cp), &s, flags & LVS_CONN_HEADER_DUE, (u32)jiffies);
		if (what == LVS_PROXY_DROP)
			return lvs_drop(x, SKB_DROP_REASON_TCP_INVALID_SEQUENCE);
	}
	if (!x->begun)
		lvs_conn_packet(x, cp, LVS_DIR_IN);
	if (x->fast)
		return lvs_fullnat_request_by(x, cp, x->route, what, &s);

	dst = lvs_request_route(cp);
	if (unlikely(!dst))
		return lvs_no_route(x);

	dst = lvs_ipsec_route_nat(x, cp, dst);
	if (unlikely(!dst))
		return lvs_drop(x, SKB_DROP_REASON_XFRM_POLICY);
	verdict = lvs_fullnat_request_by(x, cp, dst, what, &s);
	lvs_ipsec_put(dst);
	return verdict;
}

/* -------------------------------------------------------------- the reply -- */

/* Hides from the client that the server still waits for the PROXY header.  False: drop the segment. */
static bool lvs_fullnat_header_reply(struct lvs_ctx *x, struct lvs_conn *cp, u32 flags)
{
	const struct lvs_gate *gate = lvs_conn_gate(cp);
	struct lvs_segment s;
	struct tcphdr *tcp;

	if (!lvs_segment_read(x->skb, x->pkt.l4, x->pkt.end, &s))
		return false;
	switch (lvs_proxy_reply(lvs_conn_proxy(cp), gate, &s, flags & LVS_CONN_HEADER_DUE)) {
	case LVS_PROXY_UNRELATED:
		break;
	case LVS_PROXY_ARRIVED:
		lvs_conn_set_header_due(cp, false);
		break;
	case LVS_PROXY_FORGOTTEN:
		/* The client repeats its SYN, and gets a new connection. */
		lvs_conn_kill(cp);
		return false;
	case LVS_PROXY_MISSING:
		lvs_conn_set_header_due(cp, true);
		if (!lvs_writable(x->skb, x->pkt.l4 + LVS_TCP_HEADER))
			return false;
		tcp = (struct tcphdr *)(x->skb->data + x->pkt.l4);
		inet_proto_csum_replace4(&tcp->check, x->skb, tcp->ack_seq, htonl(gate->seq + 1), false);
		tcp->ack_seq = htonl(gate->seq + 1);
		break;
	}
	return true;
}

/* Clears DF of an IPv4 packet, and gives it an identification for its fragments.  False: there is no memory. */
static noinline bool lvs_fullnat_allow_fragments(const struct lvs_ctx *x)
{
	struct sk_buff *skb = x->skb;
	struct iphdr *ip;

	if (skb_unclone(skb, GFP_ATOMIC) || !lvs_writable(skb, x->pkt.l4))
		return false;
	ip = (struct iphdr *)(skb->data + x->pkt.l3);
	ip->frag_off &= ~htons(IP_DF);
	__ip_select_ident(x->ns->net, ip, skb_shinfo(skb)->gso_segs ?: 1);
	ip_send_check(ip);
	skb_shinfo(skb)->gso_type &= ~SKB_GSO_TCP_FIXEDID;
	IPCB(skb)->flags &= ~IPSKB_FRAG_PMTU;
	return true;
}

unsigned int lvs_fullnat_reply_by(struct lvs_ctx *x, struct lvs_conn *cp, struct dst_entry *dst)
{
	enum skb_drop_reason reason;
	u32 flags;

	if (lvs_dest_is_all_active(cp->dest) && lvs_relay_reply(x, cp))
		return lvs_drop(x, SKB_DROP_REASON_OTHERHOST);
	flags = READ_ONCE(cp->flags);
	if (flags & LVS_CONN_GATED && !lvs_fullnat_gate_reply(x, cp))
		return lvs_drop(x, SKB_DROP_REASON_TCP_INVALID_SEQUENCE);
	if (lvs_fullnat_is_narrow(cp, dst) && !lvs_fullnat_allow_fragments(x))
		return lvs_drop(x, SKB_DROP_REASON_NOMEM);
	reason = lvs_fullnat_check_path(x, dst);
	if (unlikely(reason))
		return lvs_drop(x, reason);
	if (lvs_fullnat_header_cares(x, flags) && !lvs_fullnat_header_reply(x, cp, flags))
		return lvs_drop(x, SKB_DROP_REASON_TCP_INVALID_SEQUENCE);
	if (flags & LVS_CONN_LATE && !lvs_late_reply(x, cp))
		return lvs_drop(x, SKB_DROP_REASON_TCP_INVALID_SEQUENCE);
	if ((flags & (LVS_CONN_LATE | LVS_CONN_UNANSWERED)) == LVS_CONN_UNANSWERED && lvs_retry_reset(x, cp))
		return lvs_drop(x, SKB_DROP_REASON_OTHERHOST);
	if (flags & LVS_CONN_QUERY)
		lvs_fullnat_count_datagram(cp, LVS_DIR_OUT);
	lvs_count_out(cp->dest, x->skb->len);
	if (unlikely(!lvs_rewrite_skb(x->skb, &x->pkt, lvs_conn_addr(cp, LVS_VIRTUAL), cp->vport, lvs_delta_invert(cp->in), true)))
		return lvs_drop(x, SKB_DROP_REASON_NOMEM);
	lvs_rewrite_client(x->skb, &x->pkt, cp->af, cp, true);
	x->idle = (u32)jiffies - READ_ONCE(cp->lastuse);
	lvs_nfct_alter_reply(x->skb, cp);
	if (cp->proto == IPPROTO_TCP && !(READ_ONCE(cp->flags) & (LVS_CONN_GATED | LVS_CONN_HEADER_DUE)))
		lvs_conn_follow(cp, (const struct tcphdr *)(x->skb->data + x->pkt.l4));
	lvs_conn_packet(x, cp, LVS_DIR_OUT);
	return lvs_fullnat_send(x, cp, LVS_DIR_OUT, dst);
}

unsigned int lvs_fullnat_reply(struct lvs_ctx *x, struct lvs_conn *cp)
{
	struct dst_entry *dst;
	unsigned int verdict;

	/* The master has the source address; see lvs_fullnat_is_here(). */
	if (unlikely(x->hook != NF_INET_LOCAL_IN) && !lvs_dst_is_local(skb_dst(x->skb), x->pkt.af))
		return NF_ACCEPT;
	if (unlikely(!(READ_ONCE(cp->flags) & IP_VS_CONN_F_HASHED))) {
		lvs_late_answered(x, cp);
		return lvs_drop(x, SKB_DROP_REASON_NETFILTER_DROP);
	}
	dst = lvs_fullnat_client_route(x, cp);
	if (unlikely(!dst))
		return lvs_no_route(x);
	verdict = lvs_fullnat_reply_by(x, cp, dst);
	/* lvs_send() borrowed it under RCU. */
	dst_release(dst);
	return verdict;
}

unsigned int lvs_fullnat_error(struct lvs_ctx *x, struct lvs_conn *cp)
{
	struct dst_entry *dst = lvs_fullnat_client_route(x, cp);
	enum skb_drop_reason reason = dst ? lvs_fullnat_check_path(x, dst) : SKB_DROP_REASON_IP_OUTNOROUTES;
	unsigned int verdict = reason ? lvs_drop(x, reason) : lvs_fullnat_send(x, cp, LVS_DIR_OUT, dst);

	dst_release(dst);
	return verdict;
}
