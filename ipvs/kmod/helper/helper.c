// SPDX-License-Identifier: GPL-2.0
/*
 * Control connections that open data connections, as in FTP.  The helper (app.h)
 * parses the lines of the control connection.  This file passes it the segments, writes
 * the replacements into them, and sets up the expected data connection.
 *
 * An expected connection is in the table, with port 0 where it is not known yet
 * (IP_VS_CONN_F_NO_CPORT), and expires if unused.  The packet that opens it replaces it with
 * a real connection.  Both use the server of the control connection, regardless of its
 * current weight, and keep the control connection from expiring.
 *
 * Only packets of control connections take a lock.
 */
#include <linux/module.h>
#include <net/ip6_checksum.h>

#include "conn/conn.h"
#include "conn/create.h"
#include "conn/nfct.h"
#include "helper/app.h"
#include "helper/control_stream.h"
#include "helper/helper.h"
#include "helper/hooks.h"
#include "table/stats.h"

enum { LVS_PORT_TRIES = 16 };

const struct lvs_helper __rcu *lvs_helper;
static DEFINE_MUTEX(lvs_helper_lock);

/* ------------------------------------------------------------ registration -- */

int lvs_helper_register(const struct lvs_helper *helper)
{
	int err = -EBUSY;

	mutex_lock(&lvs_helper_lock);
	if (!rcu_access_pointer(lvs_helper)) {
		rcu_assign_pointer(lvs_helper, helper);
		err = 0;
	}
	mutex_unlock(&lvs_helper_lock);
	return err;
}
EXPORT_SYMBOL_GPL(lvs_helper_register);

void lvs_helper_unregister(const struct lvs_helper *helper)
{
	mutex_lock(&lvs_helper_lock);
	if (rcu_access_pointer(lvs_helper) == helper)
		RCU_INIT_POINTER(lvs_helper, NULL);
	mutex_unlock(&lvs_helper_lock);
	synchronize_rcu();
}
EXPORT_SYMBOL_GPL(lvs_helper_unregister);

/* The last port first, as stock lists them. */
bool lvs_helper_row(struct lvs_netns *ns, u32 n, struct lvs_helper_row *row)
{
	const struct lvs_helper *h = rcu_dereference(lvs_helper);

	if (!h || n >= h->n_ports)
		return false;
	n = h->n_ports - 1 - n;
	row->name = h->name;
	row->port = h->ports[n];
	row->used = atomic_read(&ns->helped[n]);
	return true;
}

u8 lvs_helper_port(const struct lvs_pkt *pkt, const struct lvs_dest *dest)
{
	const struct lvs_helper *h = rcu_dereference(lvs_helper);

	lvs_assert_packet();

	if (!h || pkt->proto != IPPROTO_TCP || dest->server.af != pkt->af ||
	    (READ_ONCE(dest->conn_flags) & IP_VS_CONN_F_FWD_MASK) != IP_VS_CONN_F_MASQ)
		return 0;
	return lvs_control_port(h, ntohs(pkt->dport));
}

/* ---------------------------------------------------------------- expecting -- */

static struct lvs_conn *lvs_expect_one(struct lvs_conn *control, __be16 cport, __be16 vport,
				       __be16 dport)
{
	struct lvs_netns *ns = control->ns;
	struct lvs_conn_spec s = {
		.af = control->af, .proto = IPPROTO_TCP,
		.cport = cport, .vport = vport, .dport = dport,
		.caddr = lvs_conn_addr(control, LVS_CLIENT),
		.vaddr = lvs_conn_addr(control, LVS_VIRTUAL), .dest = control->dest,
		.flags = (READ_ONCE(control->flags) & (IP_VS_CONN_F_FWD_MASK | IP_VS_CONN_F_NFCT)) |
			 IP_VS_CONN_F_NO_CPORT | LVS_CONN_RELATED,
		.timeout = READ_ONCE(ns->timeout[LVS_ROW_TCP][LVS_TCP_LISTEN]),
		.control = control,
	};
	struct lvs_conn *cp;

	if (!lvs_control_get(control, READ_ONCE(control->timeout)))
		return NULL;
	cp = lvs_conn_new(ns, &s);
	if (!cp) {
		lvs_control_put(control);
		return NULL;
	}
	cp->state = LVS_TCP_LISTEN;
	/* Another server may have the same port open for the same client. */
	return lvs_template_publish(cp) == cp ? cp : NULL;
}

