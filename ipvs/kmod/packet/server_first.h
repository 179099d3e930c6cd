/* SPDX-License-Identifier: GPL-2.0 */
/* Flows that a server behind NAT begins, such as early media.  See LVSD_IPVS_SVC_F_SERVER_FIRST. */
#ifndef LVS_PACKET_SERVER_FIRST_H
#define LVS_PACKET_SERVER_FIRST_H

#include "conn/context.h"

/*
 * [packet] Takes a forwarded packet that has no connection.  True: a server has sent it from a port of its service, it now has
 * the virtual address as its source, and *@verdict is set.  False: the packet is none of ours, or there is no room.
 */
bool lvs_server_first(struct lvs_ctx *x, unsigned int *verdict);

#endif
