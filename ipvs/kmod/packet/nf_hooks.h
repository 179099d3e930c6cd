/* SPDX-License-Identifier: GPL-2.0 */
/* The netfilter hooks of IPVS. */
#ifndef LVS_PACKET_NF_HOOKS_H
#define LVS_PACKET_NF_HOOKS_H

#include "table/netns_ipvs.h"

/* Fills in ns->hooks, which lvs_family_get() registers. */
void lvs_hooks_init(struct lvs_netns *ns);
/* [packet] A peer has relayed @skb, which has passed the firewall there.  Returns a verdict. */
unsigned int lvs_hook_relayed(struct lvs_netns *ns, struct sk_buff *skb, u8 af, u8 relays);

#endif
