/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Control connections, for synchronisation and listings.  hooks.h has the functions that the packet
 * path calls, and app.h the interface to a helper module.
 */
#ifndef LVS_HELPER_HELPER_H
#define LVS_HELPER_HELPER_H

#include "conn/conn_table.h"
#include "helper/seqadj.h"
#include "table/netns_ipvs.h"

/* lvs_control_stream_restore() for a connection with a helper. */
void lvs_helper_restore(struct lvs_conn *cp, const struct lvs_seq *sum);

/* For listings, [rcu]: the helper's @n-th port and its connection count.  False: no such port. */
struct lvs_helper_row {
	const char *name;
	u16 port;
	int used;		/* connections */
};
bool lvs_helper_row(struct lvs_netns *ns, u32 n, struct lvs_helper_row *row);

#endif
