// SPDX-License-Identifier: GPL-2.0
#include "conn/conn_table.h"

/* A dead connection is not found, and does not keep another one out of the table. */
static __always_inline bool lvs_conn_is_client(const struct lvs_conn *cp, u8 af, u8 proto,
					       const __be32 *caddr, __be16 cport)
{
	return cp->cport == cport && cp->proto == proto && cp->af == af &&
	       lvs_same_addr(af, lvs_end_addr(cp, af, LVS_CLIENT), caddr) &&
	       !(READ_ONCE(cp->flags) & (IP_VS_CONN_F_TEMPLATE | LVS_CONN_DEAD));
}

static __always_inline struct lvs_conn *
lvs_request(const struct lvs_conn_table *t, u8 af, u8 proto, const __be32 *saddr, __be16 sport,
	    const __be32 *daddr, __be16 dport, u32 hash)
{
	const struct lvs_buckets *b;
	struct lvs_node *n;

	for (n = lvs_htable_first(&t->tab, hash, &b); n; n = lvs_htable_next(n, hash, &b)) {
		struct lvs_conn *cp = container_of(n, struct lvs_conn, node);

		if (cp->vport == dport && lvs_conn_is_client(cp, af, proto, saddr, sport) &&
		    lvs_same_addr(af, lvs_end_addr(cp, af, LVS_VIRTUAL), daddr))
			return cp;
	}
	return NULL;
}

/* The family is a constant in each branch, and with it the length of addresses. */
struct lvs_conn *lvs_conn_table_in(const struct lvs_conn_table *t, u8 af, u8 proto, const __be32 *saddr,
				   __be16 sport, const __be32 *daddr, __be16 dport, u32 *hash)
{
	lvs_assert_rcu();

	if (likely(af == AF_INET)) {
		*hash = lvs_conn_table_hash(t, AF_INET, proto, saddr, sport, daddr, dport);
		return lvs_request(t, AF_INET, proto, saddr, sport, daddr, dport, *hash);
	}
	*hash = lvs_conn_table_hash(t, AF_INET6, proto, saddr, sport, daddr, dport);
	return lvs_request(t, AF_INET6, proto, saddr, sport, daddr, dport, *hash);
}

/* Only NAT'ed servers answer with an address of their own. */
static __always_inline struct lvs_conn *
lvs_answer(const struct lvs_conn_table *t, u8 af, u8 proto, const __be32 *saddr, __be16 sport,
	   const __be32 *daddr, __be16 dport)
{
	u32 plain = lvs_conn_table_hash(t, af, proto, daddr, dport, saddr, sport);
	u32 hash = plain | LVS_HASH_REPLY;
	const struct lvs_buckets *b;
	struct lvs_conn *cp;
	struct lvs_node *n;

	for (n = lvs_htable_first(&t->tab, hash, &b); n; n = lvs_htable_next(n, hash, &b)) {
		cp = container_of(n, struct lvs_conn, answer);
		if (cp->dport == sport && lvs_conn_is_client(cp, af, proto, daddr, dport) &&
		    lvs_same_addr(af, lvs_end_addr(cp, af, LVS_REAL), saddr))
			return cp;
	}
	cp = lvs_request(t, af, proto, daddr, dport, saddr, sport, plain);
	return cp && lvs_conn_fwd(cp) != IP_VS_CONN_F_MASQ ? cp : NULL;
}

static __always_inline u32 lvs_source_hash(const struct lvs_conn_table *t, u8 af, u8 proto, const __be32 *source,
					   __be16 sport, const __be32 *server)
{
	return lvs_conn_table_hash(t, af, proto, source, sport, server, 0) | LVS_HASH_REPLY;
}

static bool lvs_conn_has_sport(const struct lvs_conn *cp, __be16 sport)
{
	return (READ_ONCE(cp->flags) & (LVS_CONN_FULLNAT | LVS_CONN_DEAD)) == LVS_CONN_FULLNAT && cp->sport == sport;
}

static bool lvs_conn_has_source(const struct lvs_conn *cp, u8 af, u8 proto, const __be32 *source, __be16 sport,
				const __be32 *server, __be16 dport)
{
	return lvs_conn_has_sport(cp, sport) && cp->dport == dport && cp->proto == proto && cp->af == af &&
	       lvs_same_addr(af, lvs_conn_source(cp), source) && lvs_same_addr(af, lvs_end_addr(cp, af, LVS_REAL), server);
}

