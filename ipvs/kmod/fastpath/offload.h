/* SPDX-License-Identifier: GPL-2.0 */
/* Admits flows to the fast path.  hooks.h has the functions that the packet path calls. */
#ifndef LVS_FASTPATH_OFFLOAD_H
#define LVS_FASTPATH_OFFLOAD_H

#include "lib/kernel.h"

/* The last hook of POST_ROUTING.  Behind foreign hooks, it offloads the flow if the packet is unchanged. */
unsigned int lvs_fast_post(void *priv, struct sk_buff *skb, const struct nf_hook_state *state);

#endif
