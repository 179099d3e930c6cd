/* SPDX-License-Identifier: GPL-2.0 */
/* Finds a scheduler by its name.  Each scheduler is a file of this folder that defines only its ops. */
#ifndef LVS_SCHED_REGISTRY_H
#define LVS_SCHED_REGISTRY_H

#include "sched/sched.h"

extern const struct lvs_sched_ops lvs_sched_rr, lvs_sched_wrr, lvs_sched_lc, lvs_sched_wlc,
	lvs_sched_lblc, lvs_sched_lblcr, lvs_sched_dh, lvs_sched_sh, lvs_sched_sed,
	lvs_sched_nq, lvs_sched_fo, lvs_sched_ovf, lvs_sched_mh, lvs_sched_twos;

/* NULL when there is none of that name. */
const struct lvs_sched_ops *lvs_sched_find(const char *name);

#endif
