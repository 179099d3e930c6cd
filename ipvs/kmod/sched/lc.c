// SPDX-License-Identifier: GPL-2.0
/* Least connections.  An active connection counts as 256 inactive ones.  All weights above 0 are equal. */
#include "sched/tournament.h"

static struct lvs_load lc_load(const struct lvs_server *s)
{
	struct lvs_load l = lvs_load_wlc(s);

	l.weight = min(l.weight, 1U);
	return l;
}

static int lc_start(struct lvs_sched_inst *inst)
{
	return lvs_tournament_start(inst, lc_load);
}

LVS_SCHED_TOURNAMENT(lc, lc_start, true, true);
