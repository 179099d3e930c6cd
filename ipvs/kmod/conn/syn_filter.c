// SPDX-License-Identifier: GPL-2.0
/* Turns the SYN flood filter on and off; syn_filter.h explains the filter. */
#include "conn/syn_filter.h"
#include "conn/timer.h"

enum {
	LVS_SYN_FILTER_SHARE = 4,	/* flood: more than conn_max / this are half-open... */
	LVS_SYN_FILTER_LEAST = 4096,	/* ...and also more than this number */
};

bool lvs_syn_filter_drops(struct lvs_netns *ns, u32 hash)
{
	struct lvs_syn_filter *g = rcu_dereference(ns->syn_filter);

	lvs_assert_packet();

	if (likely(!g) || lvs_syn_filter_has_seen(g, hash, lvs_expire_now()))
		return false;
	atomic_long_inc(&ns->pressure.delayed);
	return true;
}

/*
 * The size of the flood: the half-open connections, plus the openings delayed or evicted in the
 * last tick, extrapolated to a minute.
 */
static u32 lvs_flood(struct lvs_netns *ns)
{
	u32 missing = (u32)atomic_long_read(&ns->pressure.delayed) + (u32)atomic_long_read(&ns->pressure.cut_short);
	u32 recent = min(missing - ns->missing_before, 1U << 24);

	ns->missing_before = missing;
	return lvs_timers_count(ns, LVS_WHEEL_HALF_OPEN) + recent * (60 * HZ / LVS_EXPIRE_TICK);
}

/* A larger table can tell real clients from a larger flood. */
static struct lvs_syn_filter *lvs_syn_filter_new(u32 conn_max)
{
	u32 bits = clamp_t(u32, (u32)fls(conn_max) + 1, LVS_SYN_FILTER_BITS_MIN, LVS_SYN_FILTER_BITS_MAX);
	struct lvs_syn_filter *g = kvzalloc(sizeof(*g) + (sizeof(g->slots[0]) << bits),
					    GFP_KERNEL_ACCOUNT);

	if (g)
		g->bits = bits;
	return g;
}

/*
 * The filter stays on after a flood for as long as it remembers first tries.  Otherwise, in a
 * pulsed flood, each try of a real client would meet a new, empty filter.
 */
void lvs_syn_filter_update(struct lvs_netns *ns)
{
	struct lvs_syn_filter *g = rcu_dereference_protected(ns->syn_filter, 1);
	u32 most = max_t(u32, lvs_conn_max(ns) / LVS_SYN_FILTER_SHARE, LVS_SYN_FILTER_LEAST);
	u32 flood = lvs_flood(ns);

	if (flood >= most / 2)
		ns->flooded = lvs_expire_now();
	if (!g && flood > most) {
		rcu_assign_pointer(ns->syn_filter, lvs_syn_filter_new(lvs_conn_max(ns)));
	} else if (g && lvs_expire_now() - ns->flooded > LVS_SYN_FILTER_OLD) {
		RCU_INIT_POINTER(ns->syn_filter, NULL);
		synchronize_rcu();
		lvs_free_array(g);
	}
}
