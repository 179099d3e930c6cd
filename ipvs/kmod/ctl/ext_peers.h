/* SPDX-License-Identifier: GPL-2.0 */
/* The command SET_PEERS, and the peers in the reply to GET_SYNC. */
#ifndef LVS_CTL_EXT_PEERS_H
#define LVS_CTL_EXT_PEERS_H

#include <net/genetlink.h>

#include "table/netns_ipvs.h"

int lvs_ext_set_peers(struct sk_buff *skb, struct genl_info *info);
int lvs_ext_fill_peers(struct sk_buff *skb, struct lvs_netns *ns);

#endif
