/* SPDX-License-Identifier: GPL-2.0 */
/* Reports changes of the configuration to netlink listeners. */
#ifndef LVS_CTL_EXT_EVENTS_H
#define LVS_CTL_EXT_EVENTS_H

#include <linux/skbuff.h>

#include "table/netns_ipvs.h"

extern bool lvs_ext_registered;	/* the family LVSD_IPVS is registered */
/* Any context.  Also false while the family is not registered. */
bool lvs_event_has_listeners(struct net *net, unsigned int group);
lvs_changed_fn lvs_event_changed;

/* Events of a batch wait here, in ns->genl_priv, until it is known to succeed. */
struct lvs_held_events {
	struct sk_buff_head queue;
	u64 genid;			/* ns->genid before the batch */
	bool lost;			/* no memory for one of them */
};

/* [config] */
void lvs_events_hold(struct lvs_netns *ns, struct lvs_held_events *held);
void lvs_events_release(struct lvs_netns *ns, bool send);

#endif
