/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Decides when the port of a UDP flow with full NAT may go to another client.  Pure: also built in user space.
 *
 * UDP has no handshake, so only time keeps a late answer from the next client.  A flow is a query while it has
 * at most two requests, close together, as for A and AAAA, and no more answers than requests.
 *
 *   the flow                          if no port is free, it gives way
 *   an answered query to DNS or NTP   LVS_UDP_REST after its last datagram
 *   another query                     LVS_UDP_PATIENCE later than that
 *   any other                         never
 *
 * If a flow ends for another reason, its port rests.  All functions are [packet], and all times are jiffies.
 */
#ifndef LVS_CONN_UDP_PORTS_H
#define LVS_CONN_UDP_PORTS_H

#include "conn/conn_table.h"

enum {
	LVS_UDP_REST = 3 * HZ,
	LVS_UDP_PATIENCE = 30 * HZ,	/* or the timeout of the flow, if that is shorter */
};

/* Counts a datagram of a flow with LVS_CONN_QUERY.  Must be called with cp->lock held. */
void lvs_udp_count(struct lvs_conn *cp, enum lvs_dir dir, u32 now);
/* Is @cp a query that no other director knows? */
bool lvs_udp_is_query(const struct lvs_conn *cp);
/* How long @cp still awaits an answer; 0: it does not. */
u32 lvs_udp_patience(const struct lvs_conn *cp, u32 now);
/* How long the port must rest if @cp ends @now; 0: it has rested already. */
u32 lvs_udp_rest(const struct lvs_conn *cp, u32 now);
/* The client of @cp, for the quota: a hash of its IPv4 address, or of its IPv6 prefix of 64 bits. */
u32 lvs_udp_client(const struct lvs_conn_table *t, const struct lvs_conn *cp);
/* A random flow of @pool that may give way to a flow of @client.  NULL: none was found. */
struct lvs_conn *lvs_udp_find_spare(const struct lvs_conn_table *t, const struct lvs_port_pool *pool, u32 client, u32 now);

#endif
