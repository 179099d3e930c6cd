// SPDX-License-Identifier: GPL-2.0
#include "conn/conn.h"
#include "packet/relay.h"
#include "packet/segment.h"
#include "table/dest.h"
#include "table/service.h"

/* False: this director is the owner, or the owner is gone or has had the packet. */
static bool lvs_relay_to_owner(struct lvs_ctx *x)
{
	union lvs_port_share share = lvs_port_share(&x->ns->conns);
	u32 owner = lvs_port_owner(ntohs(x->pkt.dport), share);

	if (x->relays || owner == share.rank)
		return false;
	/* All ports of a fixed address are ours. */
	return lvs_real_answers_all_active(x->ns, &x->pkt) && x->ns->sync_ops->relay_to(x, owner);
}

enum lvs_relay_kind lvs_relay_kind_of(const struct lvs_ctx *x)
{
	const struct lvs_pkt *p = &x->pkt;

	if (x->hook != NF_INET_LOCAL_IN)
		return LVS_RELAY_NONE;
	if (lvs_real_answers_all_active(x->ns, p))
		return LVS_RELAY_REPLY;
	if (p->proto != IPPROTO_TCP || lvs_tcp_flags(x->skb, p->l4) & LVS_TCP_SYN)
		return LVS_RELAY_NONE;
	if (lvs_service_is_all_active(lvs_service_for(x->ns, p->af, 0, p->proto, p->daddr.ip6, p->dport)))
		return LVS_RELAY_REQUEST;
	return LVS_RELAY_NONE;
}

bool lvs_relay_unknown(struct lvs_ctx *x)
{
	enum lvs_relay_kind kind = lvs_relay_kind_of(x);

	if (kind == LVS_RELAY_NONE)
		return false;
	if (kind == LVS_RELAY_REPLY && lvs_relay_to_owner(x))
		return true;
	if (!x->ns->sync_ops->relay_onward(x) && x->pkt.proto == IPPROTO_TCP)
		lvs_segment_refuse(x);
	return true;
}

bool lvs_relay_is_copy(const struct lvs_conn *cp)
{
	return READ_ONCE(cp->flags) & IP_VS_CONN_F_SYNC ||
	       !lvs_port_is_in_share(lvs_fullnat(cp)->pool, ntohs(cp->sport), lvs_port_share(&cp->ns->conns));
}

bool lvs_relay_reply(struct lvs_ctx *x, struct lvs_conn *cp)
{
	u32 flags = READ_ONCE(cp->flags);
	u8 state = READ_ONCE(cp->state);
	bool changes_state;

	if (x->hook != NF_INET_LOCAL_IN || !lvs_relay_is_copy(cp))
		return false;
	if (cp->proto == IPPROTO_UDP)
		return lvs_relay_is_doubtful(cp, flags) && lvs_relay_to_owner(x);
	/* The shares have shifted during our own handshake. */
	if (READ_ONCE(lvs_conn_gate(cp)->stage) == LVS_GATE_SYN_SENT)
		return false;
	changes_state = lvs_tcp_flags(x->skb, x->pkt.l4) & (LVS_TCP_SYN | LVS_TCP_FIN | LVS_TCP_RST);
	/* The next segments may be for another client, and its record may come after them. */
	if (changes_state && !(flags & LVS_CONN_GATED))
		lvs_conn_shut_gate(cp, READ_ONCE(lvs_conn_gate(cp)->seq), state);
	return (changes_state || state != LVS_TCP_ESTABLISHED || flags & LVS_CONN_HEADER_DUE) && lvs_relay_to_owner(x);
}

void lvs_relay_gated(struct lvs_ctx *x, const struct lvs_conn *cp)
{
	/* Before the SYN-ACK, no director knows more than the one that has sent the SYN. */
	if (x->hook == NF_INET_LOCAL_IN && READ_ONCE(lvs_conn_gate(cp)->stage) != LVS_GATE_SYN_SENT && !lvs_relay_to_owner(x))
		x->ns->sync_ops->relay_onward(x);
}
