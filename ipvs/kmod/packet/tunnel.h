/* SPDX-License-Identifier: GPL-2.0 */
/* Forwards requests through a tunnel.  All functions are [packet]. */
#ifndef LVS_PACKET_TUNNEL_H
#define LVS_PACKET_TUNNEL_H

#include "conn/conn_table.h"
#include "conn/context.h"
#include "table/objects.h"

/* Returns a verdict. */
unsigned int lvs_xmit_tunnel(struct lvs_ctx *x, struct lvs_conn *cp);
/* The size of the largest packet that fits into a tunnel to @dest, or 0. */
u32 lvs_tunnel_mtu(const struct lvs_dest *dest, u32 path_mtu);

#endif
