// SPDX-License-Identifier: GPL-2.0
/* Puts connections into the timer wheels; see timer.h. */
#include "conn/timer.h"

static struct lvs_wheel *lvs_wheel_of(const struct lvs_conn *cp)
{
	return &cp->ns->timers->of[cp->due.cpu].wheel;
}

/* The first tick after the connection expires, if no further packet comes.  Beyond the wheel it is not exact. */
static u32 lvs_conn_expiry_tick(const struct lvs_conn *cp)
{
	s32 left = (s32)(READ_ONCE(cp->timeout) - ((u32)jiffies - READ_ONCE(cp->lastuse)));

	if (lvs_conn_awaits_first_sync(cp))
		left = min(left, HZ);
	return lvs_expire_tick_in((u32)clamp(left, 0, 2 * LVS_WHEEL_SLOTS * LVS_EXPIRE_TICK)) + 1;
}

void lvs_conn_set_expiry(struct lvs_conn *cp)
{
	lockdep_assert_held(&cp->lock);

	lvs_wheel_add(lvs_wheel_of(cp), &cp->due, lvs_expire_now(), lvs_conn_expiry_tick(cp), lvs_conn_kind(cp));
}

void lvs_conn_update_expiry(struct lvs_conn *cp)
{
	enum lvs_wheel_kind kind;
	u32 tick;

	lockdep_assert_held(&cp->lock);

	if (!(cp->flags & IP_VS_CONN_F_HASHED))
		return;
	kind = lvs_conn_kind(cp);
	tick = lvs_conn_expiry_tick(cp);
	if (kind != cp->due.kind || (s16)(tick - cp->due.at) < 0)
		lvs_wheel_add(lvs_wheel_of(cp), &cp->due, lvs_expire_now(), tick, kind);
}

/*
 * Was the connection used after it was filed?  False if its timeout exceeds the range of the
 * wheel: such a connection is always filed too early.
 */
bool lvs_conn_expiry_is_stale(const struct lvs_conn *cp)
{
	lockdep_assert_held(&cp->lock);

	return READ_ONCE(cp->timeout) < (LVS_WHEEL_SLOTS - 2) * LVS_EXPIRE_TICK &&
	       (s16)(lvs_conn_expiry_tick(cp) - cp->due.at) > 0;
}

void lvs_conn_clear_expiry(struct lvs_conn *cp)
{
	lvs_wheel_remove(lvs_wheel_of(cp), &cp->due);
}

u32 lvs_timers_count(const struct lvs_netns *ns, enum lvs_wheel_kind kind)
{
	u32 count = 0, cpu;

	for (cpu = 0; ns->timers && cpu < lvs_home_cpus(); cpu++)
		count += lvs_wheel_count(&ns->timers->of[cpu].wheel, kind);
	return count;
}
