// SPDX-License-Identifier: GPL-2.0
/* Overflow: the server with the highest weight that has no more active connections than its weight. */
#include "sched/tournament.h"

static struct lvs_load ovf_load(const struct lvs_server *s)
{
	struct lvs_load l = LVS_LOAD_NONE;
	int weight = READ_ONCE(s->weight);

	if (lvs_server_eligible(s) && atomic_read(&s->active) - atomic_read(&s->active_unconfirmed) <= weight)
		l.weight = (u32)weight;
	return l;
}

static int ovf_start(struct lvs_sched_inst *inst)
{
	return lvs_tournament_start(inst, ovf_load);
}

LVS_SCHED_TOURNAMENT(ovf, ovf_start, true, false);
