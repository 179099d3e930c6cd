/* SPDX-License-Identifier: GPL-2.0 */
/* Registers the netfilter hooks of an address family while it has services. */
#ifndef LVS_TABLE_FAMILY_H
#define LVS_TABLE_FAMILY_H

#include "table/netns_ipvs.h"

/* [config] One more service of @family, or one less. */
int lvs_family_get(struct lvs_netns *ns, enum lvs_family family);
void lvs_family_put(struct lvs_netns *ns, enum lvs_family family);
/* [config] A service of @family has a server with full NAT.  Without memory this does nothing; the next edit tries again. */
void lvs_family_claim(struct lvs_netns *ns, enum lvs_family family);
/* [config] The conntrack sysctl was written. */
void lvs_nfct_update(struct lvs_netns *ns);

#endif
