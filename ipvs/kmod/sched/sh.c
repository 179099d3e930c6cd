// SPDX-License-Identifier: GPL-2.0
/*
 * Source hashing.  In list order, every server gets as many slots in a row as its
 * weight.  If the slots run out, the last servers get none.  Two flags of the
 * service change this: with SCHED1, sh tries other slots if the server in the first
 * one takes no new connections.  With SCHED2, the key includes the client's port.
 */
#include "sched/slots.h"

static int sh_start(struct lvs_sched_inst *inst)
{
	lvs_slots_fill(inst, true);
	return 0;
}

static int sh_added(struct lvs_sched_inst *inst, struct lvs_server *s)
{
	lvs_slots_fill(inst, true);
	return 0;
}

static void sh_changed(struct lvs_sched_inst *inst, struct lvs_server *s)
{
	lvs_slots_fill(inst, true);
}

static u32 sh_hash(const struct lvs_pick *p, u32 svc_flags)
{
	u32 key = lvs_slot_key(p->af, &p->saddr);

	if (svc_flags & IP_VS_SVC_F_SCHED2)
		key += ntohs(p->sport);
	return lvs_slot_hash(key);
}

static struct lvs_server *sh_pick(struct lvs_sched_inst *inst, const struct lvs_pick *p)
{
	u32 flags = READ_ONCE(inst->pool->flags), hash = sh_hash(p, flags), i;
	struct lvs_slots *slots = lvs_sched_priv(inst);
	struct lvs_server *s;

	s = READ_ONCE(slots->at[hash]);
	if (s && lvs_server_eligible(s))
		return s;
	if (!s || !(flags & IP_VS_SVC_F_SCHED1))
		return NULL;
	/* Start at twice the hash: the kernel's own sh does the same. */
	for (i = 0; i < LVS_SLOTS; i++) {
		LVS_STEP();
		s = READ_ONCE(slots->at[(2 * hash + i) % LVS_SLOTS]);
		if (s && lvs_server_eligible(s))
			return s;
	}
	return NULL;
}

const struct lvs_sched_ops lvs_sched_sh = {
	.name = "sh",
	.inst_size = sizeof(struct lvs_slots),
	.start = sh_start,
	.server_added = sh_added,
	.server_removed = sh_changed,
	.server_edited = sh_changed,
	.pick = sh_pick,
};
