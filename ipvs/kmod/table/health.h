/* SPDX-License-Identifier: GPL-2.0 */
/* Does a server answer?  All functions are [packet]. */
#ifndef LVS_TABLE_HEALTH_H
#define LVS_TABLE_HEALTH_H

#include "table/dest.h"

/* Counts a failed connection, and reports it to listeners. */
void lvs_dest_failed(struct lvs_dest *dest, enum lvs_failure why);
/* @dest has answered a client. */
static inline void lvs_dest_mark_alive(struct lvs_dest *dest)
{
	WRITE_ONCE(dest->health.answered, (u32)jiffies);
	if (unlikely(atomic_read(&dest->health.streak)))
		atomic_set(&dest->health.streak, 0);
	if (unlikely(READ_ONCE(dest->server.flags) & LVS_SERVER_SILENT))
		lvs_server_flag(&dest->server, LVS_SERVER_SILENT, false);
}

/* Checks whether ARP or neighbour discovery fails for @dest or its gateway.  If @dest has not answered
 * a client for a while, this probes the neighbour: twice a second, and more often while it is silent.
 * Without retries no server is probed or silent. */
void lvs_dest_probe_neigh(struct lvs_dest *dest);
static __always_inline bool lvs_dest_is_silent(struct lvs_dest *dest)
{
	if (unlikely((u32)jiffies - READ_ONCE(dest->health.answered) >= LVS_PROBE_IDLE))
		lvs_dest_probe_neigh(dest);
	return READ_ONCE(dest->server.flags) & LVS_SERVER_SILENT;
}

/* Has @dest been silent for so long that flows in use must leave it?  Only calls of this function gather the proof. */
bool lvs_dest_is_dead(struct lvs_dest *dest);

#endif
