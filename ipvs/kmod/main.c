// SPDX-License-Identifier: GPL-2.0
#include <linux/module.h>

#include "conn/slab.h"
#include "ctl/ext.h"
#include "ctl/genl.h"
#include "ctl/sockopt.h"
#include "lib/version.h"
#include "main.h"
#include "netdev.h"
#include "netns.h"
#include "table/dest.h"

/* The scheduler stubs and xt_ipvs use this symbol, so that they depend on ip_vs. */
int lvs_module_present = 1;
EXPORT_SYMBOL_GPL(lvs_module_present);

module_param_named(conn_tab_bits, lvs_conn_tab_bits, uint, 0444);
MODULE_PARM_DESC(conn_tab_bits, "The table of connections grows up to 2^conn_tab_bits buckets");

static int __init lvs_init(void)
{
	int err = -ENOMEM;

	lvs_conn_tab_bits = clamp_t(unsigned int, lvs_conn_tab_bits, LVS_CONN_TAB_BITS_MIN,
				    LVS_CONN_TAB_BITS_MAX);
	lvs_wq = alloc_workqueue("ip_vs", WQ_UNBOUND, 0);
	if (!lvs_wq)
		return err;
	err = lvs_conn_caches_init();
	if (err)
		goto free_wq;
	err = lvs_dest_cache_init();
	if (err)
		goto free_caches;
	err = lvs_netns_register();
	if (err)
		goto free_dests;
	err = lvs_netdev_init();
	if (err)
		goto free_netns;
	/* The control plane comes last, because requests can arrive from here on. */
	err = lvs_genl_init();
	if (err)
		goto free_netdev;
	err = lvs_ext_init();
	if (err)
		goto free_genl;
	err = lvs_sockopt_init();
	if (err)
		goto free_event;
	pr_info("IPVS %s: ready\n", LVS_VERSION);
	return 0;
free_event:
	lvs_ext_exit();
free_genl:
	lvs_genl_exit();
free_netdev:
	lvs_netdev_exit();
free_netns:
	lvs_netns_unregister();
	rcu_barrier();
	lvs_conn_rcu_batches_exit();
free_dests:
	lvs_dest_cache_exit();
free_caches:
	lvs_conn_caches_exit();
free_wq:
	destroy_workqueue(lvs_wq);
	return err;
}

static void __exit lvs_exit(void)
{
	lvs_sockopt_exit();
	lvs_ext_exit();
	lvs_genl_exit();
	lvs_netdev_exit();
	lvs_netns_unregister();
	/* RCU callbacks free connections and servers, and queue the work that frees services. */
	rcu_barrier();
	lvs_conn_rcu_batches_exit();
	destroy_workqueue(lvs_wq);
	rcu_barrier();
	lvs_dest_cache_exit();
	lvs_conn_caches_exit();
}

module_init(lvs_init);
module_exit(lvs_exit);
MODULE_LICENSE("GPL");
MODULE_VERSION(LVS_VERSION);
MODULE_DESCRIPTION("IP Virtual Server of lvsd");
MODULE_ALIAS("net-pf-16-proto-16-family-IPVS");
