/* SPDX-License-Identifier: GPL-2.0 */
/* The commands LATE_JOIN and LATE_VERDICT. */
#ifndef LVS_CTL_EXT_LATE_H
#define LVS_CTL_EXT_LATE_H

#include <net/genetlink.h>

/* Removes a worker when its socket is closed. */
extern struct notifier_block lvs_ext_socket_notifier;
int lvs_ext_late_join(struct sk_buff *skb, struct genl_info *info);
int lvs_ext_late_verdict(struct sk_buff *skb, struct genl_info *info);

#endif
