/* SPDX-License-Identifier: GPL-2.0 */
/* Asks suspected servers for their link-layer address, within a budget for each device. */
#ifndef LVS_TABLE_PROBE_H
#define LVS_TABLE_PROBE_H

#include "table/objects.h"

void lvs_probe_net_init(struct lvs_netns *ns);
/* Stops the work, and releases its neighbours.  No packet may be under way any more. */
void lvs_probe_net_exit(struct lvs_netns *ns);

#endif
