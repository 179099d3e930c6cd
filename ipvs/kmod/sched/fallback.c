// SPDX-License-Identifier: GPL-2.0
/*
 * The next best server, for a connection that the best one has failed.  This scans the list
 * of servers, which is only done after a failure.  Servers are compared by the measure of the
 * scheduler.  If the client's address alone decides, as in sh, a client whose server is down
 * always gets the same other server, and the clients of one server spread over all others.
 */
#include "lib/hash.h"
#include "sched/fallback.h"
#include "sched/tournament.h"

enum { LVS_FALLBACK_SCAN = 256 };	/* only this many of the newest servers are scanned */

/* 65,536 times the logarithm of @n to base 2, nearly. */
static u32 lvs_log2(u32 n)
{
	u32 bit = (u32)fls(n) - 1;

	return bit << 16 | ((n << (31 - bit)) & 0x7fffffff) >> 15;
}

/* Weighted rendezvous hashing: the greatest hash wins, and a server's share follows its weight. */
static struct lvs_load lvs_load_hash(const struct lvs_server *s, u16 af, const union nf_inet_addr *end)
{
	const struct lvs_hash_key key = {};
	struct lvs_load l = LVS_LOAD_NONE;
	u32 hash;

	if (!lvs_server_eligible(s))
		return l;
	hash = lvs_hash_addr(&key, af, (__force const u32 *)end->ip6, (__force u16)s->port);
	hash = lvs_hash_addr(&key, s->af, (__force const u32 *)s->addr.ip6, hash);
	l.load = (32U << 16) - lvs_log2(hash | 1);
	l.weight = (u32)READ_ONCE(s->weight);
	return l;
}

bool lvs_was_tried(const struct lvs_tried *tried, const struct lvs_server *s)
{
	u32 i;

	for (i = 0; i < tried->n; i++)
		if (tried->id[i] == s->id)
			return true;
	return false;
}

/* Can @s take the connection?  A scheduler that compares loads must accept it, too. */
static bool lvs_is_fallback(struct lvs_sched_inst *inst, const struct lvs_tried *tried,
			    const struct lvs_server *s)
{
	const struct lvs_tournament *best = lvs_sched_priv(inst);

	return lvs_server_eligible(s) && !lvs_was_tried(tried, s) &&
	       (inst->ops->pick != lvs_tournament_pick || best->load(s).weight);
}

static bool lvs_is_silent(const struct lvs_server *s)
{
	return READ_ONCE(s->flags) & LVS_SERVER_SILENT;
}

bool lvs_sched_hashes(const struct lvs_pool *pool)
{
	const struct lvs_sched_inst *inst = rcu_dereference(pool->inst);

	return inst && (inst->ops == &lvs_sched_sh || inst->ops == &lvs_sched_mh || inst->ops == &lvs_sched_dh);
}

bool lvs_sched_has_fallback(const struct lvs_pool *pool, const struct lvs_tried *tried, bool or_silent)
{
	struct lvs_sched_inst *inst = rcu_dereference(pool->inst);
	u32 left = inst ? LVS_FALLBACK_SCAN : 0;
	const struct lvs_server *s;

	list_for_each_entry_rcu(s, &pool->servers, list) {
		if (!left--)
			break;
		LVS_STEP();
		if (lvs_is_fallback(inst, tried, s) && (or_silent || !lvs_is_silent(s)))
			return true;
	}
	return false;
}

static struct lvs_load lvs_fallback_load(struct lvs_sched_inst *inst, const struct lvs_pick *p,
					 const struct lvs_server *s)
{
	const struct lvs_tournament *best = lvs_sched_priv(inst);

	if (inst->ops->pick == lvs_tournament_pick)
		return best->load(s);
	if (inst->ops == &lvs_sched_dh)
		return lvs_load_hash(s, p->af, &p->daddr);
	if (inst->ops == &lvs_sched_sh || inst->ops == &lvs_sched_mh)
		return lvs_load_hash(s, p->af, &p->saddr);
	return lvs_load_wlc(s);
}

struct lvs_server *lvs_sched_fallback(struct lvs_pool *pool, const struct lvs_pick *p,
				      const struct lvs_tried *tried)
{
	struct lvs_sched_inst *inst = rcu_dereference(pool->inst);
	struct lvs_load load, least = LVS_LOAD_NONE;
	struct lvs_server *s, *found = NULL, *silent = NULL;
	u32 left = inst ? LVS_FALLBACK_SCAN : 0;

	list_for_each_entry_rcu(s, &pool->servers, list) {
		if (!left--)
			break;
		LVS_STEP();
		if (!lvs_is_fallback(inst, tried, s))
			continue;
		if (lvs_is_silent(s)) {
			silent = s;
			continue;
		}
		load = lvs_fallback_load(inst, p, s);
		if (!found || lvs_load_less(load.load, load.weight, least.load, least.weight)) {
			found = s;
			least = load;
		}
	}
	return found ?: silent;
}