/* Cancels the expected connection.  A control connection has only one at a time. */
static void lvs_expect_no_more(struct lvs_conn *control)
{
	struct lvs_control_stream *t = lvs_conn_control_stream(control);
	const struct lvs_conn_spec s = {
		.af = control->af, .proto = IPPROTO_TCP, .cport = t->cport, .vport = t->vport,
		.caddr = lvs_conn_addr(control, LVS_CLIENT),
		.vaddr = lvs_conn_addr(control, LVS_VIRTUAL),
	};
	struct lvs_conn *cp;

	if (!t->cport && !t->vport)
		return;
	cp = lvs_conn_table_find(&control->ns->conns, &s);
	if (cp && cp->control == control && READ_ONCE(cp->flags) & IP_VS_CONN_F_NO_CPORT)
		lvs_conn_kill(cp);
	t->cport = 0;
	t->vport = 0;
}

/*
 * Expects a connection to @port, and returns its virtual port or 0.  If @port is taken and @may is
 * true, tries the next ports, which the firewall is likely to allow too.  Neither end of a data
 * connection is a control port.
 */
static u16 lvs_server_waits(void *arg, u16 port, bool may)
{
	const struct lvs_helper *h = rcu_dereference(lvs_helper);
	struct lvs_conn *control = arg;
	u32 i, at;

	lvs_expect_no_more(control);
	if (!h || htons(port) == control->dport)
		return 0;
	for (i = 0; i < (may ? LVS_PORT_TRIES : 1); i++) {
		at = port + i;
		if (at > U16_MAX)
			break;
		if (!lvs_control_port(h, (u16)at) && lvs_expect_one(control, 0, htons((u16)at), htons(port))) {
			lvs_conn_control_stream(control)->vport = htons((u16)at);
			return (u16)at;
		}
	}
	return 0;
}

/* The server may connect from any source port. */
static void lvs_client_waits(void *arg, u16 port)
{
	struct lvs_conn *control = arg;

	lvs_expect_no_more(control);
	if (lvs_expect_one(control, htons(port), 0, 0))
		lvs_conn_control_stream(control)->cport = htons(port);
}

static void lvs_control_stream_ends(struct lvs_conn *cp, struct lvs_control_stream_ends *e)
{
	e->af = cp->af;
	e->client = lvs_conn_addr(cp, LVS_CLIENT);
	e->server = lvs_conn_addr(cp, LVS_REAL);
	e->virt = lvs_conn_addr(cp, LVS_VIRTUAL);
	e->arg = cp;
	e->server_waits = lvs_server_waits;
	e->client_waits = lvs_client_waits;
}

struct lvs_conn *lvs_helper_expected(struct lvs_ctx *x, enum lvs_dir dir)
{
	enum { OPENS = 0x17 };		/* FIN, SYN, RST and ACK */
	const struct lvs_pkt *p = &x->pkt;
	struct lvs_conn *expected, *cp, *old;
	struct lvs_conn_spec s = { .af = p->af, .proto = p->proto, .timeout = 3 * HZ };

