// SPDX-License-Identifier: GPL-2.0
/*
 * Full NAT replaces both ends of a packet.  Requests and replies are addressed to this host, so both
 * leave as its own packets do.  Nothing passes FORWARD.  FULLNAT.md has the whole picture.
 */
#include "conn/conn.h"
#include "conn/nfct.h"
#include "fastpath/hooks.h"
#include "late/hooks.h"
#include "packet/fullnat.h"
#include "packet/mangle.h"
#include "packet/output.h"
#include "packet/retry.h"
#include "packet/segment.h"
#include "table/route.h"
#include "table/stats.h"

bool lvs_fullnat_is_here(const struct lvs_conn *cp)
{
	return lvs_addr_is_local(cp->ns->net, cp->af, lvs_conn_source(cp));
}

/* --------------------------------------------------------- both directions -- */

/* Checks hop limit and size while an ICMP error can still quote the packet as it came.  False: drop it. */
static bool lvs_fullnat_may_leave(struct lvs_ctx *x, const struct dst_entry *dst)
{
	if (lvs_dst_is_local(dst, x->pkt.af))
		return true;
	/* A datagram of this host has the size that the loopback device takes.  It leaves in fragments. */
	return lvs_decrement_ttl(x) &&
	       ((x->hook == NF_INET_LOCAL_OUT && x->pkt.proto == IPPROTO_UDP) || !lvs_too_big(x, dst_mtu(dst), true));
}

/* Sends a translated packet by @dst, or gives it to this host. */
static unsigned int lvs_fullnat_send(struct lvs_ctx *x, struct lvs_conn *cp, enum lvs_dir dir, struct dst_entry *dst)
{
	struct sk_buff *skb = x->skb;

	/* Without an entry, tracking takes half of the handshake for invalid. */
	if (!(READ_ONCE(cp->flags) & IP_VS_CONN_F_NFCT)) {
		nf_reset_ct(skb);
		nf_ct_set(skb, NULL, IP_CT_UNTRACKED);
	}
	if (lvs_dst_is_local(dst, x->pkt.af))
		return lvs_accept_local(x, dst);
	if (unlikely(skb_cow_head(skb, LL_RESERVED_SPACE(dst->dev))))
		return NF_DROP;
	skb->ignore_df = 1;
	if (x->hook == NF_INET_LOCAL_IN && x->ns->fast && x->pkt.flags & LVS_PKT_PORTS)
		lvs_fast_passed(x, cp, dir, dst);
	return lvs_send(x, dst);
}

/* With a reference; NULL: none. */
static struct dst_entry *lvs_fullnat_client_route(const struct lvs_ctx *x, const struct lvs_conn *cp)
{
	return lvs_route_from(x->ns->net, cp->af, cp->proto, lvs_conn_addr(cp, LVS_VIRTUAL), cp->vport,
			      lvs_conn_addr(cp, LVS_CLIENT), cp->cport, x->skb->mark);
}

/* ---------------------------------------------------------- the handshake -- */

/* An established connection keeps its port.  So its client must show that it has got the SYN-ACK. */
static void lvs_fullnat_note_syn(const struct lvs_ctx *x, struct lvs_conn *cp)
{
	struct lvs_segment s;

	if (lvs_segment_read(x->skb, x->pkt.l4, x->pkt.end, &s) && s.flags & LVS_TCP_SYN)
		WRITE_ONCE(lvs_conn_proxy(cp)->server_isn, s.seq);
}

static void lvs_fullnat_check_ack(const struct lvs_ctx *x, struct lvs_conn *cp)
{
	/* With Fast Open, the first ACK that arrives may cover data, too. */
	enum { FIRST_DATA = 1 << 16 };
	struct lvs_segment s;

	if (lvs_segment_read(x->skb, x->pkt.l4, x->pkt.end, &s) && s.flags & LVS_TCP_ACK &&
	    s.ack - READ_ONCE(lvs_conn_proxy(cp)->server_isn) - 1 < FIRST_DATA)
		lvs_conn_clear_ack_due(cp);
}

/* ------------------------------------------------------------ the request -- */

