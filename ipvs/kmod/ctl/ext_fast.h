/* SPDX-License-Identifier: GPL-2.0 */
/* The commands of the fast path. */
#ifndef LVS_CTL_EXT_FAST_H
#define LVS_CTL_EXT_FAST_H

#include <net/genetlink.h>

int lvs_ext_dump_fast(struct sk_buff *skb, struct netlink_callback *cb);
int lvs_ext_get_firewall(struct sk_buff *skb, struct genl_info *info);
int lvs_ext_set_permits(struct sk_buff *skb, struct genl_info *info);

#endif
