/* SPDX-License-Identifier: GPL-2.0 */
/* Gives a connection with full NAT its source address and port.  All functions are [packet]. */
#ifndef LVS_PACKET_SOURCE_H
#define LVS_PACKET_SOURCE_H

#include "conn/conn_table.h"
#include "conn/context.h"
#include "table/objects.h"

/*
 * Like lvs_conn_new(), with one of the @n addresses at @sources and a port.  @hash selects the address to try first.
 * The connection has its entry for answers already.  An error has dropped the reference to s->control:
 *   -EADDRNOTAVAIL  this host has none of the addresses
 *   -EADDRINUSE     no port is left; the server's counter has grown
 *   -ENOMEM
 */
struct lvs_conn *lvs_source_conn_new(struct lvs_netns *ns, const struct lvs_conn_spec *s, const __be32 *sources, u32 n, u32 hash);
/* The pool in which @cp, which is not published yet, gets a port of @source.  NULL: there is no memory. */
struct lvs_port_pool *lvs_source_pool(const struct lvs_conn *cp, const __be32 *source, bool is_low);
/* Would a socket or a virtual service of this host get the answers to @cp, if it had this @port of @pool? */
bool lvs_source_is_in_use(const struct lvs_conn *cp, const struct lvs_port_pool *pool, u16 port);
/*
 * A socket of this host has sent the packet of @x, which has no connection.  If the socket has chosen the source of a
 * connection, it needs another port, too.  Returns its new connection, NULL if it needs none, or an error.
 */
struct lvs_conn *lvs_source_clash(struct lvs_ctx *x);

#endif
