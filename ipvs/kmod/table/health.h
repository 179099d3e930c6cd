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
	WRITE_ONCE(dest->health.answer, LVS_ANSWER_GIVEN);
	if (unlikely(atomic_read(&dest->health.streak)))
		atomic_set(&dest->health.streak, 0);
	if (unlikely(READ_ONCE(dest->server.flags) & LVS_SERVER_SILENT))
		lvs_server_flag(&dest->server, LVS_SERVER_SILENT, false);
}

/* @dest gets a packet that a living server answers. */
static inline void lvs_dest_await_answer(struct lvs_dest *dest)
{
	if (READ_ONCE(dest->health.answer) == LVS_ANSWER_AWAITED)
		return;
	WRITE_ONCE(dest->health.awaited, (u32)jiffies);
	WRITE_ONCE(dest->health.answer, LVS_ANSWER_AWAITED);
}

/*
 * @dest gets a packet of UDP or SCTP.  Some servers never answer, and without NAT no answer passes through
 * here.  So only a server that has answered so far owes an answer.
 */
static inline void lvs_dest_datagram_sent(struct lvs_dest *dest)
{
	if (READ_ONCE(dest->health.answer) == LVS_ANSWER_GIVEN && !(READ_ONCE(dest->conn_flags) & IP_VS_CONN_F_NOOUTPUT))
		lvs_dest_await_answer(dest);
}

/* Call it for each UDP reply of @dest.  It writes only once for each lvs_dest_datagram_sent(). */
static __always_inline void lvs_dest_datagram_received(struct lvs_dest *dest)
{
	if (unlikely(READ_ONCE(dest->health.answer) != LVS_ANSWER_GIVEN))
		lvs_dest_mark_alive(dest);
}

/*
 * The next hop of @dst, the route to @dest, without a reference.  NULL: @dst is NULL, or has no next hop that
 * ARP or neighbour discovery can ask, or its gateway may be one of several.
 */
struct neighbour *lvs_dest_neigh(const struct lvs_dest *dest, struct dst_entry *dst);

/* Searches for a sign of failure: an answer is overdue, or the kernel cannot resolve the next hop. */
void lvs_dest_check_quiet(struct lvs_dest *dest);
/*
 * Has @dest or its gateway missed a probe?  Only calls of this function start the probes and let them go on.
 * Without retries no server is probed or silent.
 */
static __always_inline bool lvs_dest_is_silent(struct lvs_dest *dest)
{
	if (unlikely((u32)jiffies - READ_ONCE(dest->health.answered) >= LVS_ANSWER_TIMEOUT))
		lvs_dest_check_quiet(dest);
	return READ_ONCE(dest->server.flags) & LVS_SERVER_SILENT;
}

/* Must even the flows in use leave @dest?  See struct lvs_outage. */
static inline bool lvs_dest_is_dead(struct lvs_dest *dest)
{
	return lvs_dest_is_silent(dest) && lvs_outage_is_proved(&dest->health.outage);
}

#endif
