// SPDX-License-Identifier: GPL-2.0
#include "conn/ports.h"

enum { LVS_PORTS_LEAST = 32 };		/* more than there are directors */

static unsigned int lvs_source_ports = LVS_PORTS;
module_param_named(source_ports, lvs_source_ports, uint, 0644);
MODULE_PARM_DESC(source_ports, "full NAT uses so many ports from 1024 on, in pools made from now on");

/* -------------------------------------------------------------------- pools -- */

static u16 lvs_pool_size(bool is_low)
{
	if (is_low)
		return LVS_PORT_FIRST - LVS_LOW_PORT_FIRST;
	return (u16)clamp(READ_ONCE(lvs_source_ports), (u32)LVS_PORTS_LEAST, (u32)LVS_PORTS);
}

static bool lvs_port_pool_is(const struct lvs_node *n, const void *key)
{
	const struct lvs_port_pool *pool = container_of(n, struct lvs_port_pool, node);

	return !memcmp(&pool->key, key, sizeof(pool->key)) && !READ_ONCE(pool->is_dead);
}

static void lvs_port_pool_free(struct rcu_head *head)
{
	struct lvs_port_pool *pool = container_of(head, struct lvs_port_pool, rcu);

	kfree(pool->quota);
	kfree(pool->spare);
	kfree(pool);
}

static noinline struct lvs_node *lvs_port_pool_add(struct lvs_conn_table *t, const struct lvs_port_key *key, u32 hash, u32 now)
{
	struct lvs_port_pool *pool = kzalloc(sizeof(*pool), GFP_ATOMIC | __GFP_NOWARN);
	struct lvs_node *other = NULL;

	if (!pool)
		return NULL;
	pool->spare = kzalloc(sizeof(pool->taken), GFP_ATOMIC | __GFP_NOWARN);
	if (key->proto == IPPROTO_UDP)
		pool->quota = kzalloc(sizeof(*pool->quota), GFP_ATOMIC | __GFP_NOWARN);
	pool->key = *key;
	pool->size = lvs_pool_size(key->is_low);
	pool->seen = now;
	pool->next = (u16)lvs_random_below(LVS_PORTS);
	spin_lock_init(&pool->lock);
	if (pool->spare && (pool->quota || key->proto != IPPROTO_UDP)) {
		other = lvs_htable_insert(&t->pools, &pool->node, hash, lvs_port_pool_is, key);
		if (!other)
			return &pool->node;
	}
	lvs_port_pool_free(&pool->rcu);
	return other;
}

struct lvs_port_pool *lvs_port_pool_get(struct lvs_conn_table *t, const struct lvs_port_key *key, u32 now)
{
	u32 hash = lvs_conn_table_hash(t, key->af, key->proto, key->source.ip6, 0, key->server.ip6, key->port);
	const struct lvs_buckets *b;
	struct lvs_port_pool *pool;
	struct lvs_node *n;
	bool is_dead;

	lvs_assert_packet();

	for (n = lvs_htable_first(&t->pools, hash, &b); n && !lvs_port_pool_is(n, key);)
		n = lvs_htable_next(n, hash, &b);
	if (unlikely(!n))
		n = lvs_port_pool_add(t, key, hash, now);
	if (!n)
		return NULL;
	pool = container_of(n, struct lvs_port_pool, node);
	spin_lock(&pool->lock);
	pool->seen = now;
	is_dead = pool->is_dead;
	spin_unlock(&pool->lock);
	return is_dead ? NULL : pool;
}

/* True: the pool is dead now. */
static bool lvs_port_pool_sweep(struct lvs_port_pool *pool, u32 now, bool all)
{
	bool is_dead, lingers;
	u32 i;

	spin_lock_bh(&pool->lock);
	lingers = atomic_read(&pool->n_lingering);
	if (pool->n_resting && (pool->key.proto == IPPROTO_TCP || !lingers)) {
		for (i = 0; i < LVS_PORT_WORDS; i++)
			pool->spare[i] &= pool->taken[i];
		pool->n_resting = 0;
	}
	/* A packet may have come after @now. */
	is_dead = all || (!pool->n_taken && !lingers && now - pool->seen + LVS_POOL_IDLE >= 2 * LVS_POOL_IDLE);
	WRITE_ONCE(pool->is_dead, is_dead);
	spin_unlock_bh(&pool->lock);
	return is_dead;
}