static noinline struct lvs_conn *lvs_answer_or_source(const struct lvs_conn_table *t, u8 af, u8 proto, const __be32 *saddr,
						      __be16 sport, const __be32 *daddr, __be16 dport)
{
	u32 hash = lvs_source_hash(t, af, proto, daddr, dport, saddr);
	const struct lvs_buckets *b;
	struct lvs_node *n;

	for (n = lvs_htable_first(&t->tab, hash, &b); n; n = lvs_htable_next(n, hash, &b))
		if (lvs_conn_has_source(container_of(n, struct lvs_conn, answer), af, proto, daddr, dport, saddr, sport))
			return container_of(n, struct lvs_conn, answer);
	return lvs_answer(t, af, proto, saddr, sport, daddr, dport);
}

struct lvs_conn *lvs_conn_table_by_port(const struct lvs_conn_table *t, const struct lvs_port_pool *pool, __be16 port)
{
	u32 hash = lvs_source_hash(t, pool->key.af, pool->key.proto, pool->key.source.ip6, port, pool->key.server.ip6);
	const struct lvs_buckets *b;
	struct lvs_node *n;

	lvs_assert_rcu();

	for (n = lvs_htable_first(&t->tab, hash, &b); n; n = lvs_htable_next(n, hash, &b)) {
		struct lvs_conn *cp = container_of(n, struct lvs_conn, answer);

		if (lvs_conn_has_sport(cp, port) && lvs_fullnat(cp)->pool == pool)
			return cp;
	}
	return NULL;
}

struct lvs_conn *lvs_conn_table_out(const struct lvs_conn_table *t, u8 af, u8 proto, const __be32 *saddr,
				    __be16 sport, const __be32 *daddr, __be16 dport)
{
	lvs_assert_rcu();

	if (unlikely(lvs_conn_table_has_pools(t)))
		return lvs_answer_or_source(t, af, proto, saddr, sport, daddr, dport);
	if (likely(af == AF_INET))
		return lvs_answer(t, AF_INET, proto, saddr, sport, daddr, dport);
	return lvs_answer(t, AF_INET6, proto, saddr, sport, daddr, dport);
}

/* Same key, both templates or both connections, and not just going away? */
static bool lvs_conn_is_spec(const struct lvs_conn *cp, const struct lvs_conn_spec *s)
{
	return cp->vport == s->vport && cp->cport == s->cport && cp->proto == s->proto &&
	       cp->af == s->af && lvs_same_addr(s->af, lvs_conn_addr(cp, LVS_CLIENT), s->caddr) &&
	       lvs_same_addr(s->af, lvs_conn_addr(cp, LVS_VIRTUAL), s->vaddr) &&
	       !((READ_ONCE(cp->flags) ^ s->flags) &
		 (IP_VS_CONN_F_TEMPLATE | LVS_CONN_DEAD | LVS_CONN_INVALID));
}

struct lvs_conn *lvs_conn_table_by_hash(const struct lvs_conn_table *t, const struct lvs_conn_spec *s, u32 hash)
{
	const struct lvs_buckets *b;
	struct lvs_node *n;

	lvs_assert_rcu();

	for (n = lvs_htable_first(&t->tab, hash, &b); n; n = lvs_htable_next(n, hash, &b)) {
		struct lvs_conn *cp = container_of(n, struct lvs_conn, node);

		if (lvs_conn_is_spec(cp, s))
			return cp;
	}
	return NULL;
}

struct lvs_conn *lvs_conn_table_find(const struct lvs_conn_table *t, const struct lvs_conn_spec *s)
{
	u32 hash = lvs_conn_table_hash(t, s->af, s->proto, s->caddr, s->cport, s->vaddr, s->vport);

	lvs_assert_rcu();

	return lvs_conn_table_by_hash(t, s, hash ^ (s->call ? s->call->hash : 0));
}

static bool lvs_conn_same(const struct lvs_node *n, const void *spec)
{
	return lvs_conn_is_spec(container_of(n, struct lvs_conn, node), spec);
}

struct lvs_conn *lvs_conn_table_add(struct lvs_conn_table *t, struct lvs_conn *cp, u32 hash)
{
	const struct lvs_conn_spec s = {
		.af = cp->af, .proto = cp->proto, .cport = cp->cport, .vport = cp->vport,
		.caddr = lvs_conn_addr(cp, LVS_CLIENT), .vaddr = lvs_conn_addr(cp, LVS_VIRTUAL),
		.flags = cp->flags,
	};
	__be16 port = lvs_conn_fwd(cp) == IP_VS_CONN_F_MASQ ? cp->dport : cp->vport;
	struct lvs_node *n;

	lvs_assert_rcu();

	if (unlikely(!lvs_conn_table_may_be_reply(t, port)))
		set_bit((int)lvs_reply_port_bit(port), t->reply_ports);
	n = __lvs_htable_insert(&t->tab, &cp->node, hash, lvs_conn_same, &s);
	return n ? container_of(n, struct lvs_conn, node) : NULL;
}

