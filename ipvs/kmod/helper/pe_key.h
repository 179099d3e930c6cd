/* SPDX-License-Identifier: GPL-2.0 */
/* The key of a persistence engine.  hooks.h has the function that the packet path calls. */
#ifndef LVS_HELPER_PE_KEY_H
#define LVS_HELPER_PE_KEY_H

#include "table/netns_ipvs.h"

/* The hash of a call's template. */
u32 lvs_pe_key_hash(const struct lvs_netns *ns, const char *text, u32 len);

#endif
