// SPDX-License-Identifier: GPL-2.0
/*
 * conn_max limits the number of connections.  At the limit, a new one displaces the
 * oldest closed or half-open one, from the larger group.  In a flood, these are the
 * flood's own.  If there is none, a connection that was hardly used and is idle makes
 * room.  If there is none either, the new connection is refused.
 *
 * Unconfirmed connections (sync/sync.h) are a third such group.  They displace only each other.
 */
#include "conn/conn.h"
#include "conn/limit.h"
#include "conn/timer.h"

enum {
	LVS_EVICT_TRIES = 8,
	LVS_EVICT_RIVALS = 4,
};

/*
 * The wheel with the most connections of @kind.  A flood may reach only some CPUs, and the connections of the others
 * must not pay for it.
 *
 * A large machine spreads the search over several calls: each compares the last result with a few rivals, in turn.  The
 * wheel is empty only if all are.  CPUs race for these fields, but any value will do.
 */
static struct lvs_wheel *lvs_fullest_wheel(struct lvs_netns *ns, enum lvs_wheel_kind kind)
{
	u32 fullest = READ_ONCE(ns->fullest[kind]), first = READ_ONCE(ns->next_rival), i;
	u32 most = lvs_wheel_count(&ns->timers->of[fullest].wheel, kind);

	for (i = 0; i < lvs_home_cpus() && (i < LVS_EVICT_RIVALS || !most); i++) {
		u32 rival = (first + i) % lvs_home_cpus();
		u32 count = lvs_wheel_count(&ns->timers->of[rival].wheel, kind);

		if (count > most) {
			fullest = rival;
			most = count;
		}
	}
	WRITE_ONCE(ns->fullest[kind], (u8)fullest);
	return &ns->timers->of[fullest].wheel;
}

/* Evicts the connection of @kind that expires first in @d.  The next search then begins at another rival. */
static bool lvs_evict_from(struct lvs_netns *ns, struct lvs_wheel *d, enum lvs_wheel_kind kind)
{
	struct lvs_wheel_node *n;
	unsigned int i;

	WRITE_ONCE(ns->next_rival, READ_ONCE(ns->next_rival) + 1);
	for (i = 0; i < LVS_EVICT_TRIES; i++) {
		n = lvs_wheel_take_kind(d, kind);
		if (!n)
			return false;
		if (lvs_conn_evict(container_of(n, struct lvs_conn, due)))
			break;
	}
	if (i == LVS_EVICT_TRIES)
		return false;
	atomic_long_inc(&ns->pressure.displaced);
	if (kind == LVS_WHEEL_HALF_OPEN)
		atomic_long_inc(&ns->pressure.cut_short);
	return true;
}

static bool lvs_evict_kind(struct lvs_netns *ns, enum lvs_wheel_kind kind)
{
	return lvs_evict_from(ns, lvs_fullest_wheel(ns, kind), kind);
}

static u32 lvs_group_size(struct lvs_netns *ns, enum lvs_wheel_kind kind)
{
	return lvs_wheel_count(lvs_fullest_wheel(ns, kind), kind);
}

/* Evicts one closed, half-open or unconfirmed connection, from the largest group if it can. */
static bool lvs_evict(struct lvs_netns *ns)
{
	u32 half = lvs_group_size(ns, LVS_WHEEL_HALF_OPEN), closed = lvs_group_size(ns, LVS_WHEEL_CLOSED);

	if (lvs_group_size(ns, LVS_WHEEL_UNCONFIRMED) > max(half, closed) && lvs_evict_kind(ns, LVS_WHEEL_UNCONFIRMED))
		return true;
	return lvs_evict_kind(ns, half > closed ? LVS_WHEEL_HALF_OPEN : LVS_WHEEL_CLOSED) ||
	       lvs_evict_kind(ns, half > closed ? LVS_WHEEL_CLOSED : LVS_WHEEL_HALF_OPEN) ||
	       lvs_evict_kind(ns, LVS_WHEEL_UNCONFIRMED);
}

/*
 * Evicts an idle connection.  If replies bypass the director, a forged SYN and a forged ACK look
 * like a connection in use.  No count shows which wheel has such ones, so the wheels take turns.
 */
static bool lvs_evict_idle(struct lvs_netns *ns)
{
	u32 first = READ_ONCE(ns->next_rival), tried = 0, i;

	for (i = 0; i < lvs_home_cpus() && tried < LVS_EVICT_RIVALS; i++) {
		struct lvs_wheel *d = &ns->timers->of[(first + i) % lvs_home_cpus()].wheel;

		if (!lvs_wheel_count(d, LVS_WHEEL_IN_USE))
			continue;
		if (lvs_evict_from(ns, d, LVS_WHEEL_IN_USE))
			return true;
		tried++;
	}
	return false;
}

bool lvs_evict_some(struct lvs_netns *ns, u32 n)
{
	lvs_assert_packet();

	while (n && lvs_evict(ns))
		n--;
	return !n;
}

u32 lvs_evictable_count(const struct lvs_netns *ns)
{
	return lvs_timers_count(ns, LVS_WHEEL_CLOSED) + lvs_timers_count(ns, LVS_WHEEL_HALF_OPEN);
}

static noinline bool lvs_conn_make_room(struct lvs_netns *ns, u32 flags)
{
	bool is_unconfirmed = flags & LVS_CONN_UNCONFIRMED;

	/* Evict only one: each CPU that exceeds the limit makes its own room. */
	if (is_unconfirmed ? lvs_evict_kind(ns, LVS_WHEEL_UNCONFIRMED) : lvs_evict(ns) || lvs_evict_idle(ns))
		return true;
	lvs_conn_unreserve(ns);
	/* No client was refused. */
	if (is_unconfirmed)
		return false;
	atomic_long_inc(&ns->pressure.refused);
	net_warn_ratelimited("IPVS: conn_max (%u) reached, all in use: a new connection is refused\n",
			     lvs_conn_max(ns));
	return false;
}

bool lvs_conn_reserve(struct lvs_netns *ns, u32 flags)
{
	u32 n = (u32)atomic_inc_return(&ns->n_conns);

	lvs_assert_packet();

	if (unlikely(!READ_ONCE(ns->expiring))) {
		WRITE_ONCE(ns->expiring, true);
		queue_delayed_work(lvs_wq, &ns->expire_work, LVS_EXPIRE_TICK);
	}
	return likely(n <= lvs_conn_max(ns)) || lvs_conn_make_room(ns, flags);
}
