// SPDX-License-Identifier: GPL-2.0
#include "lib/state.h"
#include "packet/hooks.h"
#include "packet/retry_policy.h"

struct lvs_syn_store *lvs_syn_store_alloc(u32 n_sets)
{
	struct lvs_syn_store *c = kvzalloc(sizeof(*c) + n_sets * sizeof(c->set[0]), GFP_KERNEL_ACCOUNT);
	u32 i;

	if (!c)
		return NULL;
	c->n_sets = n_sets;
	for (i = 0; i < LVS_SYN_STORE_LOCKS; i++)
		spin_lock_init(&c->lock[i]);
	return c;
}

static struct lvs_syn_store_set *lvs_syn_store_set(struct lvs_syn_store *c, u32 hash)
{
	return &c->set[hash & (c->n_sets - 1)];
}

static spinlock_t *lvs_syn_store_lock(struct lvs_syn_store *c, u32 hash)
{
	return &c->lock[hash % LVS_SYN_STORE_LOCKS];
}

/* Is the entry in use?  syn.seen may be slightly after @now if another CPU wrote it. */
static bool lvs_opening_counts(const struct lvs_opening *o, u32 now)
{
	return (o->syn.len || o->n_tried) && now - o->syn.seen + HZ < LVS_SYN_STORE_JIFFIES + HZ;
}

/* NULL: not found. */
static struct lvs_opening *lvs_syn_store_find(struct lvs_syn_store *c, u32 hash, u32 now)
{
	struct lvs_syn_store_set *set = lvs_syn_store_set(c, hash);
	u32 i;

	lockdep_assert_held(lvs_syn_store_lock(c, hash));

	for (i = 0; i < LVS_SYN_STORE_WAYS; i++)
		if (set->way[i].syn.hash == hash && lvs_opening_counts(&set->way[i], now))
			return &set->way[i];
	return NULL;
}

/* An entry for @hash: its own, an unused one or the oldest. */
static struct lvs_opening *lvs_syn_store_place(struct lvs_syn_store *c, u32 hash, u32 now)
{
	struct lvs_syn_store_set *set = lvs_syn_store_set(c, hash);
	struct lvs_opening *o, *oldest = &set->way[0];
	u32 i;

	lockdep_assert_held(lvs_syn_store_lock(c, hash));

	for (i = 0; i < LVS_SYN_STORE_WAYS; i++) {
		o = &set->way[i];
		if (o->syn.hash == hash)
			return o;
		if (lvs_opening_counts(oldest, now) &&
		    (!lvs_opening_counts(o, now) || now - o->syn.seen > now - oldest->syn.seen))
			oldest = o;
	}
	return oldest;
}

/* Finds or creates the entry for this hash and sequence number. */
static struct lvs_opening *lvs_syn_store_entry(struct lvs_syn_store *c, u32 hash, u32 seq, u32 now)
{
	struct lvs_opening *o = lvs_syn_store_place(c, hash, now);

	lockdep_assert_held(lvs_syn_store_lock(c, hash));

	if (o->syn.hash != hash || o->syn.seq != seq || !lvs_opening_counts(o, now)) {
		o->syn.hash = hash;
		o->syn.seq = seq;
		o->n_tried = 0;
		o->syn.len = 0;
	}
	o->syn.seen = now;
	return o;
}

void lvs_syn_store_save(struct lvs_syn_store *c, const struct lvs_syn *syn, const void *packet)
{
	struct lvs_opening *o;

	lvs_assert_packet();

	spin_lock(lvs_syn_store_lock(c, syn->hash));
	o = lvs_syn_store_entry(c, syn->hash, syn->seq, syn->seen);
	o->syn = *syn;
	memcpy(o->packet, packet, syn->len);
	spin_unlock(lvs_syn_store_lock(c, syn->hash));
}

bool lvs_syn_store_get(struct lvs_syn_store *c, u32 hash, u32 now, struct lvs_opening *copy)
{
	const struct lvs_opening *o;

	lvs_assert_packet();

	spin_lock(lvs_syn_store_lock(c, hash));
	o = lvs_syn_store_find(c, hash, now);
	if (o)
		*copy = *o;
	spin_unlock(lvs_syn_store_lock(c, hash));
	return o;
}

