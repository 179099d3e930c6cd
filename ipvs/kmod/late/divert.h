/* SPDX-License-Identifier: GPL-2.0 */
/* Transparent sockets of lvsd-proxy.  hooks.h has the functions that the packet path calls. */
#ifndef LVS_LATE_DIVERT_H
#define LVS_LATE_DIVERT_H

#include "table/netns_ipvs.h"

/*
 * [packet] Would a connection or a transparent socket get the segments from @server to @client?
 * Removes a closed connection.
 */
bool lvs_divert_collides(struct lvs_netns *ns, u8 af, const __be32 *server, __be16 sport, const __be32 *client,
			 __be16 cport);

#endif
