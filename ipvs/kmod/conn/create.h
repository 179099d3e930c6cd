/* SPDX-License-Identifier: GPL-2.0 */
/* Creates a connection.  lvs_conn_publish() then puts it into the table. */
#ifndef LVS_CONN_CREATE_H
#define LVS_CONN_CREATE_H

#include "conn/conn_table.h"
#include "table/netns_ipvs.h"

/* [packet] Allocates a connection that is not in the table yet.  NULL: conn_max is reached, or there is no memory. */
struct lvs_conn *lvs_conn_new(struct lvs_netns *ns, const struct lvs_conn_spec *s);

/*
 * [packet] Gives a new connection with LVS_CONN_FULLNAT the @port that the caller has taken from @pool, and its entry for
 * answers.  False: the port is released, because a connection of another pool has it.
 */
bool lvs_conn_set_source(struct lvs_conn *cp, struct lvs_port_pool *pool, u16 port);

#endif
