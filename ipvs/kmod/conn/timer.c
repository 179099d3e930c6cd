// SPDX-License-Identifier: GPL-2.0
/* Puts connections into the timer wheels; see timer.h. */
#include "conn/timer.h"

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
