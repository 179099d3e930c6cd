/* SPDX-License-Identifier: GPL-2.0 */
/* Schedules the first packet of a connection.  All functions are [packet]. */
#ifndef LVS_PACKET_NEW_CONN_H
#define LVS_PACKET_NEW_CONN_H

#include "conn/conn_table.h"
#include "conn/context.h"
#include "table/objects.h"

/* The two halves of lvs_schedule().  The first changes nothing, but drops a truncated packet. */
struct lvs_service *lvs_service_to_begin(const struct lvs_ctx *x, unsigned int *verdict);
struct lvs_conn *lvs_schedule_in(struct lvs_ctx *x, struct lvs_service *svc, unsigned int *verdict);

/* Returns the new connection.  NULL: there is none, and *@verdict is the packet's verdict. */
static inline struct lvs_conn *lvs_schedule(struct lvs_ctx *x, unsigned int *verdict)
{
	struct lvs_service *svc = lvs_service_to_begin(x, verdict);

	return svc ? lvs_schedule_in(x, svc, verdict) : NULL;
}

/* The IP_VS_CONN_F_* and LVS_CONN_* flags of a new connection to @dest. */
u32 lvs_conn_flags(const struct lvs_service *svc, const struct lvs_dest *dest, u8 proto);
/* Applies the persistence netmask of a service to a client address. */
void lvs_apply_netmask(union nf_inet_addr *to, const union nf_inet_addr *from, u16 af, u32 netmask);
/* [packet] Sends the new connection @cp to the other directors at once, if it is a UDP flow and @svc asks for that. */
void lvs_sync_new_flow(const struct lvs_service *svc, struct lvs_conn *cp);
/*
 * [packet] Adds a connection that already has its server to the template of its client.  A missing template is created with
 * @flags.  The caller must make it the connection's control, or call lvs_control_put().  NULL: the client has another server
 * than @dest, or there is no room.
 */
struct lvs_conn *lvs_session_join(const struct lvs_pkt *request, struct lvs_dest *dest, u32 flags);

#endif
