/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A resizable hash table read under RCU alone.
 *
 * Singly linked chains, one lock bit in each bucket head, the 32-bit hash kept
 * in the node: a lookup compares it before anything else, and removing an
 * entry never computes a hash again.  While the table is being resized both
 * arrays are live; a reader that does not find its entry in the old array
 * looks in the new one, and an entry is linked into the new array before it
 * leaves the old, so a reader never misses one that was there all the time.
 *
 * The owner must keep chains short: keys must differ, and the hash must cover the whole key.
 * Entries with the same hash share a chain at any table size, and removing them all takes quadratic
 * time.
 *
 * Context of the calls: lookups run under rcu_read_lock().  Insert and remove disable bottom halves
 * themselves.  A resize may sleep, and the table's owner must serialise resizes.
 */
#ifndef LVS_LIB_HTABLE_H
#define LVS_LIB_HTABLE_H

#include "lib/kernel.h"

struct lvs_node {
	struct lvs_node __rcu *next;
	u32 hash;
	u32 tag;	/* free for the owner's use */
};

struct lvs_buckets {
	u32 mask;
	u32 nth;				/* generation of the array, from 1 on */
	struct lvs_buckets __rcu *future;	/* the new array during a resize */
	struct rcu_head rcu;
	unsigned long head[];
};

struct lvs_htable {
	struct lvs_buckets __rcu *cur;
	u32 expected;		/* the table is sized for at least this many entries */
	unsigned long moved;	/* RCU state at the last replacement of @cur */
	u8 min_bits, max_bits;
	s8 lfactor;		/* see lvs_htable_set_lfactor() */
	atomic_t count ____cacheline_aligned;	/* each insertion and removal writes it */
};

lvs_assert_apart(struct lvs_htable, cur, count);

enum { LVS_HTABLE_LOCK_BIT = 0, LVS_HTABLE_LFACTOR = -2 };

int lvs_htable_init(struct lvs_htable *tab, u8 min_bits, u8 max_bits);
/* Sleepable.  Must be called when no reader or writer is left. */
void lvs_htable_free(struct lvs_htable *tab);

/*
 * Inserts @node under @hash and returns NULL.  If there is already an entry with this hash for
 * which @same(entry, arg) is true, returns that entry instead.  If @same is NULL, always inserts.
 * Never fails.
 */
struct lvs_node *lvs_htable_insert(struct lvs_htable *tab, struct lvs_node *node, u32 hash,
				   bool (*same)(const struct lvs_node *, const void *),
				   const void *arg);
/* False when @node was not in the table: exactly one caller gets true. */
bool lvs_htable_remove(struct lvs_htable *tab, struct lvs_node *node);
/* The same two for a caller that holds rcu_read_lock(), and has bottom halves off. */
struct lvs_node *__lvs_htable_insert(struct lvs_htable *tab, struct lvs_node *node, u32 hash,
				     bool (*same)(const struct lvs_node *, const void *),
				     const void *arg);
bool __lvs_htable_remove(struct lvs_htable *tab, struct lvs_node *node);

/*
 * A new array has 2^-@lfactor buckets for each entry, rounded down to a power of two;
 * it is made when there are four times too few or too many.
 */
void lvs_htable_set_lfactor(struct lvs_htable *tab, int lfactor);
/* The number of entries, scaled so that sizing can assume the default LVS_HTABLE_LFACTOR. */
static __always_inline u32 lvs_htable_load(const struct lvs_htable *tab)
{
	u32 count = max_t(u32, max(atomic_read(&tab->count), 0), tab->expected);
	int more = LVS_HTABLE_LFACTOR - READ_ONCE(tab->lfactor);

	return more < 0 ? count >> -more : min(count, U32_MAX >> more) << more;
}

