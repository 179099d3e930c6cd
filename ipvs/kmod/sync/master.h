/* SPDX-License-Identifier: GPL-2.0 */
/* The master daemon.  hooks.h has the functions that lower folders call. */
#ifndef LVS_SYNC_MASTER_H
#define LVS_SYNC_MASTER_H

#include "lib/kernel.h"

void lvs_sync_send_work(struct work_struct *work);

#endif
