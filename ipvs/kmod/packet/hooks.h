/* SPDX-License-Identifier: GPL-2.0 */
/* The functions of the packet path that lower folders call. */
#ifndef LVS_PACKET_HOOKS_H
#define LVS_PACKET_HOOKS_H

#include "lib/parse.h"
#include "lib/tcp_segment.h"

struct lvs_syn_store;

/* NULL without memory; kvfree() frees it. */
struct lvs_syn_store *lvs_syn_store_alloc(u32 n_sets);

/*
 * [packet] Sends @s, which has no data, between the addresses and ports of @ends.  @is_tracked: connection tracking
 * sees it.  A failure is like packet loss.
 */
void lvs_segment_output(struct net *net, const struct lvs_pkt *ends, const struct lvs_segment *s, bool is_tracked);

#endif
