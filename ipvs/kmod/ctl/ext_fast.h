/* SPDX-License-Identifier: GPL-2.0 */
/* The command GET_FAST. */
#ifndef LVS_CTL_EXT_FAST_H
#define LVS_CTL_EXT_FAST_H

#include <net/genetlink.h>

int lvs_ext_dump_fast(struct sk_buff *skb, struct netlink_callback *cb);

#endif
