/* SPDX-License-Identifier: GPL-2.0 */
/* Forwards the packets of connections with LVS_CONN_FULLNAT.  All functions are [packet]. */
#ifndef LVS_PACKET_FULLNAT_H
#define LVS_PACKET_FULLNAT_H

#include "conn/conn_table.h"
#include "conn/context.h"

/*
 * Does this host have the source address of @cp?  A backup has the connection, too.  But if it is the client or the
 * server, its packets must go through the master.
 */
bool lvs_fullnat_is_here(const struct lvs_conn *cp);

/* These return a verdict.  The first three also update the state of @cp. */
unsigned int lvs_fullnat_request(struct lvs_ctx *x, struct lvs_conn *cp);
unsigned int lvs_fullnat_reply(struct lvs_ctx *x, struct lvs_conn *cp);
/* For a published connection whose source address is here.  @dst leads to the client. */
unsigned int lvs_fullnat_reply_by(struct lvs_ctx *x, struct lvs_conn *cp, struct dst_entry *dst);
/* Sends an ICMP error that is translated already. */
unsigned int lvs_fullnat_error(struct lvs_ctx *x, struct lvs_conn *cp);

#endif
