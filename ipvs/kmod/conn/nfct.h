/* SPDX-License-Identifier: GPL-2.0 */
/* IPVS and the kernel's connection tracking.  All functions are [packet]. */
#ifndef LVS_CONN_NFCT_H
#define LVS_CONN_NFCT_H

#include "conn/conn_table.h"
#include "lib/parse.h"
#include "table/netns_ipvs.h"

u32 lvs_nfct_wanted(const struct lvs_netns *ns);	/* IP_VS_CONN_F_NFCT or 0 */
/* Does @skb belong to a confirmed conntrack entry that @cp relies on? */
bool lvs_nfct_is_old(const struct sk_buff *skb, const struct lvs_conn *cp);
void lvs_nfct_forget(struct lvs_conn *cp);	/* the connection is over */
/* A packet of @cp is about to leave: the reply will come from the server. */
void lvs_nfct_alter(struct sk_buff *skb, const struct lvs_conn *cp);
/* The same for a packet from the server, whose source is the virtual address now. */
void lvs_nfct_alter_reply(struct sk_buff *skb, const struct lvs_conn *cp);
/* Turns off conntrack's TCP window check, because we change the sequence numbers. */
void lvs_nfct_loosen(struct sk_buff *skb);
/* Does conntrack have an entry for the flow of @pkt? */
bool lvs_nfct_has_entry(struct net *net, const struct lvs_pkt *pkt);

#endif