	if (p->proto != IPPROTO_TCP || x->quoted ||
	    (lvs_tcp_flags(x->skb, p->l4) & OPENS) != LVS_TCP_SYN)
		return NULL;
	if (dir == LVS_DIR_IN)
		expected = lvs_conn_find_in(x->ns, p->af, p->proto, p->saddr.ip6, 0, p->daddr.ip6,
					    p->dport);
	else
		expected = lvs_conn_find_out(x->ns, p->af, p->proto, p->saddr.ip6, 0, p->daddr.ip6,
					     p->dport);
	if (!expected || !(READ_ONCE(expected->flags) & IP_VS_CONN_F_NO_CPORT))
		return NULL;
	s.cport = dir == LVS_DIR_IN ? p->sport : p->dport;
	s.vport = dir == LVS_DIR_IN ? p->dport : p->sport;
	s.dport = dir == LVS_DIR_IN ? expected->dport : p->sport;
	s.caddr = lvs_conn_addr(expected, LVS_CLIENT);
	s.vaddr = lvs_conn_addr(expected, LVS_VIRTUAL);
	s.dest = expected->dest;
	s.flags = READ_ONCE(expected->flags) &
		  (IP_VS_CONN_F_FWD_MASK | IP_VS_CONN_F_NFCT | LVS_CONN_RELATED);
	s.control = expected->control;
	if (!lvs_control_get(s.control, READ_ONCE(s.control->timeout)))
		return NULL;
	cp = lvs_conn_new(x->ns, &s);
	if (!cp) {
		lvs_control_put(s.control);
		return NULL;
	}
	lvs_count_conn(cp->dest);
	/* The client reuses this port, and an old connection to another server may remain. */
	old = lvs_conn_table_find(&x->ns->conns, &s);
	if (old)
		lvs_conn_kill(old);
	cp = lvs_template_publish(cp);
	lvs_conn_kill(expected);
	return cp;
}

/* ----------------------------------------------------------------- segments -- */

/* Creates the struct lvs_control_stream if @needed.  NULL: there is none, so nothing was replaced yet. */
static struct lvs_control_stream *lvs_control_stream_of(struct lvs_conn *cp, bool needed)
{
	struct lvs_extra *e = lvs_extra(cp);
	struct lvs_control_stream *t = lvs_conn_control_stream(cp), *there;

	if (t || !needed || !rcu_access_pointer(lvs_helper))
		return t;
	t = kzalloc(sizeof(*t), GFP_ATOMIC);
	if (!t)
		return NULL;
	spin_lock_init(&t->lock);
	there = cmpxchg((struct lvs_control_stream **)&e->data, NULL, t);
	if (there) {
		kfree(t);
		t = there;
	}
	return t;
}

/* ---------------------------------------------------------- other directors -- */

void lvs_helper_restore(struct lvs_conn *cp, const struct lvs_seq *sum)
{
	struct lvs_control_stream *t = lvs_control_stream_of(cp, sum);

	if (!t)
		return;
	spin_lock_bh(&t->lock);
	lvs_control_stream_restore(t, sum);
	spin_unlock_bh(&t->lock);
}

/* ---------------------------------------------------------------- rewriting -- */

/* Updates the checksum incrementally, so that a corrupt segment still fails the check. */
static void lvs_tcp_sum(struct sk_buff *skb, struct tcphdr *h, __wsum before, __wsum after)
{
	if (skb->ip_summed != CHECKSUM_PARTIAL)
		h->check = csum_fold(csum_add(csum_sub(after, before), ~csum_unfold(h->check)));
}

static bool lvs_payload_replace(struct lvs_ctx *x, const struct lvs_seg *s,
				const struct lvs_seqadj *splices, int grow)
{
	u32 len = s->header + s->len, l4 = x->pkt.l4;
	struct sk_buff *skb = x->skb;
	struct tcphdr *h;
	__wsum before;

	/* The IP layer has already trimmed any padding. */
	if (skb->len != x->pkt.end || skb_ensure_writable(skb, skb->len))
		return false;
	if (grow > skb_tailroom(skb) && pskb_expand_head(skb, 0, grow, GFP_ATOMIC))
		return false;
	h = (struct tcphdr *)(skb->data + l4);
	before = csum_partial(h, (int)len, 0);
	if (grow > 0)
		skb_put(skb, (u32)grow);
	lvs_seqadj_segment(splices, s->seq, skb->data + s->data, s->len);
	if (grow < 0)
		skb_trim(skb, skb->len + grow);
	lvs_tcp_sum(skb, h, before, csum_partial(h, (int)len + grow, 0));
	inet_proto_csum_replace2(&h->check, skb, htons((u16)len), htons((u16)(len + grow)), true);
	if (x->pkt.af == AF_INET) {
		struct iphdr *ip = (struct iphdr *)(skb->data + x->pkt.l3);

		ip->tot_len = htons((u16)(ntohs(ip->tot_len) + grow));
		ip_send_check(ip);
	} else {
		struct ipv6hdr *ip = (struct ipv6hdr *)(skb->data + x->pkt.l3);

		ip->payload_len = htons((u16)(ntohs(ip->payload_len) + grow));
	}
	x->pkt.end += grow;
	return true;
}

