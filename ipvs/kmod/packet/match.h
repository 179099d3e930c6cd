/* SPDX-License-Identifier: GPL-2.0 */
/* The part of the iptables match "ipvs" that is in ip_vs.ko. */
#ifndef LVS_PACKET_MATCH_H
#define LVS_PACKET_MATCH_H

#include "table/netns_ipvs.h"

/* For xt_ipvs.ko; @info is its struct xt_ipvs_mtinfo. */
bool lvs_match(struct net *net, const struct sk_buff *skb, u8 af, const void *info);

#endif
