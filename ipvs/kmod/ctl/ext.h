/* SPDX-License-Identifier: GPL-2.0 */
/* Shared by the files of the netlink family LVSD_IPVS. */
#ifndef LVS_CTL_EXT_H
#define LVS_CTL_EXT_H

#include <linux/skbuff.h>
#include <net/genetlink.h>

#include "table/netns_ipvs.h"
#include "uapi/lvsd_ipvs.h"

/* Events of a batch wait here, in ns->genl_priv, until it is known to succeed. */
struct lvs_held_events {
	struct sk_buff_head queue;
	u64 genid;			/* ns->genid before the batch */
	bool lost;			/* no memory for one of them */
};

extern struct genl_family lvs_event_family;
enum { LVS_GROUP_EVENTS, LVS_GROUP_HEALTH };
/* Any context.  Also false while the family is not registered. */
bool lvs_event_has_listeners(struct net *net, unsigned int group);

/* [config] */
void lvs_events_hold(struct lvs_netns *ns, struct lvs_held_events *held);
void lvs_events_release(struct lvs_netns *ns, bool send);

/* vrrp_tx.c */
int lvs_beat_init(void);
void lvs_beat_exit(void);
int lvs_beat_command(struct sk_buff *skb, struct genl_info *info);

/* ext_late.c */
extern struct notifier_block lvs_event_sockets;
int lvs_event_join(struct sk_buff *skb, struct genl_info *info);
int lvs_event_verdict(struct sk_buff *skb, struct genl_info *info);

int lvs_event_dump_fast(struct sk_buff *skb, struct netlink_callback *cb);
int lvs_event_set_peers(struct sk_buff *skb, struct genl_info *info);
int lvs_event_fill_peers(struct sk_buff *skb, struct lvs_netns *ns);
int lvs_event_batch(struct sk_buff *skb, struct genl_info *info);
int lvs_event_set_health(struct sk_buff *skb, struct genl_info *info);
int lvs_event_dump_health(struct sk_buff *skb, struct netlink_callback *cb);

#endif