void lvs_port_pools_sweep(struct lvs_conn_table *t, u32 now, bool all)
{
	struct lvs_htable_cursor at = {};
	struct lvs_port_pool *pool;
	struct lvs_node *n;

	do {
		rcu_read_lock();
		n = lvs_htable_walk(&t->pools, &at);
		pool = n ? container_of(n, struct lvs_port_pool, node) : NULL;
		if (pool && lvs_port_pool_sweep(pool, now, all) && lvs_htable_remove(&t->pools, n)) {
			at.skip--;
			call_rcu(&pool->rcu, lvs_port_pool_free);
		}
		rcu_read_unlock();
		cond_resched();
	} while (n || at.more);
}

/* -------------------------------------------------------------------- ports -- */

static bool lvs_port_bit(const unsigned long *map, u32 i)
{
	return READ_ONCE(map[i / BITS_PER_LONG]) >> i % BITS_PER_LONG & 1;
}

static void lvs_port_set_bit(unsigned long *map, u32 i, bool on)
{
	unsigned long bit = 1UL << i % BITS_PER_LONG, *word = &map[i / BITS_PER_LONG];

	WRITE_ONCE(*word, on ? *word | bit : *word & ~bit);
}

/* The first free or spare index from @from on and below @to; LVS_PORTS: none. */
static __always_inline u32 lvs_port_scan(const struct lvs_port_pool *pool, bool spare, u32 from, u32 to)
{
	unsigned long wanted = ~0UL << from % BITS_PER_LONG, word;
	u32 i;

	for (i = from / BITS_PER_LONG; i * BITS_PER_LONG < to; i++, wanted = ~0UL) {
		LVS_STEP();
		word = wanted & (spare ? pool->spare[i] : ~(pool->taken[i] | pool->spare[i]));
		if (word) {
			i = i * BITS_PER_LONG + (u32)__ffs(word);
			return i < to ? i : LVS_PORTS;
		}
	}
	return LVS_PORTS;
}

/* The same in a circle from @first to below @end.  @from need not be in it. */
static __always_inline u32 lvs_port_search(const struct lvs_port_pool *pool, bool spare, u32 from, u32 first, u32 end)
{
	u32 i;

	if (from < first || from > end)
		from = first + from % (end - first);
	i = lvs_port_scan(pool, spare, from, end);
	return i < LVS_PORTS ? i : lvs_port_scan(pool, spare, first, from);
}

/* The first index of @share, and the one behind its last. */
static u32 lvs_share_first(const struct lvs_port_pool *pool, union lvs_port_share share)
{
	return (u32)pool->size * share.rank / (share.others + 1U);
}

static u32 lvs_share_end(const struct lvs_port_pool *pool, union lvs_port_share share)
{
	return pool->size * (share.rank + 1U) / (share.others + 1U);
}

u16 lvs_port_random(const struct lvs_port_pool *pool, union lvs_port_share share)
{
	u32 first = lvs_share_first(pool, share);

	return (u16)(lvs_port_first(pool) + first + lvs_random_below(lvs_share_end(pool, share) - first));
}

bool lvs_port_is_in_share(const struct lvs_port_pool *pool, u16 port, union lvs_port_share share)
{
	u32 i = port - lvs_port_first(pool);

	return i >= lvs_share_first(pool, share) && i < lvs_share_end(pool, share);
}

u32 lvs_port_owner(u16 port, union lvs_port_share share)
{
	bool is_low = port < LVS_PORT_FIRST;
	u32 i = (u16)(port - (is_low ? LVS_LOW_PORT_FIRST : LVS_PORT_FIRST));

	return min_t(u32, ((i + 1) * (share.others + 1U) - 1) / lvs_pool_size(is_low), share.others);
}

static void lvs_port_mark_taken(struct lvs_port_pool *pool, u32 i)
{
	lockdep_assert_held(&pool->lock);

	if (!pool->n_taken++)
		pool->oldest = (u16)i;
	pool->n_resting -= lvs_port_bit(pool->spare, i);
	lvs_port_set_bit(pool->spare, i, false);
	lvs_port_set_bit(pool->taken, i, true);
}

u16 lvs_port_take(struct lvs_port_pool *pool, union lvs_port_share share)
{
	u32 i = LVS_PORTS;

	lvs_assert_packet();

	spin_lock(&pool->lock);
	if (pool->key.proto == IPPROTO_UDP)
		pool->next = lvs_port_random(pool, share) - lvs_port_first(pool);
	if (pool->n_taken + pool->n_resting < LVS_PORTS) {
		i = lvs_port_search(pool, false, pool->next, lvs_share_first(pool, share), lvs_share_end(pool, share));
		if (i == LVS_PORTS && pool->key.proto == IPPROTO_TCP && !share.is_strict)
			i = lvs_port_search(pool, false, pool->next, 0, pool->size);
	}
	if (i < LVS_PORTS) {
		lvs_port_mark_taken(pool, i);
		pool->next = (u16)(i + 1);
	}
	spin_unlock(&pool->lock);
	return i < LVS_PORTS ? (u16)(lvs_port_first(pool) + i) : 0;
}