bool lvs_syn_store_add_tried(struct lvs_syn_store *c, u32 hash, u32 seq, u32 now, u32 id,
			     struct lvs_tried *tried)
{
	const struct lvs_opening *o;
	bool before;
	u32 i;

	lvs_assert_packet();

	tried->n = 0;
	spin_lock(lvs_syn_store_lock(c, hash));
	o = lvs_syn_store_find(c, hash, now);
	if (o && o->syn.seq == seq) {
		tried->n = o->n_tried;
		memcpy(tried->id, o->tried, sizeof(tried->id));
	}
	spin_unlock(lvs_syn_store_lock(c, hash));
	before = tried->n == LVS_TRIED_MAX;
	for (i = 0; i < tried->n; i++)
		before |= tried->id[i] == id;
	if (!before)
		tried->id[tried->n++] = id;
	return !before;
}

void lvs_syn_store_set_tried(struct lvs_syn_store *c, u32 hash, u32 seq, u32 now,
			     const struct lvs_tried *tried)
{
	struct lvs_opening *o;

	lvs_assert_packet();

	spin_lock(lvs_syn_store_lock(c, hash));
	o = lvs_syn_store_entry(c, hash, seq, now);
	o->n_tried = tried->n;
	memcpy(o->tried, tried->id, sizeof(o->tried));
	spin_unlock(lvs_syn_store_lock(c, hash));
}

/* ---------------------------------------------------------------- deciding -- */

/*
 * If answers do not pass through here, the server may have answered: its answer was lost on
 * the way to the client, or the client is more than a second away.  Two servers would then
 * answer the same client, which would end the connection.  So the server must look dead.
 */
static bool lvs_moves_one_way(const struct lvs_retry_facts *s)
{
	/* A server repeats its answer after a second.  That answer would cross this SYN. */
	bool crosses = s->waited >= 3 * HZ / 4 && s->waited < 3 * HZ / 2;

	if (s->silent && s->missed >= LVS_RETRY_STREAK)
		return true;
	return s->quiet >= s->waited && (s->repeats >= (crosses ? 2 : 1) || s->streak >= LVS_RETRY_STREAK);
}

/* A server that has answered others meanwhile gets one more try: the network may have lost a packet. */
static bool lvs_moves_both_ways(const struct lvs_retry_facts *s)
{
	return s->silent || s->quiet >= s->waited || s->repeats;
}

enum lvs_retry_action lvs_retry_decide(const struct lvs_retry_facts *s)
{
	/* UDP has no handshake, so any flow may be in use. */
	if (s->proto == IPPROTO_UDP)
		return s->refused || s->gone || s->dead ? LVS_ACTION_MOVE : LVS_ACTION_STAY;
	if (s->proto != IPPROTO_TCP || !s->opening || s->answered)
		return LVS_ACTION_STAY;
	if (s->refused)
		return LVS_ACTION_MOVE;
	if (s->waited < LVS_RETRY_DUPLICATE)
		return LVS_ACTION_STAY;
	if (s->pinned)
		return LVS_ACTION_WAIT;
	if (s->gone || s->dead)
		return LVS_ACTION_MOVE;
	if (s->sticky)
		return LVS_ACTION_WAIT;
	return (s->both_ways ? lvs_moves_both_ways(s) : lvs_moves_one_way(s)) ? LVS_ACTION_MOVE : LVS_ACTION_WAIT;
}

bool lvs_refusal_moves(const struct lvs_refusal *r)
{
	if (r->sender == LVS_FROM_STRANGER)
		return false;
	return !r->in_use || r->dead || (r->sender == LVS_FROM_SERVER && !r->partial);
}

enum { LVS_TCP_ACK_AT = 8 };

bool lvs_refuses_syn(const struct lvs_buf *buf, u32 off, const u32 *seq)
{
	enum { REFUSAL = LVS_TCP_RST | LVS_TCP_ACK };
	u8 copy[LVS_TCP_HEADER];
	const u8 *h = lvs_peek(buf, off, sizeof(copy), copy);
	__be32 ack;

	if (!h || (h[LVS_TCP_FLAGS] & REFUSAL) != REFUSAL)
		return false;
	memcpy(&ack, h + LVS_TCP_ACK_AT, sizeof(ack));
	return !seq || ntohl(ack) == *seq + 1;
}
