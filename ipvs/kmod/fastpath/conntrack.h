/* SPDX-License-Identifier: GPL-2.0 */
/* The fast path and the kernel's connection tracking.  All functions are [packet]. */
#ifndef LVS_FASTPATH_CONNTRACK_H
#define LVS_FASTPATH_CONNTRACK_H

#include "conn/conn_table.h"

/* Prepares the conntrack entry of @skb for missing packets.  False: it must see all packets. */
bool lvs_fast_loosen_entry(const struct sk_buff *skb, const struct lvs_conn *cp);

#endif