bool lvs_port_take_if_free(struct lvs_port_pool *pool, u16 port)
{
	u32 i = port - lvs_port_first(pool);
	bool is_free;

	lvs_assert_packet();

	spin_lock(&pool->lock);
	is_free = !lvs_port_bit(pool->taken, i) && !lvs_port_bit(pool->spare, i);
	if (is_free)
		lvs_port_mark_taken(pool, i);
	spin_unlock(&pool->lock);
	return is_free;
}

/* Without peers all directors have the same share.  Then a backup goes on where the master has stopped. */
bool lvs_port_claim(struct lvs_port_pool *pool, u16 port, union lvs_port_share share)
{
	u32 i = port - lvs_port_first(pool);
	bool is_free;

	lvs_assert_packet();

	spin_lock(&pool->lock);
	is_free = !lvs_port_bit(pool->taken, i);
	if (is_free) {
		lvs_port_mark_taken(pool, i);
		if (lvs_port_is_in_share(pool, port, share))
			pool->next = (u16)(i + 1);
	}
	spin_unlock(&pool->lock);
	return is_free;
}

void lvs_port_release(struct lvs_port_pool *pool, u16 port, bool rests)
{
	lvs_assert_packet();

	spin_lock(&pool->lock);
	lvs_port_set_bit(pool->taken, port - lvs_port_first(pool), false);
	lvs_port_set_bit(pool->spare, port - lvs_port_first(pool), rests);
	pool->n_taken--;
	pool->n_resting += rests;
	spin_unlock(&pool->lock);
}

void lvs_port_end_rest(struct lvs_port_pool *pool, u16 port)
{
	u32 i = port - lvs_port_first(pool);

	lvs_assert_packet();

	spin_lock(&pool->lock);
	if (!lvs_port_bit(pool->taken, i) && lvs_port_bit(pool->spare, i)) {
		lvs_port_set_bit(pool->spare, i, false);
		pool->n_resting--;
	}
	spin_unlock(&pool->lock);
}

void lvs_port_set_spare(struct lvs_port_pool *pool, u16 port, bool is_spare)
{
	if (lvs_port_bit(pool->spare, port - lvs_port_first(pool)) == is_spare)
		return;
	spin_lock(&pool->lock);
	lvs_port_set_bit(pool->spare, port - lvs_port_first(pool), is_spare);
	spin_unlock(&pool->lock);
}

u16 lvs_port_next_spare(struct lvs_port_pool *pool, union lvs_port_share share)
{
	u32 i;

	spin_lock(&pool->lock);
	if (share.is_strict)
		i = lvs_port_search(pool, true, pool->oldest, lvs_share_first(pool, share), lvs_share_end(pool, share));
	else
		i = lvs_port_search(pool, true, pool->oldest, 0, LVS_PORTS);
	if (i < LVS_PORTS)
		pool->oldest = (u16)(i + 1);
	spin_unlock(&pool->lock);
	return i < LVS_PORTS ? (u16)(lvs_port_first(pool) + i) : 0;
}

/* -------------------------------------------------------------------- quota -- */

static u32 lvs_quota_allowance(const struct lvs_port_pool *pool)
{
	return pool->size / 512 + 1;
}

static u32 *lvs_quota_cell(const struct lvs_port_pool *pool, u32 client, u32 row)
{
	return &pool->quota->held[row][(client >> 16 * row) % LVS_QUOTA_CELLS];
}

void lvs_port_charge(struct lvs_port_pool *pool, u32 client, int by)
{
	u32 *first = lvs_quota_cell(pool, client, 0), *second = lvs_quota_cell(pool, client, 1);

	spin_lock(&pool->lock);
	if (max(*first, *first + by) > lvs_quota_allowance(pool))
		WRITE_ONCE(pool->excess, pool->excess + by);
	WRITE_ONCE(*first, *first + by);
	WRITE_ONCE(*second, *second + by);
	spin_unlock(&pool->lock);
}

bool lvs_port_is_over_quota(const struct lvs_port_pool *pool, u32 client, union lvs_port_share share)
{
	return READ_ONCE(*lvs_quota_cell(pool, client, 0)) >= lvs_quota_allowance(pool) &&
	       READ_ONCE(*lvs_quota_cell(pool, client, 1)) >= lvs_quota_allowance(pool) &&
	       READ_ONCE(pool->excess) >= (lvs_share_end(pool, share) - lvs_share_first(pool, share)) * 3 / 4;
}
