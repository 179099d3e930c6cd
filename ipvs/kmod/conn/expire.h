/* SPDX-License-Identifier: GPL-2.0 */
/* The periodic work on the connections of a namespace. */
#ifndef LVS_CONN_EXPIRE_H
#define LVS_CONN_EXPIRE_H

#include "table/netns_ipvs.h"

void lvs_age_run(struct work_struct *work);
void lvs_age_end(struct lvs_netns *ns);		/* after the last connection */

#endif
