/* SPDX-License-Identifier: GPL-2.0 */
/* The defence strategies drop_entry, drop_packet and secure_tcp. */
#ifndef LVS_CONN_DEFENSE_H
#define LVS_CONN_DEFENSE_H

#include "table/netns_ipvs.h"

/*
 * [config] Applies a new value of drop_entry, drop_packet, secure_tcp, amemthresh or am_droprate
 * at once.  Switches between modes 1 and 2 in ns->sysctl.
 */
void lvs_defense_update(struct lvs_netns *ns);
/* Runs every second while a strategy is enabled, and every minute for the schedulers. */
void lvs_defense_work(struct work_struct *work);

#endif
