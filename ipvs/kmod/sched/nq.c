// SPDX-License-Identifier: GPL-2.0
/* Never queue: the newest idle server whatever its weight, else as sed. */
#include "sched/tournament.h"

static struct lvs_load nq_load(const struct lvs_server *s)
{
	struct lvs_load l = LVS_LOAD_NONE;

	if (!lvs_server_eligible(s))
		return l;
	l.load = lvs_server_active_load(s);
	/* An idle server beats every busy one, and draws with other idle ones. */
	l.weight = l.load ? (u32)READ_ONCE(s->weight) : 1;
	l.load += l.load != 0;
	return l;
}

static int nq_start(struct lvs_sched_inst *inst)
{
	return lvs_tournament_start(inst, nq_load);
}

LVS_SCHED_TOURNAMENT(nq, nq_start, true, false);
