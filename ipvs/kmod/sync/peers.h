/* SPDX-License-Identifier: GPL-2.0 */
/* Configures the directors that get records by unicast. */
#ifndef LVS_SYNC_PEERS_H
#define LVS_SYNC_PEERS_H

#include "table/netns_ipvs.h"

/*
 * These two may sleep, and must be called without ns->lock.
 * -ESRCH: a daemon is not running; errors of bind(2).  Stopping either daemon removes the peers.
 */
int lvs_peers_set(struct lvs_netns *ns, const struct lvs_peers_cfg *cfg);
void lvs_peers_get(struct lvs_netns *ns, struct lvs_peers_cfg *cfg);
/* Must be called with ns->sync_lock held. */
void lvs_peers_stop(struct lvs_netns *ns);

#endif
