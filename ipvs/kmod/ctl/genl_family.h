/* SPDX-License-Identifier: GPL-2.0 */
/* The generic netlink families: IPVS, as in the kernel's own module, and our extension LVSD_IPVS. */
#ifndef LVS_CTL_GENL_FAMILY_H
#define LVS_CTL_GENL_FAMILY_H

#include <linux/skbuff.h>
#include <net/genetlink.h>

extern struct genl_family lvs_genl_family;
extern struct genl_family lvs_ext_family;
enum { LVS_GROUP_EVENTS, LVS_GROUP_HEALTH };

#endif
