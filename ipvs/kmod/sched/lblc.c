// SPDX-License-Identifier: GPL-2.0
/*
 * Locality: a destination address stays with its server.  It gets another one,
 * chosen as by wlc, if its server is gone, has weight 0, is at its upper threshold,
 * or has more active connections than its weight while another server has room.
 */
#include "sched/cache.h"

static int lblc_start(struct lvs_sched_inst *inst)
{
	return lvs_locality_start(inst, 1);
}

static struct lvs_server *lblc_known(struct lvs_sched_inst *inst, const struct lvs_pick *p)
{
	struct lvs_locality *l = lvs_sched_priv(inst);
	const struct lvs_entry *e;
	struct lvs_server *s;

	e = lvs_cache_find(&l->cache, p, READ_ONCE(inst->pool->env->lblc_expiration));
	s = e ? lvs_locality_server(inst, READ_ONCE(e->id[0])) : NULL;
	return s && lvs_server_eligible(s) && !lvs_locality_overloaded(inst, s) ? s : NULL;
}

static struct lvs_server *lblc_pick(struct lvs_sched_inst *inst, const struct lvs_pick *p)
{
	struct lvs_locality *l = lvs_sched_priv(inst);
	struct lvs_server *s = lblc_known(inst, p);

	if (s)
		return s;
	s = lvs_tournament_pick(inst, p);
	if (s)
		lvs_cache_set(&l->cache, p, s->id);
	return s;
}

static void lblc_tick(struct lvs_sched_inst *inst, unsigned long now)
{
	struct lvs_locality *l = lvs_sched_priv(inst);

	lvs_cache_expire(&l->cache, now, READ_ONCE(inst->pool->env->lblc_expiration));
}

const struct lvs_sched_ops lvs_sched_lblc = {
	.name = "lblc",
	.inst_size = sizeof(struct lvs_locality),
	.node_size = sizeof(struct lvs_seat),
	.wants_active = true,
	.wants_total = true,
	.start = lblc_start,
	.stop = lvs_locality_stop,
	.server_added = lvs_tournament_added,
	.server_removed = lvs_tournament_removed,
	.server_edited = lvs_tournament_edited,
	.counts_changed = lvs_tournament_counts,
	.pick = lblc_pick,
	.tick = lblc_tick,
};
