/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Writes objects into netlink messages.  The lvs_fill functions return -EMSGSIZE when the message is full.
 * lvs_fill_service() and lvs_fill_dest() are [config].
 */
#ifndef LVS_CTL_GENL_DUMP_H
#define LVS_CTL_GENL_DUMP_H

#include <net/genetlink.h>

#include "table/objects.h"

int lvs_fill_key(struct sk_buff *skb, const struct lvs_svc_key *key);
int lvs_fill_service(struct sk_buff *skb, int attr, struct lvs_service *svc, bool stats);
int lvs_fill_dest(struct sk_buff *skb, int attr, struct lvs_dest *dest, bool stats);
int lvs_genl_get_service(struct sk_buff *skb, struct genl_info *info);
int lvs_genl_dump_services(struct sk_buff *skb, struct netlink_callback *cb);
int lvs_genl_dump_dests(struct sk_buff *skb, struct netlink_callback *cb);
int lvs_genl_dump_daemons(struct sk_buff *skb, struct netlink_callback *cb);

#endif
