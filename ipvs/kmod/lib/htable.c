// SPDX-License-Identifier: GPL-2.0
#include "lib/htable.h"

/*
 * A resize needs two buckets locked at once, and otherwise one is locked.  sparse cannot follow
 * that, so these two functions hide the lock from it.
 */
static void lvs_lock_slot(unsigned long *slot)
{
	bit_spin_lock(LVS_HTABLE_LOCK_BIT, slot);
	__release(bitlock);
}

static void lvs_unlock_slot(unsigned long *slot)
{
	__acquire(bitlock);
	bit_spin_unlock(LVS_HTABLE_LOCK_BIT, slot);
}

/* Keeps the lock bit set. */
static void lvs_set_head(unsigned long *slot, struct lvs_node *n)
{
	lockdep_assert(bit_spin_is_locked(LVS_HTABLE_LOCK_BIT, slot));

	/* Publishes the node to lvs_head(). */
	smp_store_release(slot, (unsigned long)n | (1UL << LVS_HTABLE_LOCK_BIT));
}

static struct lvs_node *lvs_next(const struct lvs_node *n)
{
	return rcu_dereference_protected(n->next, 1);
}

static struct lvs_buckets *lvs_buckets_alloc(u8 bits, u32 nth)
{
	struct lvs_buckets *b;

	b = kvzalloc(sizeof(*b) + (sizeof(b->head[0]) << bits), GFP_KERNEL_ACCOUNT);
	if (!b)
		return NULL;
	b->mask = (1U << bits) - 1;
	b->nth = nth;
	return b;
}

int lvs_htable_init(struct lvs_htable *tab, u8 min_bits, u8 max_bits)
{
	struct lvs_buckets *b = lvs_buckets_alloc(min_bits, 1);

	if (!b)
		return -ENOMEM;
	tab->min_bits = min_bits;
	tab->max_bits = max_bits;
	tab->expected = 0;
	tab->lfactor = LVS_HTABLE_LFACTOR;
	tab->moved = get_state_synchronize_rcu();
	atomic_set(&tab->count, 0);
	rcu_assign_pointer(tab->cur, b);
	return 0;
}

void lvs_htable_free(struct lvs_htable *tab)
{
	lvs_free_array(rcu_dereference_protected(tab->cur, 1));
	RCU_INIT_POINTER(tab->cur, NULL);
}

static struct lvs_node *lvs_find_same(struct lvs_node *n, u32 hash,
				      bool (*same)(const struct lvs_node *, const void *),
				      const void *arg)
{
	for (; n; n = lvs_next(n)) {
		LVS_STEP();
		if (n->hash == hash && same(n, arg))
			return n;
	}
	return NULL;
}

struct lvs_node *__lvs_htable_insert(struct lvs_htable *tab, struct lvs_node *node, u32 hash,
				     bool (*same)(const struct lvs_node *, const void *),
				     const void *arg)
{
	unsigned long *slot, *slot2 = NULL, *to;
	struct lvs_buckets *b, *future;
	struct lvs_node *found = NULL;

	lvs_assert_packet();

	node->hash = hash;
	b = rcu_dereference(tab->cur);
	slot = to = &b->head[hash & b->mask];
	lvs_lock_slot(slot);
	/* Read under the lock: lvs_htable_resize() sets future before it locks a bucket. */
	future = rcu_dereference(b->future);
	if (future) {
		slot2 = to = &future->head[hash & future->mask];
		lvs_lock_slot(slot2);
	}
	if (same) {
		found = lvs_find_same(lvs_head(slot), hash, same, arg);
		if (!found && slot2)
			found = lvs_find_same(lvs_head(slot2), hash, same, arg);
	}
	if (!found) {
		RCU_INIT_POINTER(node->next, lvs_head(to));
		lvs_set_head(to, node);
		atomic_inc(&tab->count);
	}
	if (slot2)
		lvs_unlock_slot(slot2);
	lvs_unlock_slot(slot);
	return found;
}

struct lvs_node *lvs_htable_insert(struct lvs_htable *tab, struct lvs_node *node, u32 hash,
				   bool (*same)(const struct lvs_node *, const void *),
				   const void *arg)
{
	struct lvs_node *found;

	local_bh_disable();
	rcu_read_lock();
	found = __lvs_htable_insert(tab, node, hash, same, arg);
	rcu_read_unlock();
	local_bh_enable();
	return found;
}

