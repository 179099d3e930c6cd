// SPDX-License-Identifier: GPL-2.0
/*
 * The packet itself shows that the server's route to this client leads through the director.  So the flow has plain NAT,
 * even if the flows that clients begin have full NAT.
 */
#include "conn/conn.h"
#include "conn/create.h"
#include "packet/new_conn.h"
#include "packet/server_first.h"
#include "packet/xmit.h"
#include "table/dest.h"
#include "table/route.h"
#include "table/stats.h"

/*
 * A host may ask a server at its own address, and then expects the answer from there.  A datagram does not show whether it is
 * an answer.  So the request gets a bypass connection, which its answers find.
 */
static void lvs_note_direct_request(struct lvs_ctx *x)
{
	const struct lvs_pkt *p = &x->pkt;
	const struct lvs_conn_spec s = {
		.af = p->af, .proto = p->proto, .caddr = p->saddr.ip6, .cport = p->sport, .vaddr = p->daddr.ip6, .vport = p->dport,
		.flags = IP_VS_CONN_F_BYPASS, .timeout = lvs_state_timeout(x->ns, NULL, IPPROTO_UDP, LVS_UDP_NORMAL),
	};
	struct lvs_conn *cp = lvs_conn_table_find(&x->ns->conns, &s);

	if (cp) {
		lvs_conn_packet(x, cp, LVS_DIR_IN);
		return;
	}
	cp = lvs_conn_new(x->ns, &s);
	if (cp)
		lvs_template_publish(cp);
}

static bool lvs_may_begin_flow(const struct lvs_ctx *x)
{
	int flags;

	/* Port 0 is that of a template. */
	if (!x->pkt.sport || !x->pkt.dport)
		return false;
	if (x->pkt.proto != IPPROTO_TCP)
		return x->pkt.proto == IPPROTO_UDP;

	flags = lvs_tcp_flags(x->skb, x->pkt.l4);
	return flags >= 0 && (flags & (LVS_TCP_SYN | LVS_TCP_ACK | LVS_TCP_RST)) == LVS_TCP_SYN;
}

/* Inserts @flow as a part of its client's session.  Returns the connection that the table then has; NULL: there is no room. */
static struct lvs_conn *lvs_server_flow_add(struct lvs_service *svc, const struct lvs_conn_spec *flow, const struct lvs_pkt *p)
{
	const struct lvs_pkt request = { .af = p->af, .proto = p->proto, .saddr = p->daddr };
	struct lvs_conn_spec s = *flow;
	struct lvs_conn *cp;

	s.flags = lvs_conn_flags(svc, s.dest, p->proto) & ~IP_VS_CONN_F_ONE_PACKET;
	/* The SYN with which the client answers must not get another server, not even during a drain. */
	if (p->proto == IPPROTO_TCP)
		s.flags |= LVS_CONN_RELATED;
	if (READ_ONCE(svc->flags) & IP_VS_SVC_F_PERSISTENT)
		s.control = lvs_session_join(&request, s.dest, 0);

	cp = lvs_conn_new(svc->ns, &s);
	if (!cp) {
		if (s.control)
			lvs_control_put(s.control);
		return NULL;
	}
	lvs_count_conn(s.dest);
	return lvs_template_publish(cp);
}

/* Translates this packet alone, and leaves the table as it is. */
static bool lvs_reply_once(struct lvs_ctx *x, const struct lvs_conn_spec *flow, unsigned int *verdict)
{
	struct lvs_conn_spec s = *flow;
	struct lvs_conn *cp;

	s.flags = IP_VS_CONN_F_MASQ | IP_VS_CONN_F_ONE_PACKET;
	cp = lvs_conn_new(x->ns, &s);
	if (!cp)
		return false;
	*verdict = lvs_reply(x, cp);
	lvs_conn_discard(cp);
	return true;
}

static bool lvs_send_from_vip(struct lvs_ctx *x, struct lvs_service *svc, struct lvs_dest *dest, unsigned int *verdict)
{
	const struct lvs_pkt *p = &x->pkt;
	const struct lvs_conn_spec flow = {
		.af = p->af, .proto = p->proto, .caddr = p->daddr.ip6, .cport = p->dport,
		.vaddr = svc->key.addr.ip6, .vport = lvs_dest_follows_range(dest) ? p->sport : svc->key.port,
		.dest = dest, .dport = p->sport, .timeout = 3 * HZ,	/* until lvs_reply() gives it its first state */
	};
	struct lvs_conn *cp = lvs_conn_table_find(&x->ns->conns, &flow) ?: lvs_server_flow_add(svc, &flow, p);

	/* If the client has this flow with another server, that one keeps it. */
	if (!cp || !lvs_same_addr(p->af, lvs_conn_addr(cp, LVS_REAL), p->saddr.ip6))
		return false;

	/* The client has begun the flow with full NAT.  But the server has learnt its real address, as from SDP, and sends there. */
	if ((READ_ONCE(cp->flags) & (IP_VS_CONN_F_FWD_MASK | LVS_CONN_FULLNAT)) != IP_VS_CONN_F_MASQ || cp->dport != p->sport)
		return p->proto == IPPROTO_UDP && lvs_reply_once(x, &flow, verdict);

	*verdict = lvs_reply(x, cp);
	lvs_sync_new_flow(svc, cp);
	return true;
}

bool lvs_server_first(struct lvs_ctx *x, unsigned int *verdict)
{
	const struct lvs_pkt *p = &x->pkt;
	struct lvs_service *svc;
	struct lvs_dest *dest;

	lvs_assert_packet();

	if (!lvs_may_begin_flow(x))
		return false;
	if (p->proto == IPPROTO_UDP && lvs_real_find_sender(x->ns, p->af, p->proto, p->daddr.ip6, p->dport)) {
		lvs_note_direct_request(x);
		return false;
	}

	dest = lvs_real_find_sender(x->ns, p->af, p->proto, p->saddr.ip6, p->sport);
	svc = dest ? rcu_dereference(dest->svc) : NULL;

	/* If this director is only the server's gateway, the client would answer to another one. */
	if (!svc || !lvs_addr_is_local(x->ns->net, p->af, svc->key.addr.ip6))
		return false;
	return lvs_send_from_vip(x, svc, dest, verdict);
}