/* Is the table too full or too empty for its size?  Cheap; any context. */
bool lvs_htable_wants_resize_now(const struct lvs_htable *tab);
static __always_inline bool lvs_htable_wants_resize(const struct lvs_htable *tab)
{
	const struct lvs_buckets *b;
	bool perhaps;
	u32 count;

	rcu_read_lock();
	b = rcu_dereference(tab->cur);
	count = lvs_htable_load(tab);
	perhaps = count > b->mask || count < b->mask / 16;
	rcu_read_unlock();
	return unlikely(perhaps) && lvs_htable_wants_resize_now(tab);
}
/*
 * Sleepable; -ENOMEM leaves the table as it was.  Waits for a grace period only
 * if the one that began with the last resize is not over, or the old array is large.
 */
int lvs_htable_resize(struct lvs_htable *tab);
/* Sleepable.  Grows the table for @entries in one step, if there is memory.  0: no more are expected. */
void lvs_htable_reserve(struct lvs_htable *tab, u32 entries);

static __always_inline struct lvs_node *lvs_head(const unsigned long *slot)
{
	/* Pairs with lvs_set_head(). */
	return (struct lvs_node *)(smp_load_acquire(slot) & ~1UL);
}

/*
 * Walk of the entries of one hash value.  Under rcu_read_lock():
 *	for (n = lvs_htable_first(tab, hash, &b); n; n = lvs_htable_next(n, hash, &b))
 */
static __always_inline struct lvs_node *
lvs_htable_scan(struct lvs_node *n, u32 hash, const struct lvs_buckets **b)
{
	for (;;) {
		for (; n; n = rcu_dereference(n->next)) {
			LVS_STEP();
			if (n->hash == hash)
				return n;
		}
		/* Pairs with the barrier between linking into the new array and unlinking from the old one. */
		smp_rmb();
		*b = rcu_dereference((*b)->future);
		if (likely(!*b))
			return NULL;
		n = lvs_head(&(*b)->head[hash & (*b)->mask]);
	}
}

static __always_inline struct lvs_node *
lvs_htable_first(const struct lvs_htable *tab, u32 hash, const struct lvs_buckets **b)
{
	*b = rcu_dereference(tab->cur);
	return lvs_htable_scan(lvs_head(&(*b)->head[hash & (*b)->mask]), hash, b);
}

static __always_inline struct lvs_node *
lvs_htable_next(const struct lvs_node *n, u32 hash, const struct lvs_buckets **b)
{
	return lvs_htable_scan(rcu_dereference(n->next), hash, b);
}

/*
 * A resumable walk over all entries.  Start with a zeroed cursor.  Call under rcu_read_lock(); the
 * lock may be dropped between calls.  The walk returns every entry that is present all the time.
 * It may return one again after an insert, and may restart after each resize.  The position in a
 * chain is an index.  So a caller that removes the last returned entry must decrement @skip.  If
 * another CPU removes an earlier entry of the chain, the walk misses one entry.
 *
 * NULL is the end, unless @more is set.  Then the walk has paused after many empty buckets, so that
 * the caller can let other tasks run.
 */
struct lvs_htable_cursor {
	u32 bucket;
	u32 skip;
	u32 mask, nth;		/* identify the array that @bucket refers to */
	bool more;
};
struct lvs_node *lvs_htable_walk(const struct lvs_htable *tab, struct lvs_htable_cursor *at);

/* -------- statistics */
enum { LVS_HTABLE_LENGTHS = 64 };

struct lvs_htable_stats {
	u32 entries, buckets;
	int lfactor;
	u32 chains[LVS_HTABLE_LENGTHS];	/* number of chains by length; the last includes longer ones */
};
/* Sleepable.  Looks at every bucket; chains that move meanwhile may be missed. */
void lvs_htable_stats(const struct lvs_htable *tab, struct lvs_htable_stats *shape);
/* [rcu] */
static inline u32 lvs_htable_buckets(const struct lvs_htable *tab)
{
	return rcu_dereference(tab->cur)->mask + 1;
}

#endif
