// SPDX-License-Identifier: GPL-2.0
/* Puts connections into the timer wheels; see timer.h. */
#include "conn/timer.h"

static struct lvs_wheel *lvs_wheel_of(const struct lvs_conn *cp)
{
	return &cp->ns->wheels[cp->node.hash & ((1U << cp->ns->wheel_bits) - 1)];
}

/* The first tick after the connection expires, if no further packet comes. */
static u32 lvs_conn_expiry_tick(const struct lvs_conn *cp)
{
	s32 left = (s32)(READ_ONCE(cp->timeout) - ((u32)jiffies - READ_ONCE(cp->lastuse)));

	if (lvs_conn_awaits_first_sync(cp))
		left = min(left, HZ);
	return lvs_expire_tick_in((u32)max(left, 0)) + 1;
}

void lvs_conn_set_expiry(struct lvs_conn *cp)
{
	lvs_wheel_add(lvs_wheel_of(cp), &cp->due, lvs_expire_now(), lvs_conn_expiry_tick(cp), lvs_conn_kind(cp));
}

void lvs_conn_update_expiry(struct lvs_conn *cp)
{
	if (cp->flags & IP_VS_CONN_F_HASHED &&
	    (lvs_conn_kind(cp) != cp->due.kind || (s32)(lvs_conn_expiry_tick(cp) - cp->due.at) < 0))
		lvs_conn_set_expiry(cp);
}

/* Was the connection used after it was filed?  False if its timeout exceeds the range of the
 * wheel: such a connection is always filed too early. */
bool lvs_conn_expiry_is_stale(const struct lvs_conn *cp)
{
	return READ_ONCE(cp->timeout) < (LVS_WHEEL_SLOTS - 2) * LVS_EXPIRE_TICK &&
	       (s32)(lvs_conn_expiry_tick(cp) - cp->due.at) > 0;
}

void lvs_conn_clear_expiry(struct lvs_conn *cp)
{
	lvs_wheel_remove(lvs_wheel_of(cp), &cp->due);
}
