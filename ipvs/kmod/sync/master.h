/* SPDX-License-Identifier: GPL-2.0 */
/* The master daemon. */
#ifndef LVS_SYNC_MASTER_H
#define LVS_SYNC_MASTER_H

#include "table/netns_ipvs.h"

extern const struct lvs_sync_ops lvs_master_ops;

void lvs_sync_send_work(struct work_struct *work);

#endif
