/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The memory of lblc and lblcr: which servers a destination address was sent to.
 *
 * All memory is allocated at the start, for 16,384 addresses in sets of eight.
 * So a scan of many addresses cannot make it grow.  A new address replaces the
 * one in its set that was not used for the longest time.  An entry has 32 bits of
 * a keyed hash instead of the address; another hash chooses the set.  It has the
 * ids of servers instead of pointers, so it stays valid when a server is freed.
 * If two addresses have the same hash, one of them may go to the server of the
 * other.  Nothing worse can happen.
 *
 * Lookups need no lock.  Changes take the cache's own lock.
 */
#ifndef LVS_SCHED_CACHE_H
#define LVS_SCHED_CACHE_H

#include "lib/hash.h"
#include "sched/tournament.h"

enum { LVS_CACHE_WAYS = 8, LVS_CACHE_SETS = 2048, LVS_CACHE_MEMBERS = 8 };

struct lvs_entry {
	u32 tag;			/* 0: empty */
	u32 seen;			/* jiffies, when last asked for */
	u32 changed;			/* jiffies, when a server joined or left */
	u32 id[];			/* server->id, latest first; 0: none */
};

struct lvs_cache {
	struct lvs_hash_key key;
	spinlock_t lock;
	u32 members;			/* in entry->id */
	u8 *entries;
};

/* The beginning of inst->priv of lblc and lblcr. */
struct lvs_locality {
	struct lvs_tournament best;
	struct lvs_cache cache;
};

int lvs_locality_start(struct lvs_sched_inst *inst, u32 members);
void lvs_locality_stop(struct lvs_sched_inst *inst);

/* Negative if another CPU read the clock after @now and stored it in @then. */
static inline s32 lvs_cache_age(u32 then, u32 now)
{
	return (s32)(now - then);
}

/* The load for wlc, with @roomy filled in. */
struct lvs_load lvs_load_locality(const struct lvs_server *s);

/* More active connections than its weight, while another has room. */
static inline bool lvs_locality_overloaded(struct lvs_sched_inst *inst, const struct lvs_server *s)
{
	const struct lvs_locality *l = lvs_sched_priv(inst);

	return atomic_read(&s->active) > READ_ONCE(s->weight) && READ_ONCE(l->best.roomy);
}

static inline struct lvs_server *lvs_locality_server(struct lvs_sched_inst *inst, u32 id)
{
	const struct lvs_locality *l = lvs_sched_priv(inst);

	return id ? lvs_server_array_find(rcu_dereference(l->best.seats), id) : NULL;
}

/* The entry of @p's destination, marked as seen.  NULL: there is none, or it is older than @expiration. */
struct lvs_entry *lvs_cache_find(struct lvs_cache *c, const struct lvs_pick *p, int expiration);
/* Makes @id the only server for @p's destination.  Bottom halves must be disabled. */
void lvs_cache_set(struct lvs_cache *c, const struct lvs_pick *p, u32 id);
void lvs_cache_expire(struct lvs_cache *c, unsigned long now, int expiration);

#endif