static bool lvs_unlink(unsigned long *slot, struct lvs_node *node)
{
	struct lvs_node *prev = NULL, *n;

	lockdep_assert(bit_spin_is_locked(LVS_HTABLE_LOCK_BIT, slot));

	for (n = lvs_head(slot); n; prev = n, n = lvs_next(n)) {
		LVS_STEP();
		if (n != node)
			continue;
		if (prev)
			rcu_assign_pointer(prev->next, lvs_next(node));
		else
			lvs_set_head(slot, lvs_next(node));
		return true;
	}
	return false;
}

bool __lvs_htable_remove(struct lvs_htable *tab, struct lvs_node *node)
{
	struct lvs_buckets *b, *future;
	unsigned long *slot, *slot2;
	bool done;

	lvs_assert_packet();

	b = rcu_dereference(tab->cur);
	slot = &b->head[node->hash & b->mask];
	lvs_lock_slot(slot);
	done = lvs_unlink(slot, node);
	future = rcu_dereference(b->future);
	if (!done && future) {
		slot2 = &future->head[node->hash & future->mask];
		lvs_lock_slot(slot2);
		done = lvs_unlink(slot2, node);
		lvs_unlock_slot(slot2);
	}
	lvs_unlock_slot(slot);
	if (done)
		atomic_dec(&tab->count);
	return done;
}

bool lvs_htable_remove(struct lvs_htable *tab, struct lvs_node *node)
{
	bool done;

	local_bh_disable();
	rcu_read_lock();
	done = __lvs_htable_remove(tab, node);
	rcu_read_unlock();
	local_bh_enable();
	return done;
}

static u8 lvs_htable_bits(const struct lvs_buckets *b)
{
	return (u8)fls(b->mask);
}

/* Resizes above one entry per bucket, or below one per 16 buckets.  The new size has two to four buckets per entry. */
static u8 lvs_htable_good_bits(const struct lvs_htable *tab, u32 buckets)
{
	u32 count = lvs_htable_load(tab);
	u8 bits = (u8)fls(buckets - 1);

	if (count > buckets)
		bits = (u8)(fls(count) + 1);
	else if (count < buckets / 16)
		bits = (u8)(fls(count) + 1);
	return clamp(bits, tab->min_bits, tab->max_bits);
}

bool lvs_htable_wants_resize_now(const struct lvs_htable *tab)
{
	const struct lvs_buckets *b;
	bool wants;

	rcu_read_lock();
	b = rcu_dereference(tab->cur);
	wants = lvs_htable_good_bits(tab, b->mask + 1) != lvs_htable_bits(b);
	rcu_read_unlock();
	return wants;
}

/* Moves @n, the last entry of the chain at @slot.  @prev is its predecessor, or NULL. */
static void lvs_move(unsigned long *slot, struct lvs_node *prev, struct lvs_node *n,
		     struct lvs_buckets *to)
{
	unsigned long *slot2 = &to->head[n->hash & to->mask];

	lvs_lock_slot(slot2);
	rcu_assign_pointer(n->next, lvs_head(slot2));
	lvs_set_head(slot2, n);
	/* Link into the new array before unlinking from the old one: see lvs_htable_scan(). */
	smp_wmb();
	if (prev)
		RCU_INIT_POINTER(prev->next, NULL);
	else
		lvs_set_head(slot, NULL);
	lvs_unlock_slot(slot2);
}

enum { LVS_MOVE = 32 };

/*
 * Moves the last entries of a chain, from the tail on.  A reader at a moved entry continues in the
 * new chain, which is harmless.  A reader at an earlier entry misses none.  False: the chain is
 * empty now.
 */
static bool lvs_move_last(unsigned long *slot, struct lvs_buckets *to)
{
	struct lvs_node *last[LVS_MOVE], *n;
	u32 len = 0, moved;

	for (n = lvs_head(slot); n; n = lvs_next(n)) {
		LVS_STEP();
		last[len++ % LVS_MOVE] = n;
	}
	for (moved = 1; len && moved < LVS_MOVE; len--, moved++)
		lvs_move(slot, len > 1 ? last[(len - 2) % LVS_MOVE] : NULL,
			 last[(len - 1) % LVS_MOVE], to);
	return len;
}

