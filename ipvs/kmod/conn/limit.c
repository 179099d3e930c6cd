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

enum { LVS_EVICT_TRIES = 8 };

static bool lvs_evict_kind(struct lvs_netns *ns, struct lvs_wheel *d, enum lvs_wheel_kind kind)
{
	struct lvs_wheel_node *n;
	unsigned int i;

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

static bool lvs_evict_from(struct lvs_netns *ns, struct lvs_wheel *d)
{
	u32 half = READ_ONCE(d->of[LVS_WHEEL_HALF_OPEN].count), closed = READ_ONCE(d->of[LVS_WHEEL_CLOSED].count);

	if (READ_ONCE(d->of[LVS_WHEEL_UNCONFIRMED].count) > max(half, closed) && lvs_evict_kind(ns, d, LVS_WHEEL_UNCONFIRMED))
		return true;
	return lvs_evict_kind(ns, d, half > closed ? LVS_WHEEL_HALF_OPEN : LVS_WHEEL_CLOSED) ||
	       lvs_evict_kind(ns, d, half > closed ? LVS_WHEEL_CLOSED : LVS_WHEEL_HALF_OPEN) ||
	       lvs_evict_kind(ns, d, LVS_WHEEL_UNCONFIRMED);
}

/*
 * Evicts one closed, half-open or unconfirmed connection.  The wheels take turns, and each gives up
 * the one that expires first.
 */
static bool lvs_evict(struct lvs_netns *ns, bool only_unconfirmed)
{
	u32 first = ns->next_victim++, i;

	for (i = 0; i < 1U << ns->wheel_bits; i++) {
		struct lvs_wheel *d = &ns->wheels[(first + i) & ((1U << ns->wheel_bits) - 1)];

		if (only_unconfirmed ? lvs_evict_kind(ns, d, LVS_WHEEL_UNCONFIRMED) : lvs_evict_from(ns, d))
			return true;
	}
	return false;
}

/*
 * Evicts an idle connection.  If replies bypass the director, a forged SYN and a forged ACK look
 * like a connection in use.
 */
static bool lvs_evict_idle(struct lvs_netns *ns)
{
	struct lvs_wheel *d = &ns->wheels[ns->next_victim & ((1U << ns->wheel_bits) - 1)];

	return lvs_evict_kind(ns, d, LVS_WHEEL_IN_USE);
}

bool lvs_evict_some(struct lvs_netns *ns, u32 n)
{
	lvs_assert_packet();

	while (n && lvs_evict(ns, false))
		n--;
	return !n;
}

u32 lvs_evictable_count(const struct lvs_netns *ns)
{
	u32 n = 0, i;

	for (i = 0; ns->wheels && i < 1U << ns->wheel_bits; i++)
		n += READ_ONCE(ns->wheels[i].of[LVS_WHEEL_CLOSED].count) +
		     READ_ONCE(ns->wheels[i].of[LVS_WHEEL_HALF_OPEN].count);
	return n;
}

static noinline bool lvs_conn_make_room(struct lvs_netns *ns, u32 flags)
{
	bool is_unconfirmed = flags & LVS_CONN_UNCONFIRMED;

	/* Evict only one: each CPU that exceeds the limit makes its own room. */
	if (lvs_evict(ns, is_unconfirmed) || (!is_unconfirmed && lvs_evict_idle(ns)))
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
