/* SPDX-License-Identifier: GPL-2.0 */
/* Creates a connection.  lvs_conn_publish() then puts it into the table. */
#ifndef LVS_CONN_CREATE_H
#define LVS_CONN_CREATE_H

#include "conn/conn_table.h"
#include "table/netns_ipvs.h"

/* [packet] Allocates a connection that is not in the table yet.  NULL: conn_max is reached, or there is
 * no memory. */
struct lvs_conn *lvs_conn_new(struct lvs_netns *ns, const struct lvs_conn_spec *s);

#endif
