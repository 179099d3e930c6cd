// SPDX-License-Identifier: GPL-2.0
/*
 * Each CPU has a work item that destroys its expired connections, a few at a time.  One for the whole namespace starts
 * them at each tick.  That one also enforces a lowered conn_max, updates the SYN flood filter, and sweeps the port pools of
 * full NAT.  It never waits for the others, because a flood may keep their CPUs busy.
 */
#include "conn/conn.h"
#include "conn/expire.h"
#include "conn/limit.h"
#include "conn/linger.h"
#include "conn/syn_filter.h"
#include "conn/timer.h"

enum {
	LVS_EXPIRE_BATCH = 16,		/* connections expired while bottom halves are off */
	LVS_EXPIRE_TURN = 64,		/* batches, before the CPU's other work items get their turn */
};

/* Ages one batch of due connections.  False: no more are due. */
static bool lvs_expire_batch(struct lvs_wheel *d, u32 now)
{
	struct lvs_wheel_node *n = NULL;
	unsigned int i;

	local_bh_disable();
	rcu_read_lock();
	for (i = 0; i < LVS_EXPIRE_BATCH; i++) {
		n = lvs_wheel_take(d, now);
		if (!n)
			break;
		lvs_conn_expire(container_of(n, struct lvs_conn, due));
	}
	rcu_read_unlock();
	local_bh_enable();
	return n;
}

void lvs_expire_cpu_work(struct work_struct *work)
{
	struct lvs_cpu_timers *timers = container_of(work, struct lvs_cpu_timers, work);
	u32 now = lvs_expire_now(), i;

	for (i = 0; i < LVS_EXPIRE_TURN; i++) {
		if (!lvs_expire_batch(&timers->wheel, now))
			return;
		cond_resched();
	}
	schedule_work(work);
}

/* Our own workqueue is not bound to CPUs, so these items use that of the system. */
static void lvs_expire_start_cpus(struct lvs_netns *ns)
{
	u32 cpu;

	for (cpu = 0; cpu < lvs_home_cpus(); cpu++) {
		struct lvs_cpu_timers *timers = &ns->timers->of[cpu];

		if (READ_ONCE(timers->wheel.count))
			schedule_work_on(cpu_online(cpu) ? (int)cpu : WORK_CPU_UNBOUND, &timers->work);
	}
}

/* The limit may have been lowered. */
static void lvs_enforce_conn_max(struct lvs_netns *ns)
{
	bool any = true;

	while (any && (u32)atomic_read(&ns->n_conns) > lvs_conn_max(ns)) {
		local_bh_disable();
		rcu_read_lock();
		any = lvs_evict_some(ns, 1);
		rcu_read_unlock();
		local_bh_enable();
		cond_resched();
	}
}

static void lvs_expire_pools(struct lvs_netns *ns)
{
	if (lvs_htable_wants_resize(&ns->conns.pools))
		lvs_htable_resize(&ns->conns.pools);
	if ((u32)jiffies - ns->pools_swept < LVS_POOL_IDLE / 2)
		return;
	ns->pools_swept = (u32)jiffies;
	lvs_port_pools_sweep(&ns->conns, ns->pools_swept, false);
}

void lvs_expire_work(struct work_struct *work)
{
	struct lvs_netns *ns = container_of(to_delayed_work(work), struct lvs_netns, expire_work);
	u32 now = lvs_expire_now();

	lvs_expire_start_cpus(ns);
	lvs_enforce_conn_max(ns);
	lvs_syn_filter_update(ns);
	/* Both need routes, and a namespace that is ending has none. */
	if (lvs_conn_table_has_pools(&ns->conns) && maybe_get_net(ns->net)) {
		if (xchg(&ns->has_lost_address, 0))
			lvs_conn_shut_gates(ns);
		lvs_linger_expire(ns, now);
		put_net(ns->net);
	}
	lvs_expire_pools(ns);
	if (lvs_htable_wants_resize(&ns->conns.tab))
		queue_delayed_work(lvs_wq, &ns->resize_work, 1);
	if (!atomic_read(&ns->n_conns) && !rcu_access_pointer(ns->syn_filter) && !lvs_conn_table_has_pools(&ns->conns)) {
		WRITE_ONCE(ns->expiring, false);
		/* Pairs with lvs_conn_reserve(), which increments n_conns before it reads ns->expiring. */
		smp_mb();
		if (!atomic_read(&ns->n_conns))
			return;
		WRITE_ONCE(ns->expiring, true);
	}
	queue_delayed_work(lvs_wq, &ns->expire_work, LVS_EXPIRE_TICK - jiffies % LVS_EXPIRE_TICK);
}

void lvs_expire_stop(struct lvs_netns *ns)
{
	u32 cpu;

	cancel_delayed_work_sync(&ns->expire_work);
	for (cpu = 0; ns->timers && cpu < lvs_home_cpus(); cpu++)
		cancel_work_sync(&ns->timers->of[cpu].work);
}

void lvs_expire_net_exit(struct lvs_netns *ns)
{
	lvs_free_array(rcu_dereference_protected(ns->syn_filter, 1));
	kvfree(ns->timers);
}
