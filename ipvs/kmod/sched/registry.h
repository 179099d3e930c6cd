/* SPDX-License-Identifier: GPL-2.0 */
/* Finds a scheduler by its name. */
#ifndef LVS_SCHED_REGISTRY_H
#define LVS_SCHED_REGISTRY_H

#include "sched/sched.h"

/* NULL when there is none of that name. */
const struct lvs_sched_ops *lvs_sched_find(const char *name);

#endif
