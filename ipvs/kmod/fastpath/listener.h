/* SPDX-License-Identifier: GPL-2.0 */
/* Notices changes as `ip monitor` and `nft monitor` do.  A notification arrives within the system call that makes the change. */
#ifndef LVS_FASTPATH_LISTENER_H
#define LVS_FASTPATH_LISTENER_H

#include "fastpath/fastpath.h"

/* Subscribes to the mask @groups, unless that is done.  May sleep; not under ns->lock. */
int lvs_listener_start(struct lvs_listener *l, int protocol, u32 groups);
void lvs_listener_stop(struct lvs_listener *l);

#endif
