/* SPDX-License-Identifier: GPL-2.0 */
/* The commands SET_HEALTH and GET_HEALTH, and the messages to the group "health". */
#ifndef LVS_CTL_EXT_HEALTH_H
#define LVS_CTL_EXT_HEALTH_H

#include <net/genetlink.h>

#include "table/netns_ipvs.h"

int lvs_ext_set_health(struct sk_buff *skb, struct genl_info *info);
int lvs_ext_dump_health(struct sk_buff *skb, struct netlink_callback *cb);
lvs_failed_fn lvs_event_failed;

#endif
