/* SPDX-License-Identifier: GPL-2.0 */
/* Keeps the port forwards of this host away from the replies of full NAT. */
#ifndef LVS_PACKET_CLAIM_H
#define LVS_PACKET_CLAIM_H

#include "table/netns_ipvs.h"

/* Fills ns->claim.  table/family.c registers these hooks. */
void lvs_claim_init(struct lvs_netns *ns);

#endif
