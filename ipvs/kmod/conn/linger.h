/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The server does not know that an entry of full NAT has ended.  So something remains to be done for its port:
 *
 *   TCP   The server's end is reset, unless both ends have closed.
 *   UDP   The port rests (udp_ports.h).
 *
 * An entry can end under locks that forbid sending.  So both jobs wait in a wheel for the work item of expire.c.
 */
#ifndef LVS_CONN_LINGER_H
#define LVS_CONN_LINGER_H

#include "conn/conn_table.h"
#include "table/netns_ipvs.h"

/* [packet] Releases the port of @cp, which is dead or was never published. */
void lvs_linger_begin(const struct lvs_conn *cp);
/* Does the jobs that are due at the tick @now.  May sleep. */
void lvs_linger_expire(struct lvs_netns *ns, u32 now);
/* Forgets all jobs.  May sleep. */
void lvs_linger_net_exit(struct lvs_netns *ns);

#endif
