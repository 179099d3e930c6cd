/* SPDX-License-Identifier: GPL-2.0 */
/* UDP flows that a server behind NAT begins, such as early media.  See LVSD_IPVS_SVC_F_SERVER_FIRST. */
#ifndef LVS_PACKET_SERVER_FIRST_H
#define LVS_PACKET_SERVER_FIRST_H

#include "conn/context.h"

/*
 * [packet] Creates the connection of a forwarded packet that has none, and returns it.  The packet is its first reply.  NULL: the
 * packet is none of ours, or there is no room.
 */
struct lvs_conn *lvs_server_first(struct lvs_ctx *x);

#endif
