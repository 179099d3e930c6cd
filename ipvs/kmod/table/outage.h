/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Decides when a server is silent or dead, and when its failures are reported.  health.c and probe.c act.
 * Pure: also built in user space.
 */
#ifndef LVS_TABLE_OUTAGE_H
#define LVS_TABLE_OUTAGE_H

#include "lib/kernel.h"

enum {
	/* A server that owes an answer for this long is a suspect. */
	LVS_ANSWER_TIMEOUT = HZ / 4,
	/*
	 * A device sends at most one probe in this time, and the answer must come within it.  Switches with
	 * ARP inspection commonly allow a port 15 packets a second, and the kernel and lvsd need some, too.
	 */
	LVS_PROBE_INTERVAL = HZ / 5,
	/* A suspect gets no more probes when no client has needed it for this long. */
	LVS_SUSPECT_UNUSED = 10 * HZ,
	/* The probes of a proof: five pairs for the suspect, and four pairs of control probes between them. */
	LVS_PROOF_STEPS = 18,
};

/*
 * The evidence against a suspect.  After one missed probe it is silent.  But a switch may have dropped that
 * probe, or the director's own link may be down.  So the proof of its death needs control probes, which go to
 * another server on the same device: the witness.  In turn, the suspect must miss two probes and the witness
 * must answer two.  They come in pairs because a rate limit may well drop every second packet.  If a
 * control probe is lost, the proof begins again.
 */
struct lvs_outage {
	u32 missed;		/* probes that the suspect has not answered */
	u32 step;		/* probes that count for the proof: 0 to LVS_PROOF_STEPS */
};

void lvs_outage_record_miss(struct lvs_outage *o);
void lvs_outage_record_control(struct lvs_outage *o, bool is_answered);
/* Should the next probe go to the witness? */
bool lvs_outage_needs_control(const struct lvs_outage *o);
static inline bool lvs_outage_is_proved(const struct lvs_outage *o)
{
	return READ_ONCE(o->step) == LVS_PROOF_STEPS;
}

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
