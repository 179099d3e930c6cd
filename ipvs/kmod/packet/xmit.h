/* SPDX-License-Identifier: GPL-2.0 */
/* Forwards requests, and translates replies.  All functions are [packet]. */
#ifndef LVS_PACKET_XMIT_H
#define LVS_PACKET_XMIT_H

#include "conn/conn_table.h"
#include "conn/context.h"

/* Sends a request to the server of @cp by its forwarding method.  Returns a verdict. */
unsigned int lvs_xmit(struct lvs_ctx *x, struct lvs_conn *cp);
/* Rewrites a reply of a NAT'ed connection in place.  Returns a verdict. */
unsigned int lvs_reply(struct lvs_ctx *x, struct lvs_conn *cp);
/* Another route for a packet whose source is the virtual address now. */
bool lvs_reroute(struct lvs_ctx *x);

#endif
