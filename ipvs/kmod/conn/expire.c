// SPDX-License-Identifier: GPL-2.0
/*
 * The work item that destroys expired connections, a few at a time.  It also enforces a lowered
 * conn_max, and updates the SYN flood filter.
 */
#include "conn/conn.h"
#include "conn/expire.h"
#include "conn/limit.h"
#include "conn/syn_filter.h"
#include "conn/timer.h"

enum { LVS_AGE_BATCH = 16 };		/* connections expired while bottom halves are off */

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
