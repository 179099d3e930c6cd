/* SPDX-License-Identifier: GPL-2.0 */
/* Creates the files /proc/net/ip_vs* of a namespace.  A failed init undoes its own work. */
#ifndef LVS_CTL_PROC_H
#define LVS_CTL_PROC_H

#include "table/netns_ipvs.h"

int lvs_proc_net_init(struct lvs_netns *ns);
void lvs_proc_net_exit(struct lvs_netns *ns);

#endif
