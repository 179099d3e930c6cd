/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The functions of synchronisation that lower folders call, while lvs_sync_is_master() is true.
 * All functions are [packet].
 */
#ifndef LVS_SYNC_HOOKS_H
#define LVS_SYNC_HOOKS_H

#include "conn/conn_table.h"
#include "table/netns_ipvs.h"

/* The state of @cp has changed. */
void lvs_sync_changed(struct lvs_conn *cp, u8 old, u8 state);
/* @cp is in use.  Called at most a few times a second. */
void lvs_sync_used(struct lvs_conn *cp);
/* @tmpl is in use.  Sends its record if the last one is old enough. */
void lvs_sync_template_used(struct lvs_conn *tmpl);
/* A helper has changed the length of a reply, which has not left yet. */
void lvs_sync_seqadj_changed(struct lvs_conn *cp);
/* The gate of full NAT has another number. */
void lvs_sync_gate_moved(struct lvs_conn *cp);
static __always_inline bool lvs_sync_is_master(const struct lvs_netns *ns)
{
	return unlikely(rcu_access_pointer(ns->sync[LVS_SYNC_MASTER]));
}

#endif
