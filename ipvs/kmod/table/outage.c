// SPDX-License-Identifier: GPL-2.0
#include "table/outage.h"

bool lvs_link_silent(enum lvs_link link, u32 asked, bool was)
{
	if (link == LVS_LINK_ASKED)
		return was || asked >= LVS_PROBE_TIMEOUT;
	return link == LVS_LINK_FAILED;
}

void lvs_outage_observe(struct lvs_outage *o, u32 now, u32 quiet, u32 others)
{
	if (now - o->seen > LVS_OUTAGE_GAP || quiet <= now - o->since) {
		o->since = now;
		o->has_witness = false;
	}
	if (!o->has_witness && others <= now - o->since) {
		o->has_witness = true;
		o->witnessed = now;
	}
	WRITE_ONCE(o->seen, now);
	WRITE_ONCE(o->proved, o->has_witness && now - o->witnessed >= LVS_OUTAGE_PROOF);
}
