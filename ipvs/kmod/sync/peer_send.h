/* SPDX-License-Identifier: GPL-2.0 */
/* Sends records to the peers. */
#ifndef LVS_SYNC_PEER_SEND_H
#define LVS_SYNC_PEER_SEND_H

#include "sync/sync.h"

/* An empty datagram with room for @len octets, or NULL. */
struct sk_buff *lvs_peers_alloc(u32 len);
/* [packet] Sends it, and takes it over. */
void lvs_peers_output(const struct lvs_peers *g, struct sk_buff *skb, const union nf_inet_addr *to);
/* [packet] @is_new: the peers need this record for the next packet, as after the handshake. */
void lvs_peers_send(struct lvs_peers *g, const struct lvs_conn *cp, bool is_new);
void lvs_peers_send_opening(struct lvs_peers *g, const struct lvs_conn *cp);
/*
 * Sends the batches of all CPUs, in as few datagrams as possible.  That of the CPU @last comes last: its new connection may
 * have the ports of one that another CPU has just ended.  No lock of @g may be held.
 */
void lvs_peers_flush(struct lvs_peers *g, u32 last);
/* Replaces spin_unlock_bh(&g->lock), and also sends the datagrams that are due. */
void lvs_peers_unlock(struct lvs_peers *g) __releases(&g->lock);
void lvs_peers_tick(struct timer_list *timer);
/* Must be called with g->busy held.  One more batch of a sweep; false: none is wanted now. */
bool lvs_peers_bulk_sync(struct lvs_peers *g, struct lvs_peer *peer);

#endif