/* Adjusts the sequence number (replies) or the acknowledgements (requests), and the checksum. */
static bool lvs_numbers_replace(struct lvs_ctx *x, const struct lvs_seg *s,
				struct lvs_seqadj *splices, enum lvs_dir dir)
{
	struct tcphdr *h;
	__wsum before;

	if (skb_ensure_writable(x->skb, x->pkt.l4 + s->header))
		return false;
	h = (struct tcphdr *)(x->skb->data + x->pkt.l4);
	before = csum_partial(h, (int)s->header, 0);
	if (dir == LVS_DIR_OUT)
		h->seq = htonl(lvs_seqadj_to_receiver(splices, s->seq));
	else
		lvs_seqadj_acks(splices, (u8 *)h, s->header);
	lvs_tcp_sum(x->skb, h, before, csum_partial(h, (int)s->header, 0));
	lvs_nfct_loosen(x->skb);
	return true;
}

bool lvs_helper_request(struct lvs_ctx *x, struct lvs_conn *cp)
{
	struct lvs_control_stream_ends e;
	struct lvs_control_stream *t;
	struct lvs_seg s;
	bool ok = true;

	/* Anybody can send a SYN.  Only the server's SYN-ACK shows that a new connection begins. */
	if (!lvs_seg_parse(x->skb, &x->pkt, &s) || s.flags & LVS_TCP_SYN)
		return true;
	t = lvs_control_stream_of(cp, s.len);
	if (!t)
		return true;
	spin_lock_bh(&t->lock);
	lvs_control_stream_ends(cp, &e);
	lvs_control_stream_command(t, rcu_dereference(lvs_helper), &e, x->skb, &s);
	if (lvs_seqadj_used(&t->splices))
		ok = lvs_numbers_replace(x, &s, &t->splices, LVS_DIR_IN);
	spin_unlock_bh(&t->lock);
	return ok;
}

bool lvs_helper_reply(struct lvs_ctx *x, struct lvs_conn *cp)
{
	struct lvs_seq before, after;
	struct lvs_control_stream_ends e;
	struct lvs_control_stream *t;
	struct lvs_seg s;
	bool ok = true;
	int grow;

	if (!lvs_seg_parse(x->skb, &x->pkt, &s))
		return true;
	t = lvs_control_stream_of(cp, s.len);
	if (!t)
		return true;
	spin_lock_bh(&t->lock);
	if (s.flags & LVS_TCP_SYN) {
		lvs_control_stream_reset(t);
		spin_unlock_bh(&t->lock);
		return true;
	}
	lvs_control_stream_ends(cp, &e);
	lvs_seqadj_sum(&t->splices, &before);
	lvs_control_stream_reply(t, rcu_dereference(lvs_helper), &e, x->skb, &s);
	lvs_seqadj_sum(&t->splices, &after);
	if (lvs_seqadj_used(&t->splices)) {
		grow = (int)(lvs_seqadj_length(&t->splices, s.seq, s.len) - s.len);
		ok = (!s.len || lvs_payload_replace(x, &s, &t->splices, grow)) &&
		     lvs_numbers_replace(x, &s, &t->splices, LVS_DIR_OUT);
	}
	spin_unlock_bh(&t->lock);
	if (after.delta != before.delta && lvs_sync_is_master(x->ns))
		x->ns->sync_ops->seqadj_changed(cp);
	return ok;
}
