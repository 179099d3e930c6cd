/* SPDX-License-Identifier: GPL-2.0 */
/* Finds, inserts, updates and destroys connections.  conn_table.h has struct lvs_conn. */
#ifndef LVS_CONN_CONN_H
#define LVS_CONN_CONN_H

#include "conn/conn_table.h"
#include "conn/context.h"
#include "table/objects.h"

/* conn_max counts 256 bytes for an entry.  One with LVS_CONN_EXTRA takes up to three times as much. */
enum { LVS_EXTRA_ROOM = 3 };

/* Adds @by to the server's counts of unconfirmed connections, if @cp is one. */
static __always_inline void lvs_conn_count_unconfirmed(const struct lvs_conn *cp, int by)
{
	if (likely(!(cp->flags & LVS_CONN_UNCONFIRMED)))
		return;
	atomic_add(by, &cp->dest->unconfirmed);
	if (cp->flags & LVS_CONN_ACTIVE)
		atomic_add(by, &cp->dest->server.active_unconfirmed);
}

/* Adds @by to the namespace's counts of expected connections and of connections with a helper. */
static inline void lvs_conn_count_kind(const struct lvs_conn *cp, int by)
{
	if (unlikely(cp->flags & IP_VS_CONN_F_NO_CPORT))
		atomic_add(by, &cp->ns->no_cport_conns);
	if (unlikely(lvs_conn_has_helper(cp)))
		atomic_add(by, &cp->ns->helped[lvs_extra(cp)->port]);
}

/* [packet] Finds the connection of a request, and stores the hash in *@hash. */
static __always_inline struct lvs_conn *
lvs_conn_find_hash(struct lvs_netns *ns, u8 af, u8 proto, const __be32 *saddr, __be16 sport,
		   const __be32 *daddr, __be16 dport, u32 *hash)
{
	return lvs_conn_table_in(&ns->conns, af, proto, saddr, sport, daddr, dport, hash);
}

static inline struct lvs_conn *lvs_conn_find_in(struct lvs_netns *ns, u8 af, u8 proto,
						const __be32 *saddr, __be16 sport,
						const __be32 *daddr, __be16 dport)
{
	u32 hash;

	return lvs_conn_find_hash(ns, af, proto, saddr, sport, daddr, dport, &hash);
}

/* Finds the connection of a reply. */
static __always_inline struct lvs_conn *
lvs_conn_find_out(struct lvs_netns *ns, u8 af, u8 proto, const __be32 *saddr, __be16 sport,
		  const __be32 *daddr, __be16 dport)
{
	if (!lvs_conn_table_may_be_reply(&ns->conns, sport))
		return NULL;
	return lvs_conn_table_out(&ns->conns, af, proto, saddr, sport, daddr, dport);
}

/*
 * [packet] Inserts @cp into the table (@hash: lvs_conn_table_hash()).  If another CPU has inserted the same
 * connection, destroys @cp and returns that one.
 */
struct lvs_conn *lvs_conn_publish(struct lvs_conn *cp, u32 hash);
struct lvs_conn *lvs_template_publish(struct lvs_conn *tmpl);
/* [packet] Hides @tmpl from new connections.  If it is a session, it ends with the last of its present ones. */
void lvs_template_invalidate(struct lvs_conn *tmpl);
/* [packet] Removes @cp now.  False: another caller is removing it.  @cp must not control other connections. */
bool lvs_conn_kill(struct lvs_conn *cp);
/* [packet] Destroys a connection that was never published. */
void lvs_conn_discard(struct lvs_conn *cp);
/* [packet] Adds a controlled connection to @tmpl.  False: @tmpl is being removed. */
bool lvs_control_get(struct lvs_conn *tmpl, u32 timeout);
void lvs_control_put(struct lvs_conn *tmpl);
enum { LVS_CONTROL_WAIT = 60 };		/* seconds; extends a template that still has connections */
enum { LVS_LASTUSE_STEP = HZ / 8 };	/* lastuse is written no more often */
/* [packet] Updates the state and lastuse of @cp for a packet. */
void lvs_conn_packet(const struct lvs_ctx *x, struct lvs_conn *cp, enum lvs_dir dir);
/* [packet] Applies the state from another director's record.  @timeout: jiffies from @lastuse on. */
void lvs_conn_apply_state(struct lvs_conn *cp, u8 state, u32 timeout, u32 lastuse);
/* [packet] Clears LVS_CONN_UNCONFIRMED: this director forwards the connection now. */
void lvs_conn_confirm(struct lvs_conn *cp);
/* [packet] Sets or clears LVS_CONN_HEADER_DUE. */
void lvs_conn_set_header_due(struct lvs_conn *cp, bool is_due);
/* [rcu] Full NAT with TCP: gives @cp the gate of lvs_gate_of_record(). */
void lvs_conn_shut_gate(struct lvs_conn *cp, u32 seq, u8 state);
/* Shuts the gates of the connections whose source address this host has lost.  May sleep. */
void lvs_conn_shut_gates(struct lvs_netns *ns);
/* [packet] Full NAT: the server has sent @tcp through the open gate.  The gate and its records follow an upload. */
void lvs_conn_move_gate(struct lvs_conn *cp, u32 ack);
static __always_inline void lvs_conn_follow(struct lvs_conn *cp, const struct tcphdr *tcp)
{
	if (unlikely(lvs_gate_lags(lvs_conn_gate(cp), ntohl(tcp->ack_seq))) && tcp->ack)
		lvs_conn_move_gate(cp, ntohl(tcp->ack_seq));
}

/* Only the mark of a packet shows that an unconfirmed connection belongs to its firewall-mark service. */
static inline bool lvs_conn_lacks_mark(const struct lvs_conn *cp, u32 mark)
{
	return unlikely(READ_ONCE(cp->flags) & LVS_CONN_UNCONFIRMED) && cp->dest->svc_key.fwmark &&
	       cp->dest->svc_key.fwmark != mark;
}

void lvs_nodest_work(struct work_struct *work);

/* [packet] The expiry time of @cp has come: removes it, unless it was used meanwhile. */
void lvs_conn_expire(struct lvs_conn *cp);
/* Evicts @cp, if possible, to make room for another connection.  True: it was evicted. */
bool lvs_conn_evict(struct lvs_conn *cp);

int lvs_conn_net_init(struct lvs_netns *ns);
void lvs_conn_net_exit(struct lvs_netns *ns);

#endif
