// SPDX-License-Identifier: GPL-2.0
/* Creates and destroys the module's state of a network namespace. */
#include "conn/conn.h"
#include "conn/defense.h"
#include "conn/expire.h"
#include "ctl/ext_events.h"
#include "ctl/ext_health.h"
#include "ctl/proc.h"
#include "ctl/sysctl.h"
#include "fastpath/ingress.h"
#include "fastpath/learn.h"
#include "fastpath/watch.h"
#include "late/late.h"
#include "netns.h"
#include "packet/claim.h"
#include "packet/nf_hooks.h"
#include "sync/daemon.h"
#include "sync/master.h"
#include "table/dest.h"
#include "table/probe.h"
#include "table/service.h"

static void lvs_resize_work(struct work_struct *work)
{
	struct lvs_netns *ns = container_of(to_delayed_work(work), struct lvs_netns, resize_work);

	/* Only this work resizes the connection table. */
	if (lvs_htable_wants_resize(&ns->conns.tab))
		lvs_htable_resize(&ns->conns.tab);
}

static void lvs_set_default_timeouts(struct lvs_netns *ns)
{
	unsigned int row, state;

	for (row = 0; row < LVS_ROWS; row++)
		for (state = 0; state < lvs_proto_states(row); state++)
			ns->timeout[row][state] = lvs_default_timeout(row, (u8)state) * HZ;
}

static int lvs_netns_tables_init(struct lvs_netns *ns)
{
	int err;

	err = lvs_htable_init(&ns->services, 4, 20);
	if (err)
		return err;
	err = lvs_htable_init(&ns->ranges, 3, 20);
	if (err)
		goto free_services;
	err = lvs_dest_tables_init(ns);
	if (err)
		goto free_ranges;
	err = lvs_conn_net_init(ns);
	if (!err)
		return 0;
	lvs_dest_tables_free(ns);
free_ranges:
	lvs_htable_free(&ns->ranges);
free_services:
	lvs_htable_free(&ns->services);
	return err;
}

static void lvs_netns_tables_free(struct lvs_netns *ns)
{
	lvs_htable_free(&ns->conns.tab);
	lvs_htable_free(&ns->conns.pools);
	lvs_dest_tables_free(ns);
	lvs_htable_free(&ns->ranges);
	lvs_htable_free(&ns->services);
	xa_destroy(&ns->service_ids);
	free_percpu(ns->stats);
	kvfree(ns->fast);
	kvfree(ns->syn_store);
	lvs_expire_net_exit(ns);
}

static int __net_init lvs_net_init(struct net *net)
{
	struct lvs_netns *ns = lvs_netns(net);
	int err;

	ns->net = net;
	mutex_init(&ns->lock);
	mutex_init(&ns->sync_lock);
	get_random_bytes(&ns->key, sizeof(ns->key));
	xa_init(&ns->service_ids);
	ns->changed = lvs_event_changed;
	ns->sync_ops = &lvs_master_ops;
	ns->failed = lvs_event_failed;
	ns->health.burst = 1;
	ns->health.pause = HZ;
	ns->expire_cpu = lvs_expire_cpu_work;
	ns->fast_hook = lvs_fast_hook;
	ns->fast_post = lvs_fast_post;
	lvs_hooks_init(ns);
	lvs_claim_init(ns);
	lvs_probe_net_init(ns);
	INIT_DELAYED_WORK(&ns->trash_work, lvs_trash_work);
	INIT_DELAYED_WORK(&ns->resize_work, lvs_resize_work);
	INIT_DELAYED_WORK(&ns->nodest_work, lvs_nodest_work);
	INIT_DELAYED_WORK(&ns->defense_work, lvs_defense_work);
	INIT_DELAYED_WORK(&ns->expire_work, lvs_expire_work);
	lvs_set_default_timeouts(ns);
	err = lvs_netns_tables_init(ns);
	if (err)
		return err;
	err = lvs_sysctl_net_init(ns);
	if (err)
		goto free_tables;
	err = lvs_proc_net_init(ns);
	if (!err)
		return 0;
	lvs_sysctl_net_exit(ns);
free_tables:
	lvs_netns_tables_free(ns);
	return err;
}

/* Removes the configuration and the hooks.  An RCU grace period passes before lvs_net_exit_batch(). */
static void __net_exit lvs_net_pre_exit(struct net *net)
{
	struct lvs_netns *ns = lvs_netns(net);

	lvs_proc_net_exit(ns);
	lvs_sysctl_net_exit(ns);
	lvs_sync_net_exit(ns);
	mutex_lock(&ns->lock);
	ns->dying = true;
	lvs_flush(ns);
	mutex_unlock(&ns->lock);
}

/*
 * Stops all work items and removes all connections.  False: the namespace never had a service or a
 * sync daemon, so no RCU callback is pending.
 */
static bool __net_exit lvs_net_stop(struct lvs_netns *ns)
{
	lvs_expire_stop(ns);	/* first, because its work queues resize_work */
	cancel_delayed_work_sync(&ns->trash_work);
	cancel_delayed_work_sync(&ns->resize_work);
	cancel_delayed_work_sync(&ns->nodest_work);
	cancel_delayed_work_sync(&ns->defense_work);
	lvs_fast_end(ns);
	lvs_late_end(ns);
	lvs_probe_net_exit(ns);
	if (!ns->timers)
		return false;
	lvs_conn_net_exit(ns);
	mutex_lock(&ns->lock);
	lvs_trash_flush(ns);
	mutex_unlock(&ns->lock);
	return true;
}

/*
 * All namespaces of a batch share one wait for RCU.  There is no wait if none of them ever had a
 * service or a sync daemon.
 */
static void __net_exit lvs_net_exit_batch(struct list_head *nets)
{
	bool wait = false;
	struct net *net;

	list_for_each_entry(net, nets, exit_list)
		wait |= lvs_net_stop(lvs_netns(net));
	if (wait) {
		/* Wait for RCU readers and callbacks, and for the work that frees services. */
		synchronize_rcu();
		rcu_barrier();
		flush_workqueue(lvs_wq);
	}
	list_for_each_entry(net, nets, exit_list)
		lvs_netns_tables_free(lvs_netns(net));
}

static struct pernet_operations lvs_net_ops = {
	.init = lvs_net_init,
	.pre_exit = lvs_net_pre_exit,
	.exit_batch = lvs_net_exit_batch,
	.id = &lvs_netns_id,
	.size = sizeof(struct lvs_netns),
};

int lvs_netns_register(void)
{
	return register_pernet_subsys(&lvs_net_ops);
}

void lvs_netns_unregister(void)
{
	unregister_pernet_subsys(&lvs_net_ops);
}
