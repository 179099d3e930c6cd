/* SPDX-License-Identifier: GPL-2.0 */
/* Schedules the first packet of a connection.  All functions are [packet]. */
#ifndef LVS_PACKET_NEW_CONN_H
#define LVS_PACKET_NEW_CONN_H

#include "conn/conn_table.h"
#include "conn/context.h"
#include "table/objects.h"

/* Returns the new connection.  NULL: there is none, and *@verdict is the packet's verdict. */
struct lvs_conn *lvs_schedule(struct lvs_ctx *x, unsigned int *verdict);
/* The IP_VS_CONN_F_* and LVS_CONN_* flags of a new connection to @dest. */
u32 lvs_conn_flags(const struct lvs_service *svc, const struct lvs_dest *dest, u8 proto);
/* Applies the persistence netmask of a service to a client address. */
void lvs_apply_netmask(union nf_inet_addr *to, const union nf_inet_addr *from, u16 af, u32 netmask);

#endif
