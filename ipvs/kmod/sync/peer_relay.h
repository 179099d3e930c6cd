/* SPDX-License-Identifier: GPL-2.0 */
/* Carries the packets of packet/relay.h between peers, on the socket of the records.  A lost one is not sent again. */
#ifndef LVS_SYNC_PEER_RELAY_H
#define LVS_SYNC_PEER_RELAY_H

#include "conn/context.h"
#include "sync/sync.h"

enum {
	LVS_RELAY_VERSION = 0x81,	/* the first octet; a datagram of stream.h has its version there */
	LVS_RELAY_LONGEST = 65000,	/* octets of a datagram */
};

/* See struct lvs_sync_ops. */
bool lvs_peers_relay_to(struct lvs_ctx *x, u32 rank);
bool lvs_peers_relay_onward(struct lvs_ctx *x);
/* Must be called with g->busy held.  Checks a datagram of @peer, and forwards its packet. */
enum lvs_stream_got lvs_peers_relay_receive(struct lvs_peers *g, const struct lvs_peer *peer, const u8 *data, u32 len);

#endif
