/* SPDX-License-Identifier: GPL-2.0 */
/* The control side of the fast path. */
#ifndef LVS_FASTPATH_WATCH_H
#define LVS_FASTPATH_WATCH_H

#include "table/objects.h"

struct lvs_fast_report {
	u32 mode;			/* enum lvsd_ipvs_fast */
	u32 cause;			/* enum lvsd_ipvs_cause */
	u32 packets;
	const char *blocker;		/* NULL: none; valid while ns->lock is held */
};
/* [config] */
void lvs_fast_report(struct lvs_service *svc, struct lvs_fast_report *out);
/* [config] Finds the foreign hooks now. */
void lvs_fast_scan_hooks(struct lvs_fast *f);

/* When the namespace ends.  ns->fast may be freed a grace period later. */
void lvs_fast_end(struct lvs_netns *ns);
/* Under RTNL: @dev gets a master or leaves the namespace.  Removes its hook, and all ways. */
void lvs_fast_device_event(struct lvs_netns *ns, const struct net_device *dev);

#endif