/* ---------------------------------------------------------------- answers -- */

static bool lvs_same_reply(const struct lvs_node *n, const void *arg)
{
	const struct lvs_conn *cp = container_of(n, struct lvs_conn, answer), *new = arg;

	return cp->dport == new->dport &&
	       lvs_conn_is_client(cp, new->af, new->proto, lvs_conn_addr(new, LVS_CLIENT),
				  new->cport) &&
	       lvs_same_addr(new->af, lvs_conn_addr(cp, LVS_REAL), lvs_conn_addr(new, LVS_REAL));
}

/* Returns the connection that gets the answers instead of @cp; NULL: @cp gets them, or is dead. */
static struct lvs_conn *lvs_add_reply_entry(struct lvs_conn_table *t, struct lvs_conn *cp)
{
	u32 hash = lvs_conn_table_hash(t, cp->af, cp->proto, lvs_conn_addr(cp, LVS_CLIENT), cp->cport,
				       lvs_conn_addr(cp, LVS_REAL), cp->dport) | LVS_HASH_REPLY;
	struct lvs_node *n = NULL;

	spin_lock(&cp->lock);
	if ((cp->flags & (LVS_CONN_NO_REPLY_ENTRY | LVS_CONN_DEAD)) == LVS_CONN_NO_REPLY_ENTRY) {
		n = __lvs_htable_insert(&t->tab, &cp->answer, hash, lvs_same_reply, cp);
		if (!n)
			WRITE_ONCE(cp->flags, cp->flags & ~LVS_CONN_NO_REPLY_ENTRY);
	}
	spin_unlock(&cp->lock);
	return n ? container_of(n, struct lvs_conn, answer) : NULL;
}

/*
 * Removes the entry for answers.  It may be inserted again while RCU readers are
 * still on it.  They then continue in its new chain.  That is the same chain unless
 * the table is being resized, in which case one answer may go unrecognised.
 */
static void lvs_remove_reply_entry(struct lvs_conn_table *t, struct lvs_conn *cp)
{
	spin_lock_bh(&cp->lock);
	if (!(cp->flags & (LVS_CONN_NO_REPLY_ENTRY | LVS_CONN_DEAD)) && lvs_htable_remove(&t->tab, &cp->answer))
		WRITE_ONCE(cp->flags, cp->flags | LVS_CONN_NO_REPLY_ENTRY);
	spin_unlock_bh(&cp->lock);
}

void lvs_conn_table_add_reply(struct lvs_conn_table *t, struct lvs_conn *cp, bool anyhow)
{
	enum { TRIES = 3 };		/* other CPUs may compete for the entry */
	struct lvs_conn *other;
	unsigned int i;

	lvs_assert_rcu();

	for (i = 0; i < TRIES; i++) {
		other = lvs_add_reply_entry(t, cp);
		if (likely(!other) || !anyhow || READ_ONCE(cp->flags) & ~READ_ONCE(other->flags) & LVS_CONN_UNCONFIRMED)
			return;
		lvs_remove_reply_entry(t, other);
	}
}

static bool lvs_same_source(const struct lvs_node *n, const void *arg)
{
	const struct lvs_conn *new = arg;

	return lvs_conn_has_source(container_of(n, struct lvs_conn, answer), new->af, new->proto, lvs_conn_source(new),
				   new->sport, lvs_conn_addr(new, LVS_REAL), new->dport);
}

bool lvs_conn_table_add_source(struct lvs_conn_table *t, struct lvs_conn *cp)
{
	u32 hash = lvs_source_hash(t, cp->af, cp->proto, lvs_conn_source(cp), cp->sport, lvs_conn_addr(cp, LVS_REAL));

	lvs_assert_rcu();

	if (unlikely(!lvs_conn_table_may_be_reply(t, cp->dport)))
		set_bit((int)lvs_reply_port_bit(cp->dport), t->reply_ports);
	if (lvs_htable_insert(&t->tab, &cp->answer, hash, lvs_same_source, cp))
		return false;
	WRITE_ONCE(cp->flags, cp->flags & ~LVS_CONN_NO_REPLY_ENTRY);
	return true;
}

void lvs_conn_table_invalidate(struct lvs_conn_table *t, struct lvs_conn *tmpl)
{
	const u64 own[2] = { (unsigned long)tmpl };

	lvs_assert_rcu();

	spin_lock_bh(&tmpl->lock);
	if (!(tmpl->flags & (LVS_CONN_DEAD | LVS_CONN_INVALID))) {
		WRITE_ONCE(tmpl->flags, tmpl->flags | LVS_CONN_INVALID);
		tmpl->vport = tmpl->dport = htons(U16_MAX);
		tmpl->cport = 0;
		lvs_htable_insert(&t->tab, &tmpl->answer, lvs_hash_words(&t->key, own, 2) | LVS_HASH_REPLY, NULL, NULL);
		lvs_htable_remove(&t->tab, &tmpl->node);
	}
	spin_unlock_bh(&tmpl->lock);
}

