// SPDX-License-Identifier: GPL-2.0
/*
 * Expires connections, and limits their number.
 *
 * Connections have no timers.  A client could let thousands of timers end at once, and
 * they would run in one go with bottom halves off.  Instead, connections are filed in
 * wheels (lib/timer_wheel.h), and a work item destroys the expired ones, a few at a time.
 * Each wheel has its own lock.  The hash of a connection selects the wheel, so that
 * CPUs seldom wait for each other.
 *
 * conn_max limits the number of connections.  At the limit, a new one displaces the
 * oldest closed or half-open one, from the larger group.  In a flood, these are the
 * flood's own.  If there is none, a connection that was hardly used and is idle makes
 * room.  If there is none either, the new connection is refused.
 *
 * Unconfirmed connections (sync/sync.h) are a third such group.  They displace only each other.
 */
#include <linux/llist.h>

#include "conn/syn_filter.h"
#include "table/private.h"

enum {
	LVS_AGE_TICK = HZ / 2,
	LVS_AGE_BATCH = 16,		/* connections expired while bottom halves are off */
	LVS_YIELD_TRIES = 8,
	LVS_GUARD_SHARE = 4,		/* flood: more than conn_max / this are half-open... */
	LVS_GUARD_LEAST = 4096,		/* ...and also more than this number */
};

/* Uses 64-bit jiffies: an unsigned long may wrap in the middle of a tick. */
static u32 lvs_age_tick_in(u32 idle)
{
	return (u32)div_u64(get_jiffies_64() + idle, LVS_AGE_TICK);
}

static u32 lvs_age_now(void)
{
	return lvs_age_tick_in(0);
}

static struct lvs_due *lvs_due_of(const struct lvs_conn *cp)
{
	return &cp->ns->due[cp->node.hash & ((1U << cp->ns->due_bits) - 1)];
}

/* The first tick after the connection expires, if no further packet comes. */
static u32 lvs_age_tick(const struct lvs_conn *cp)
{
	s32 left = (s32)(READ_ONCE(cp->timeout) - ((u32)jiffies - READ_ONCE(cp->lastuse)));

	if (lvs_conn_grows_up(cp))
		left = min(left, HZ);
	return lvs_age_tick_in((u32)max(left, 0)) + 1;
}

void lvs_age_file(struct lvs_conn *cp)
{
	lvs_due_file(lvs_due_of(cp), &cp->due, lvs_age_now(), lvs_age_tick(cp), lvs_conn_kind(cp));
}

void lvs_age_refile(struct lvs_conn *cp)
{
	if (cp->flags & IP_VS_CONN_F_HASHED &&
	    (lvs_conn_kind(cp) != cp->due.kind || (s32)(lvs_age_tick(cp) - cp->due.at) < 0))
		lvs_age_file(cp);
}

/* Was the connection used after it was filed?  False if its timeout exceeds the range of the
 * wheel: such a connection is always filed too early. */
bool lvs_age_is_late(const struct lvs_conn *cp)
{
	return READ_ONCE(cp->timeout) < (LVS_DUE_SLOTS - 2) * LVS_AGE_TICK &&
	       (s32)(lvs_age_tick(cp) - cp->due.at) > 0;
}

void lvs_age_remove(struct lvs_conn *cp)
{
	lvs_due_remove(lvs_due_of(cp), &cp->due);
}

/* ------------------------------------------------------------------- room -- */

static bool lvs_evict_kind(struct lvs_netns *ns, struct lvs_due *d, enum lvs_due_kind kind)
{
	struct lvs_due_node *n;
	unsigned int i;

	for (i = 0; i < LVS_YIELD_TRIES; i++) {
		n = lvs_due_take_kind(d, kind);
		if (!n)
			return false;
		if (lvs_conn_yield(container_of(n, struct lvs_conn, due)))
			break;
	}
	if (i == LVS_YIELD_TRIES)
		return false;
	atomic_long_inc(&ns->pressure.displaced);
	if (kind == LVS_DUE_HALF_OPEN)
		atomic_long_inc(&ns->pressure.cut_short);
	return true;
}

static bool lvs_evict_from(struct lvs_netns *ns, struct lvs_due *d)
{
	u32 half = READ_ONCE(d->of[LVS_DUE_HALF_OPEN].count), closed = READ_ONCE(d->of[LVS_DUE_CLOSED].count);

	if (READ_ONCE(d->of[LVS_DUE_UNCONFIRMED].count) > max(half, closed) && lvs_evict_kind(ns, d, LVS_DUE_UNCONFIRMED))
		return true;
	return lvs_evict_kind(ns, d, half > closed ? LVS_DUE_HALF_OPEN : LVS_DUE_CLOSED) ||
	       lvs_evict_kind(ns, d, half > closed ? LVS_DUE_CLOSED : LVS_DUE_HALF_OPEN) ||
	       lvs_evict_kind(ns, d, LVS_DUE_UNCONFIRMED);
}

/* Evicts one closed, half-open or unconfirmed connection.  The wheels take turns, and each gives up
 * the one that expires first. */