int lvs_htable_resize(struct lvs_htable *tab)
{
	struct lvs_buckets *old = rcu_dereference_protected(tab->cur, 1), *b;
	u8 bits = lvs_htable_good_bits(tab, old->mask + 1);
	u32 i;

	if (bits == lvs_htable_bits(old))
		return 0;
	b = lvs_buckets_alloc(bits, old->nth + 1 ?: 1);
	if (!b)
		return -ENOMEM;
	/* A writer that still uses the array before @old could insert into a bucket of @old that was already moved. */
	cond_synchronize_rcu(tab->moved);
	rcu_assign_pointer(old->future, b);
	for (i = 0; i <= old->mask; i++) {
		local_bh_disable();
		lvs_lock_slot(&old->head[i]);
		while (lvs_move_last(&old->head[i], b))
			;
		lvs_unlock_slot(&old->head[i]);
		local_bh_enable();
		if (!(i & 255))
			cond_resched();
	}
	rcu_assign_pointer(tab->cur, b);
	tab->moved = start_poll_synchronize_rcu();
	lvs_free_array_rcu(old);
	return 0;
}

void lvs_htable_reserve(struct lvs_htable *tab, u32 entries)
{
	tab->expected = entries;
	if (entries && lvs_htable_wants_resize(tab))
		lvs_htable_resize(tab);
}

enum { LVS_WALK_EMPTY = 1024 };

static struct lvs_node *lvs_walk_one(const struct lvs_buckets *b, u32 base,
				     struct lvs_htable_cursor *at, u32 *empty)
{
	struct lvs_node *n;
	u32 i;

	while (at->bucket - base <= b->mask && *empty < LVS_WALK_EMPTY) {
		n = lvs_head(&b->head[at->bucket - base]);
		for (i = 0; n && i < at->skip; i++) {
			LVS_STEP();
			n = rcu_dereference(n->next);
		}
		if (n) {
			at->skip++;
			return n;
		}
		at->bucket++;
		at->skip = 0;
		++*empty;
	}
	return NULL;
}

/*
 * The table was resized since the last call.  If the walk had already reached the new array, it
 * continues there.  Otherwise it restarts, because entries may have moved to buckets that it has
 * passed.
 */
static void lvs_walk_moved(const struct lvs_buckets *b, struct lvs_htable_cursor *at)
{
	if (b->nth == at->nth + 1 && at->bucket > at->mask)
		at->bucket -= at->mask + 1;
	else
		at->bucket = at->skip = 0;
}

struct lvs_node *lvs_htable_walk(const struct lvs_htable *tab, struct lvs_htable_cursor *at)
{
	const struct lvs_buckets *b = rcu_dereference(tab->cur), *future;
	struct lvs_node *n = NULL;
	u32 empty = 0;

	if (unlikely(at->nth && at->nth != b->nth))
		lvs_walk_moved(b, at);
	at->nth = b->nth;
	at->mask = b->mask;
	if (at->bucket <= b->mask)
		n = lvs_walk_one(b, 0, at, &empty);
	if (!n) {
		future = rcu_dereference(b->future);
		if (future)
			n = lvs_walk_one(future, b->mask + 1, at, &empty);
	}
	at->more = !n && empty == LVS_WALK_EMPTY;
	return n;
}

/* ------------------------------------------- load factor and statistics -- */

enum { LVS_STATS_STEP = 1024 };		/* buckets between two calls of cond_resched() */

void lvs_htable_set_lfactor(struct lvs_htable *tab, int lfactor)
{
	WRITE_ONCE(tab->lfactor, (s8)lfactor);
}

static u32 lvs_chain_length(const unsigned long *slot)
{
	const struct lvs_node *n;
	u32 length = 0;

	for (n = lvs_head(slot); n && length < LVS_HTABLE_LENGTHS - 1; n = rcu_dereference(n->next))
		length++;
	return length;
}

void lvs_htable_stats(const struct lvs_htable *tab, struct lvs_htable_stats *shape)
{
	const struct lvs_buckets *b;
	u32 nth = 0, i = 0, end;
	bool more;

	do {
		rcu_read_lock();
		b = rcu_dereference(tab->cur);
		if (b->nth != nth) {
			/* First pass, or the array was replaced: start over. */
			memset(shape, 0, sizeof(*shape));
			nth = b->nth;
			i = 0;
		}
		end = min(i + LVS_STATS_STEP, b->mask + 1);
		for (; i < end; i++)
			shape->chains[lvs_chain_length(&b->head[i])]++;
		more = i <= b->mask;
		shape->buckets = b->mask + 1;
		rcu_read_unlock();
		cond_resched();
	} while (more);
	shape->entries = (u32)max(atomic_read(&tab->count), 0);
	shape->lfactor = READ_ONCE(tab->lfactor);
}
