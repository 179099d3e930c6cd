/* SPDX-License-Identifier: GPL-2.0 */
/* Late binding: the interface for its workers.  hooks.h has the functions that the packet path calls. */
#ifndef LVS_LATE_LATE_H
#define LVS_LATE_LATE_H

#include "lib/parse.h"
#include "table/netns_ipvs.h"

/* [packet] Shows the first bytes of a connection to the worker with this netlink port.  0 or an error. */
typedef int lvs_ask_fn(struct lvs_netns *ns, u32 port, const struct lvsd_ipvs_question *q, const u8 *data, u32 len);
/* [config] -ENOSPC, -ENOMEM. */
int lvs_late_join(struct lvs_netns *ns, u32 port, lvs_ask_fn *ask);
/* These two must be called without ns->lock.  @port need not belong to a worker. */
void lvs_late_leave(struct lvs_netns *ns, u32 port);
int lvs_late_verdict(struct lvs_netns *ns, u32 port, const struct lvsd_ipvs_verdict *v);

/* [packet] Does the client of @request wait for its server? */
bool lvs_late_waits(struct lvs_netns *ns, const struct lvs_pkt *request);
void lvs_late_end(struct lvs_netns *ns);	/* when no packet is left */

#endif
