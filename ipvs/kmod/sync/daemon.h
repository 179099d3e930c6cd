/* SPDX-License-Identifier: GPL-2.0 */
/* Starts and stops the master and the backup daemon. */
#ifndef LVS_SYNC_DAEMON_H
#define LVS_SYNC_DAEMON_H

#include "table/netns_ipvs.h"

/*
 * These may sleep, and must be called without ns->lock.  Start fills in the defaults of *@cfg.
 * -ENODEV: no such interface; -EEXIST; -EINVAL: a server has another family than its service.
 */
int lvs_sync_start(struct lvs_netns *ns, enum lvs_sync_role role, struct lvs_sync_cfg *cfg);
/* -ESRCH: it does not run. */
int lvs_sync_stop(struct lvs_netns *ns, enum lvs_sync_role role);
/* False: it does not run. */
bool lvs_sync_get(struct lvs_netns *ns, enum lvs_sync_role role, struct lvs_sync_cfg *cfg);

void lvs_sync_net_exit(struct lvs_netns *ns);

#endif
