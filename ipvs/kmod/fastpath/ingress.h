/* SPDX-License-Identifier: GPL-2.0 */
/* The hook of the fast path on a network device. */
#ifndef LVS_FASTPATH_INGRESS_H
#define LVS_FASTPATH_INGRESS_H

#include "lib/kernel.h"

/* @priv is a struct lvs_fast_device. */
unsigned int lvs_fast_hook(void *priv, struct sk_buff *skb, const struct nf_hook_state *state);

#endif
