/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The expiry time of a connection.
 *
 * Connections have no kernel timers.  A client could let thousands of timers end at once, and they would
 * run in one go with bottom halves off.  Instead, connections are in timer wheels (lib/timer_wheel.h).
 * Each CPU has a wheel with its own lock, and expires the connections that it has made.
 */
#ifndef LVS_CONN_TIMER_H
#define LVS_CONN_TIMER_H

#include "conn/conn_table.h"
#include "table/netns_ipvs.h"

enum { LVS_EXPIRE_TICK = HZ / 2 };

/* Uses 64-bit jiffies: an unsigned long may wrap in the middle of a tick. */
static inline u32 lvs_expire_tick_in(u32 idle)
{
	return (u32)div_u64(get_jiffies_64() + idle, LVS_EXPIRE_TICK);
}

static inline u32 lvs_expire_now(void)
{
	return lvs_expire_tick_in(0);
}

/*
 * Must be called with cp->lock held.  The first puts @cp into the list for its expiry time.  The second
 * moves it, but only if it now expires sooner or is of another kind.
 */
void lvs_conn_set_expiry(struct lvs_conn *cp);
void lvs_conn_update_expiry(struct lvs_conn *cp);
/* Must be called with cp->lock held: was it used since it was filed? */
bool lvs_conn_expiry_is_stale(const struct lvs_conn *cp);
/* Must be called by the one that set LVS_CONN_DEAD. */
void lvs_conn_clear_expiry(struct lvs_conn *cp);
/* The number of connections of @kind, on all CPUs. */
u32 lvs_timers_count(const struct lvs_netns *ns, enum lvs_wheel_kind kind);

#endif
