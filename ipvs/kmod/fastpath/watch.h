/* SPDX-License-Identifier: GPL-2.0 */
/* The control side of the fast path. */
#ifndef LVS_FASTPATH_WATCH_H
#define LVS_FASTPATH_WATCH_H

#include "table/objects.h"

struct lvs_fast_report {
	u32 mode;			/* enum lvsd_ipvs_fast */
	u32 packets;
	const char *blocker;		/* NULL: none; valid while ns->lock is held */
};
/* [config] */
void lvs_fast_report(struct lvs_service *svc, struct lvs_fast_report *out);
/* [config] Finds the foreign hooks now. */
void lvs_fast_scan_hooks(struct lvs_fast *f);

/* When the namespace ends; free() a grace period later. */
void lvs_fast_end(struct lvs_netns *ns);
void lvs_fast_free(struct lvs_netns *ns);
/* Under RTNL: @dev leaves the namespace. */
void lvs_fast_device_gone(struct lvs_netns *ns, const struct net_device *dev);

#endif