static bool lvs_evict(struct lvs_netns *ns, bool only_unconfirmed)
{
	u32 first = ns->next_victim++, i;

	for (i = 0; i < 1U << ns->due_bits; i++) {
		struct lvs_due *d = &ns->due[(first + i) & ((1U << ns->due_bits) - 1)];

		if (only_unconfirmed ? lvs_evict_kind(ns, d, LVS_DUE_UNCONFIRMED) : lvs_evict_from(ns, d))
			return true;
	}
	return false;
}

/* Evicts an idle connection.  If replies bypass the director, a forged SYN and a forged ACK look
 * like a connection in use. */
static bool lvs_evict_idle(struct lvs_netns *ns)
{
	struct lvs_due *d = &ns->due[ns->next_victim & ((1U << ns->due_bits) - 1)];

	return lvs_evict_kind(ns, d, LVS_DUE_IN_USE);
}

bool lvs_age_shed(struct lvs_netns *ns, u32 n)
{
	while (n && lvs_evict(ns, false))
		n--;
	return !n;
}

u32 lvs_age_spare(const struct lvs_netns *ns)
{
	u32 n = 0, i;

	for (i = 0; ns->due && i < 1U << ns->due_bits; i++)
		n += READ_ONCE(ns->due[i].of[LVS_DUE_CLOSED].count) +
		     READ_ONCE(ns->due[i].of[LVS_DUE_HALF_OPEN].count);
	return n;
}

static noinline bool lvs_room_make(struct lvs_netns *ns, u32 flags)
{
	bool is_unconfirmed = flags & LVS_CONN_UNCONFIRMED;

	/* Evict only one: each CPU that exceeds the limit makes its own room. */
	if (lvs_evict(ns, is_unconfirmed) || (!is_unconfirmed && lvs_evict_idle(ns)))
		return true;
	lvs_room_put(ns);
	/* No client was refused. */
	if (is_unconfirmed)
		return false;
	atomic_long_inc(&ns->pressure.refused);
	net_warn_ratelimited("IPVS: conn_max (%u) reached, all in use: a new connection is refused\n",
			     lvs_conn_max(ns));
	return false;
}

bool lvs_room_get(struct lvs_netns *ns, u32 flags)
{
	u32 n = (u32)atomic_inc_return(&ns->n_conns);

	if (unlikely(!READ_ONCE(ns->ageing))) {
		WRITE_ONCE(ns->ageing, true);
		queue_delayed_work(lvs_wq, &ns->age_work, LVS_AGE_TICK);
	}
	return likely(n <= lvs_conn_max(ns)) || lvs_room_make(ns, flags);
}

/* ------------------------------------------------------------------ floods -- */

bool lvs_guard_stops(struct lvs_netns *ns, u32 hash)
{
	struct lvs_guard *g = rcu_dereference(ns->guard);

	if (likely(!g) || lvs_guard_knows(g, hash, lvs_age_now()))
		return false;
	atomic_long_inc(&ns->pressure.delayed);
	return true;
}

/* The size of the flood: the half-open connections, plus the openings delayed or evicted in the
 * last tick, extrapolated to a minute. */
static u32 lvs_flood(struct lvs_netns *ns)
{
	u32 missing = (u32)atomic_long_read(&ns->pressure.delayed) +
		      (u32)atomic_long_read(&ns->pressure.cut_short), n = 0, i;

	for (i = 0; i < 1U << ns->due_bits; i++)
		n += READ_ONCE(ns->due[i].of[LVS_DUE_HALF_OPEN].count);
	i = min(missing - ns->missing_before, 1U << 24);
	ns->missing_before = missing;
	return n + i * (60 * HZ / LVS_AGE_TICK);
}

/* A larger table can tell real clients from a larger flood. */
static struct lvs_guard *lvs_guard_new(u32 conn_max)
{
	u32 bits = clamp_t(u32, (u32)fls(conn_max) + 1, LVS_GUARD_BITS_MIN, LVS_GUARD_BITS_MAX);
	struct lvs_guard *g = kvzalloc(sizeof(*g) + (sizeof(g->slots[0]) << bits),
				       GFP_KERNEL_ACCOUNT);

	if (g)
		g->bits = bits;
	return g;
}

/* The guard stays on after a flood for as long as it remembers first tries.  Otherwise, in a
 * pulsed flood, each try of a real client would meet a new, empty guard. */
static void lvs_guard_update(struct lvs_netns *ns)
{
	struct lvs_guard *g = rcu_dereference_protected(ns->guard, 1);
	u32 most = max_t(u32, lvs_conn_max(ns) / LVS_GUARD_SHARE, LVS_GUARD_LEAST);
	u32 flood = lvs_flood(ns);

	if (flood >= most / 2)
		ns->flooded = lvs_age_now();
	if (!g && flood > most) {
		rcu_assign_pointer(ns->guard, lvs_guard_new(lvs_conn_max(ns)));
	} else if (g && lvs_age_now() - ns->flooded > LVS_GUARD_OLD) {
		RCU_INIT_POINTER(ns->guard, NULL);
		synchronize_rcu();
		lvs_free_array(g);
	}
}

