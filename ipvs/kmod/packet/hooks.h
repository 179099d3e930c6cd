/* SPDX-License-Identifier: GPL-2.0 */
/* The functions of the packet path that lower folders call. */
#ifndef LVS_PACKET_HOOKS_H
#define LVS_PACKET_HOOKS_H

#include "lib/kernel.h"

struct lvs_syn_store;

/* NULL without memory; kvfree() frees it. */
struct lvs_syn_store *lvs_syn_store_alloc(u32 n_sets);

#endif
