/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Full NAT on directors that are all active: decides which packets another director must get.  sync/peer_relay.c carries
 * them, and ACTIVE.md has the whole picture.  All functions are [packet].  A peer gets a copy, so the caller drops the packet.
 */
#ifndef LVS_PACKET_RELAY_H
#define LVS_PACKET_RELAY_H

#include "conn/conn_table.h"
#include "conn/context.h"
#include "conn/udp_ports.h"
#include "table/objects.h"

enum lvs_relay_kind { LVS_RELAY_NONE, LVS_RELAY_REQUEST, LVS_RELAY_REPLY };
/* Could a peer have the connection of this packet? */
enum lvs_relay_kind lvs_relay_kind_of(const struct lvs_ctx *x);
/* A packet without a connection.  True: it was relayed, or refused because no director has its connection. */
bool lvs_relay_unknown(struct lvs_ctx *x);
/* Is @cp from a record, or has its port gone to the share of another director? */
bool lvs_relay_is_copy(const struct lvs_conn *cp);
/* A reply of @cp, for which lvs_dest_is_all_active().  True: it was relayed to the owner of its port. */
bool lvs_relay_reply(struct lvs_ctx *x, struct lvs_conn *cp);
/* The gate of such a connection has not let the reply pass.  That of a peer may know more. */
void lvs_relay_gated(struct lvs_ctx *x, const struct lvs_conn *cp);

/*
 * UDP: may the owner have given the port of @cp to another client?  It may have evicted an idle flow.  And if the shares
 * have shifted, it does not know a flow without a record.  @flags are those of @cp.
 */
static __always_inline bool lvs_relay_is_doubtful(const struct lvs_conn *cp, u32 flags)
{
	if (!(flags & LVS_CONN_FULLNAT) || !lvs_dest_is_all_active(cp->dest))
		return false;
	if (!(flags & IP_VS_CONN_F_SYNC) && !READ_ONCE(cp->synced_at))
		return true;
	return (s32)((u32)jiffies - READ_ONCE(cp->lastuse)) >= LVS_UDP_PATIENCE;
}

#endif
