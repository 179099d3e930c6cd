/* SPDX-License-Identifier: GPL-2.0 */
/* Learns ways from the slow path.  hooks.h has the functions that the packet path calls. */
#ifndef LVS_FASTPATH_LEARN_H
#define LVS_FASTPATH_LEARN_H

#include "lib/kernel.h"

/* The last hook of POST_ROUTING.  Behind foreign hooks, a packet shows its way if it gets here unchanged. */
unsigned int lvs_fast_post(void *priv, struct sk_buff *skb, const struct nf_hook_state *state);

#endif
