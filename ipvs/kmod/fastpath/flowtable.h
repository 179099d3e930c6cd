/* SPDX-License-Identifier: GPL-2.0 */
/* The table of offloaded flows. */
#ifndef LVS_FASTPATH_FLOWTABLE_H
#define LVS_FASTPATH_FLOWTABLE_H

#include "fastpath/fastpath.h"
#include "lib/parse.h"
#include "table/objects.h"

enum lvsd_ipvs_fast lvs_fast_mode(const struct lvs_service *svc);
/* [packet] Offloads the flow of @pkt, which came from device @iif and leaves by @dst.
 * @kind: LVS_OFFLOAD_ALWAYS or _PERMITTED if the packet has passed foreign hooks, else 0. */
void lvs_fast_offload(struct lvs_netns *ns, struct lvs_conn *cp, const struct lvs_pkt *pkt, int iif,
		      enum lvs_dir dir, struct dst_entry *dst, u8 kind);
/* Invalidates all fast paths through @dev, or all of them if @dev is NULL.  Any context. */
void lvs_fast_forget(struct lvs_netns *ns, const struct net_device *dev);
/* Queues the work item f->watch.  Any context. */
void lvs_fast_watch_soon(struct lvs_fast *f);

#endif
