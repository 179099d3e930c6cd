/* SPDX-License-Identifier: GPL-2.0 */
/* The periodic work on the connections of a namespace. */
#ifndef LVS_CONN_EXPIRE_H
#define LVS_CONN_EXPIRE_H

#include "table/netns_ipvs.h"

void lvs_expire_work(struct work_struct *work);
void lvs_expire_cpu_work(struct work_struct *work);
/* Cancels these work items, when no packet can queue them any more. */
void lvs_expire_stop(struct lvs_netns *ns);
void lvs_expire_net_exit(struct lvs_netns *ns);	/* after the last connection */

#endif
