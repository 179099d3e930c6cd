/* SPDX-License-Identifier: GPL-2.0 */
/* The fast path and the kernel's connection tracking.  All functions are [packet]. */
#ifndef LVS_FASTPATH_CONNTRACK_H
#define LVS_FASTPATH_CONNTRACK_H

#include "conn/conn_table.h"
#include "lib/parse.h"

/* Prepares the conntrack entry of @skb for missing packets.  False: it must see all packets. */
bool lvs_fast_loosen_entry(const struct sk_buff *skb, const struct lvs_conn *cp);
/* Does conntrack have an entry for the flow of @pkt? */
bool lvs_fast_has_entry(struct net *net, const struct lvs_pkt *pkt);

#endif