/* -------------------------------------------------------------------- time -- */

/* Ages one batch of due connections.  False: no more are due. */
static bool lvs_age_some(struct lvs_due *d, u32 now)
{
	struct lvs_due_node *n = NULL;
	unsigned int i;

	local_bh_disable();
	rcu_read_lock();
	for (i = 0; i < LVS_AGE_BATCH; i++) {
		n = lvs_due_take(d, now);
		if (!n)
			break;
		lvs_conn_age(container_of(n, struct lvs_conn, due));
	}
	rcu_read_unlock();
	local_bh_enable();
	return n;
}

/* The limit may have been lowered. */
static void lvs_age_fit(struct lvs_netns *ns)
{
	bool any = true;

	while (any && (u32)atomic_read(&ns->n_conns) > lvs_conn_max(ns)) {
		local_bh_disable();
		rcu_read_lock();
		any = lvs_age_shed(ns, 1);
		rcu_read_unlock();
		local_bh_enable();
		cond_resched();
	}
}

void lvs_age_run(struct work_struct *work)
{
	struct lvs_netns *ns = container_of(to_delayed_work(work), struct lvs_netns, age_work);
	u32 now = lvs_age_now(), i;

	for (i = 0; i < 1U << ns->due_bits; i++)
		while (lvs_age_some(&ns->due[i], now))
			cond_resched();
	lvs_age_fit(ns);
	lvs_guard_update(ns);
	if (lvs_tab_wants_resize(&ns->conns.tab))
		queue_delayed_work(lvs_wq, &ns->resize_work, 1);
	if (!atomic_read(&ns->n_conns) && !rcu_access_pointer(ns->guard)) {
		WRITE_ONCE(ns->ageing, false);
		/* Pairs with lvs_room_get(), which increments n_conns before it reads ns->ageing. */
		smp_mb();
		if (!atomic_read(&ns->n_conns))
			return;
		WRITE_ONCE(ns->ageing, true);
	}
	queue_delayed_work(lvs_wq, &ns->age_work, LVS_AGE_TICK - jiffies % LVS_AGE_TICK);
}

void lvs_age_end(struct lvs_netns *ns)
{
	lvs_free_array(rcu_dereference_protected(ns->guard, 1));
	kvfree(ns->due);
}

/* ----------------------------------------------------------------- freeing -- */

/*
 * Frees destroyed connections.  RCU callbacks would free thousands in one go with bottom
 * halves off, so a work item frees them after an RCU grace period.
 */
struct lvs_conn_rcu_batch {
	struct llist_head dead;
	struct llist_node *waiting;	/* for the grace period @since */
	unsigned long since;
	struct delayed_work work;
};

static DEFINE_PER_CPU(struct lvs_conn_rcu_batch, lvs_conn_rcu_batches);

/* Reuses cp->due as the list node: the connection is in no wheel any more. */
static struct llist_node *lvs_conn_rcu_batch_node(struct lvs_conn *cp)
{
	return (struct llist_node *)&cp->due;
}

void lvs_conn_free_rcu(struct lvs_conn *cp)
{
	struct lvs_conn_rcu_batch *g = this_cpu_ptr(&lvs_conn_rcu_batches);

	if (llist_add(lvs_conn_rcu_batch_node(cp), &g->dead))
		queue_delayed_work(lvs_wq, &g->work, HZ / 50 + 1);
}

static void lvs_conn_rcu_batch_free(struct llist_node *n)
{
	struct llist_node *next;
	size_t nth = 0;

	for (; n; n = next) {
		next = n->next;
		lvs_conn_free(container_of((struct lvs_due_node *)n, struct lvs_conn, due));
		lvs_freed(next ? ++nth : 0);
	}
}

static void lvs_conn_rcu_batch_run(struct work_struct *work)
{
	struct lvs_conn_rcu_batch *g = container_of(to_delayed_work(work), struct lvs_conn_rcu_batch, work);

	if (!g->waiting || poll_state_synchronize_rcu(g->since)) {
		lvs_conn_rcu_batch_free(g->waiting);
		g->waiting = llist_del_all(&g->dead);
		if (!g->waiting)
			return;
		g->since = start_poll_synchronize_rcu();
	}
	queue_delayed_work(lvs_wq, &g->work, 1);
}

void lvs_conn_rcu_batches_init(void)
{
	int cpu;

	for_each_possible_cpu(cpu)
		INIT_DELAYED_WORK(&per_cpu_ptr(&lvs_conn_rcu_batches, cpu)->work, lvs_conn_rcu_batch_run);
}

void lvs_conn_rcu_batches_exit(void)
{
	int cpu;

	for_each_possible_cpu(cpu)
		cancel_delayed_work_sync(&per_cpu_ptr(&lvs_conn_rcu_batches, cpu)->work);
	synchronize_rcu();
	for_each_possible_cpu(cpu) {
		struct lvs_conn_rcu_batch *g = per_cpu_ptr(&lvs_conn_rcu_batches, cpu);

		lvs_conn_rcu_batch_free(g->waiting);
		lvs_conn_rcu_batch_free(llist_del_all(&g->dead));
	}
}
