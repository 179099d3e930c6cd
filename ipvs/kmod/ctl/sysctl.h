/* SPDX-License-Identifier: GPL-2.0 */
/* Creates the sysctls net.ipv4.vs.* of a namespace.  A failed init undoes its own work. */
#ifndef LVS_CTL_SYSCTL_H
#define LVS_CTL_SYSCTL_H

#include "table/netns_ipvs.h"

int lvs_sysctl_net_init(struct lvs_netns *ns);
void lvs_sysctl_net_exit(struct lvs_netns *ns);

#endif