/* Sends lvs_proxy_segment() for the client's segment @s.  A failure is like packet loss. */
static void lvs_fullnat_send_own(struct lvs_ctx *x, const struct lvs_conn *cp, const struct lvs_segment *s, struct dst_entry *dst)
{
	const struct lvs_segment own = lvs_proxy_segment(lvs_conn_proxy(cp), s);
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

unsigned int lvs_fullnat_request(struct lvs_ctx *x, struct lvs_conn *cp)
{
	enum lvs_proxy_request what = LVS_PROXY_PASS;
	u32 flags = READ_ONCE(cp->flags);
	struct dst_entry *dst;
	struct lvs_segment s;

	if (lvs_fullnat_header_cares(x, flags)) {
		if (!lvs_segment_read(x->skb, x->pkt.l4, x->pkt.end, &s))
			return NF_DROP;
		what = lvs_proxy_request(lvs_conn_proxy(cp), &s, flags & LVS_CONN_HEADER_DUE, (u32)jiffies);
		if (what == LVS_PROXY_DROP)
			return NF_DROP;
	}
	if (!x->begun) {
		if (flags & LVS_CONN_ACK_DUE)
			lvs_fullnat_check_ack(x, cp);
		lvs_conn_packet(x, cp, LVS_DIR_IN);
	}
	dst = lvs_route_dest(cp->dest, NULL);
	if (unlikely(!dst))
		return lvs_no_route(x);
	if (unlikely(!lvs_fullnat_may_leave(x, dst)))
		return NF_DROP;
	lvs_nfct_alter(x->skb, cp);
	if (what != LVS_PROXY_PASS)
		lvs_fullnat_send_own(x, cp, &s, dst);
	if (what == LVS_PROXY_REPLACE) {
		consume_skb(x->skb);
		return NF_STOLEN;
	}
	if (unlikely(!lvs_rewrite_skb(x->skb, &x->pkt, lvs_conn_addr(cp, LVS_REAL), cp->dport, cp->in, false)))
		return NF_DROP;
	lvs_rewrite_client(x->skb, &x->pkt, cp->af, cp, false);
	return lvs_fullnat_send(x, cp, LVS_DIR_IN, dst);
}

/* -------------------------------------------------------------- the reply -- */

/* Hides from the client that the server still waits for the PROXY header.  False: drop the segment. */
static bool lvs_fullnat_header_reply(struct lvs_ctx *x, struct lvs_conn *cp, u32 flags)
{
	struct lvs_proxy *proxy = lvs_conn_proxy(cp);
	struct lvs_segment s;
	struct tcphdr *tcp;

	if (!lvs_segment_read(x->skb, x->pkt.l4, x->pkt.end, &s))
		return false;
	switch (lvs_proxy_reply(proxy, &s, flags & LVS_CONN_HEADER_DUE)) {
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
		inet_proto_csum_replace4(&tcp->check, x->skb, tcp->ack_seq, htonl(proxy->isn + 1), false);
		tcp->ack_seq = htonl(proxy->isn + 1);
		break;
	}
	return true;
}

/*
 * The server may still have an earlier connection with this port, usually in TIME_WAIT.  Then it answers the SYN with
 * an ACK.  The client resets that connection and repeats its SYN, which must get the same port.  So this ACK must not
 * change the state.
 */
static bool lvs_fullnat_is_of_earlier(const struct lvs_ctx *x, const struct lvs_conn *cp)
{
	return cp->proto == IPPROTO_TCP && READ_ONCE(cp->state) == LVS_TCP_SYN_RECV &&
	       !(lvs_tcp_flags(x->skb, x->pkt.l4) & (LVS_TCP_SYN | LVS_TCP_RST));
}

static unsigned int lvs_fullnat_reply_by(struct lvs_ctx *x, struct lvs_conn *cp, struct dst_entry *dst)
{
	u32 flags = READ_ONCE(cp->flags);

	if (unlikely(!lvs_fullnat_may_leave(x, dst)))
		return NF_DROP;
	if (lvs_fullnat_header_cares(x, flags) && !lvs_fullnat_header_reply(x, cp, flags))
		return NF_DROP;
	if (flags & LVS_CONN_LATE ? !lvs_late_reply(x, cp) : flags & LVS_CONN_UNANSWERED && lvs_retry_reset(x, cp))
		return NF_DROP;
	if (flags & LVS_CONN_ACK_DUE)
		lvs_fullnat_note_syn(x, cp);
	lvs_count_out(cp->dest, x->skb->len);
	if (unlikely(!lvs_rewrite_skb(x->skb, &x->pkt, lvs_conn_addr(cp, LVS_VIRTUAL), cp->vport, lvs_delta_invert(cp->in), true)))
		return NF_DROP;
	lvs_rewrite_client(x->skb, &x->pkt, cp->af, cp, true);
	x->idle = (u32)jiffies - READ_ONCE(cp->lastuse);
	lvs_nfct_alter_reply(x->skb, cp);
	if (likely(!(flags & LVS_CONN_UNANSWERED && lvs_fullnat_is_of_earlier(x, cp))))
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
		return NF_DROP;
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
	unsigned int verdict = dst && lvs_fullnat_may_leave(x, dst) ? lvs_fullnat_send(x, cp, LVS_DIR_OUT, dst) : NF_DROP;

	dst_release(dst);
	return verdict;
}
