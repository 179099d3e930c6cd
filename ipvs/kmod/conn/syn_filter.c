// SPDX-License-Identifier: GPL-2.0
/* Turns the SYN flood filter on and off; syn_filter.h explains the filter. */
#include "conn/syn_filter.h"
#include "conn/timer.h"

enum {
	LVS_GUARD_SHARE = 4,		/* flood: more than conn_max / this are half-open... */
	LVS_GUARD_LEAST = 4096,		/* ...and also more than this number */
};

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
void lvs_guard_update(struct lvs_netns *ns)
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
