// SPDX-License-Identifier: GPL-2.0
/* The list of all schedulers. */
#include "sched/registry.h"

static const struct lvs_sched_ops *const lvs_schedulers[] = {
	&lvs_sched_rr, &lvs_sched_wrr, &lvs_sched_lc, &lvs_sched_wlc, &lvs_sched_lblc,
	&lvs_sched_lblcr, &lvs_sched_dh, &lvs_sched_sh, &lvs_sched_sed, &lvs_sched_nq,
	&lvs_sched_fo, &lvs_sched_ovf, &lvs_sched_mh, &lvs_sched_twos,
};

const struct lvs_sched_ops *lvs_sched_find(const char *name)
{
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(lvs_schedulers); i++)
		if (!strcmp(lvs_schedulers[i]->name, name))
			return lvs_schedulers[i];
	return NULL;
}
