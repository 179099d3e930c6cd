/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Decides when a server is silent or dead, and when its failures are reported.  health.c acts.
 * Pure: also built in user space.
 */
#ifndef LVS_TABLE_OUTAGE_H
#define LVS_TABLE_OUTAGE_H

#include "lib/kernel.h"

enum {
	/* A server that has not answered for this long is probed with ARP or ND... */
	LVS_PROBE_IDLE = HZ / 4,
	/* ...and is silent unless it replies in this time. */
	LVS_PROBE_TIMEOUT = HZ / 10,
	/* The probe of a silent server is repeated at this interval, and this often. */
	LVS_REPROBE_INTERVAL = HZ / 5,
	LVS_REPROBES = 15,
	/* A server that is silent for this long is dead.  The kernel gives a neighbour up as fast. */
	LVS_OUTAGE_PROOF = 3 * HZ,
	/* Observations that are further apart do not belong to one outage. */
	LVS_OUTAGE_GAP = 10 * HZ,
};

enum lvs_link { LVS_LINK_FINE, LVS_LINK_ASKED, LVS_LINK_FAILED };
/* @asked: jiffies since the ARP or ND probe; @was: the previous result. */
bool lvs_link_silent(enum lvs_link link, u32 asked, bool was);

/*
 * The proof that a silent server is dead.  First another server must answer, as a witness that the
 * director's own link works.  Then the server must stay silent for LVS_OUTAGE_PROOF.  Times are jiffies.
 */
struct lvs_outage {
	u32 since, seen;	/* the first and the last observation */
	u32 witnessed;		/* with has_witness */
	bool has_witness;
	bool proved;
};
/* The server is silent at @now.  @quiet: jiffies since its last answer; @others: since that of another server. */
void lvs_outage_observe(struct lvs_outage *o, u32 now, u32 quiet, u32 others);

/* -------- health messages */

struct lvs_health_limits {
	u32 burst;		/* failures in a row */
	u32 pause;		/* jiffies between two messages about one server */
};
static inline bool lvs_health_due(const struct lvs_health_limits *l, u32 streak, bool reported, u32 since)
{
	return streak >= READ_ONCE(l->burst) && (!reported || since >= READ_ONCE(l->pause));
}

#endif
