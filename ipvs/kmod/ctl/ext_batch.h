/* SPDX-License-Identifier: GPL-2.0 */
/* The command BATCH. */
#ifndef LVS_CTL_EXT_BATCH_H
#define LVS_CTL_EXT_BATCH_H

#include <net/genetlink.h>

int lvs_ext_batch(struct sk_buff *skb, struct genl_info *info);

#endif