void lvs_conn_table_remove(struct lvs_conn_table *t, struct lvs_conn *cp)
{
	lvs_assert_rcu();

	__lvs_htable_remove(&t->tab, cp->flags & LVS_CONN_INVALID ? &cp->answer : &cp->node);
	if (lvs_conn_fwd(cp) == IP_VS_CONN_F_MASQ && !(cp->flags & (LVS_CONN_NO_REPLY_ENTRY | IP_VS_CONN_F_TEMPLATE)))
		__lvs_htable_remove(&t->tab, &cp->answer);
}

struct lvs_conn *lvs_conn_table_walk(const struct lvs_conn_table *t, struct lvs_htable_cursor *at)
{
	struct lvs_conn *cp;
	struct lvs_node *n;

	lvs_assert_rcu();

	while ((n = lvs_htable_walk(&t->tab, at))) {
		if (!(n->hash & LVS_HASH_REPLY))
			return container_of(n, struct lvs_conn, node);
		cp = container_of(n, struct lvs_conn, answer);
		if (READ_ONCE(cp->flags) & LVS_CONN_INVALID)
			return cp;
	}
	return NULL;
}

/* ------------------------------------------------------------------- kinds -- */

static enum lvs_wheel_kind lvs_tcp_kind(const struct lvs_conn *cp, u8 state)
{
	switch (state) {
	case LVS_TCP_TIME_WAIT:
	case LVS_TCP_CLOSE:
	case LVS_TCP_LAST_ACK:
		return LVS_WHEEL_CLOSED;
	case LVS_TCP_FIN_WAIT:
		/* If replies bypass the director, FIN_WAIT is the last state. */
		return READ_ONCE(cp->flags) & IP_VS_CONN_F_NOOUTPUT ? LVS_WHEEL_CLOSED : LVS_WHEEL_IN_USE;
	case LVS_TCP_ESTABLISHED:
	case LVS_TCP_CLOSE_WAIT:
		return LVS_WHEEL_IN_USE;
	default:
		return LVS_WHEEL_HALF_OPEN;
	}
}

static enum lvs_wheel_kind lvs_sctp_kind(u8 state)
{
	if (state == LVS_SCTP_CLOSED || state == LVS_SCTP_REJECTED)
		return LVS_WHEEL_CLOSED;
	return state >= LVS_SCTP_ESTABLISHED ? LVS_WHEEL_IN_USE : LVS_WHEEL_HALF_OPEN;
}

enum lvs_wheel_kind lvs_conn_kind(const struct lvs_conn *cp)
{
	u8 state = READ_ONCE(cp->state);

	if (atomic_read(&cp->n_control))
		return LVS_WHEEL_IN_USE;
	if (READ_ONCE(cp->flags) & LVS_CONN_UNCONFIRMED)
		return LVS_WHEEL_UNCONFIRMED;
	if (READ_ONCE(cp->flags) & IP_VS_CONN_F_TEMPLATE)
		return state == LVS_TEMPLATE_ASSURED ? LVS_WHEEL_IN_USE : LVS_WHEEL_CLOSED;
	if (cp->proto == IPPROTO_TCP)
		return lvs_tcp_kind(cp, state);
	if (cp->proto == IPPROTO_SCTP)
		return lvs_sctp_kind(state);
	/* Most UDP exchanges end after one datagram and one answer. */
	return READ_ONCE(cp->packets) ? LVS_WHEEL_IN_USE : LVS_WHEEL_CLOSED;
}

/* Another director sends a record when its connection begins to close, but none at the end. */
bool lvs_conn_port_is_spare(const struct lvs_conn *cp)
{
	bool is_synced = READ_ONCE(cp->flags) & IP_VS_CONN_F_SYNC;
	u8 state = READ_ONCE(cp->state);

	if (cp->proto != IPPROTO_TCP)
		return false;
	return is_synced ? state != LVS_TCP_ESTABLISHED : lvs_tcp_kind(cp, state) != LVS_WHEEL_IN_USE;
}

bool lvs_conn_is_idle(const struct lvs_conn *cp, u32 now)
{
	enum { FEW = 8, SECONDS = 8 };
	u32 uses = READ_ONCE(cp->packets) + 1U;

	return uses <= FEW && now - READ_ONCE(cp->lastuse) >= uses * SECONDS * HZ;
}
