/* SPDX-License-Identifier: GPL-2.0 */
/* Gives a connection that its server has failed to another server.  All functions are [packet]. */
#ifndef LVS_PACKET_RETRY_H
#define LVS_PACKET_RETRY_H

#include "conn/conn_table.h"
#include "conn/context.h"
#include "sched/fallback.h"
#include "table/objects.h"

/*
 * @x has the first packet of @cp, which is not in the table yet.  Sets the flags that this packet calls
 * for, and stores a SYN for another server.
 */
void lvs_retry_begin(const struct lvs_ctx *x, struct lvs_conn *cp, const struct lvs_service *svc);
/*
 * @cp stays for @x's packet.  If @cp is closing and the packet is a SYN, the client has used its port again: the new
 * connection may be retried like any other.
 */
void lvs_retry_reopen(const struct lvs_ctx *x, struct lvs_conn *cp);
/* Full NAT: the server of @cp gets the stored SYN again.  False: none is stored. */
bool lvs_retry_repeat_syn(const struct lvs_conn *cp);
/* The client of @cp has sent another packet.  Must the connection go to another server? */
enum lvs_retry {
	LVS_RETRY_NO,
	LVS_RETRY_YES,		/* another server gets it: x->moved */
	LVS_RETRY_LATER,	/* the packet was consumed, and will be received again */
};
enum lvs_retry lvs_retry(struct lvs_ctx *x, struct lvs_conn *cp);
/* Lists the servers that have already failed the connection of @x's packet; usually none. */
void lvs_retry_tried(const struct lvs_ctx *x, struct lvs_tried *tried);
/* Has the received packet of @x come by the route to @server, and not by that to @client?  Its source address does not matter. */
bool lvs_came_from_side_of(const struct lvs_ctx *x, u16 af, const union nf_inet_addr *server, const union nf_inet_addr *client);
/*
 * A packet from the server of @cp, which has not answered before.  True: it is a refusal,
 * and the client must not get it, because another server gets the connection.
 */
bool lvs_retry_reset(struct lvs_ctx *x, struct lvs_conn *cp);
/* The same for an ICMP error "unreachable" about a packet of @cp. */
bool lvs_retry_unreachable(struct lvs_ctx *x, const struct lvs_quote *q, struct lvs_conn *cp);

#endif
