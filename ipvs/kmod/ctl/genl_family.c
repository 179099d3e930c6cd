// SPDX-License-Identifier: GPL-2.0
/*
 * The two generic netlink families, which every reply names.  genl.c and ext.c add the commands and
 * the policy, and register the families.
 */
#include <linux/ip_vs.h>
#include <linux/module.h>

#include "ctl/genl_family.h"
#include "uapi/lvsd_ipvs.h"

struct genl_family lvs_genl_family __ro_after_init = {
	.name = IPVS_GENL_NAME,
	.version = IPVS_GENL_VERSION,
	.maxattr = IPVS_CMD_ATTR_MAX,
	.netnsok = true,
	/* The namespace's mutex is all that a request waits for. */
	.parallel_ops = true,
	.module = THIS_MODULE,
	.resv_start_op = IPVS_CMD_FLUSH + 1,
};

#ifdef GENL_MCAST_CAP_NET_ADMIN
#define LVS_GROUP_FLAGS .flags = GENL_MCAST_CAP_NET_ADMIN
#else
#define LVS_GROUP_FLAGS
#endif

static const struct genl_multicast_group lvs_ext_groups[] = {
	[LVS_GROUP_EVENTS] = { .name = LVSD_IPVS_GROUP_EVENTS, LVS_GROUP_FLAGS },
	[LVS_GROUP_HEALTH] = { .name = LVSD_IPVS_GROUP_HEALTH, LVS_GROUP_FLAGS },
};

struct genl_family lvs_ext_family __ro_after_init = {
	.name = LVSD_IPVS_GENL_NAME,
	.version = LVSD_IPVS_GENL_VERSION,
	.maxattr = LVSD_IPVS_ATTR_END - 1,
	.netnsok = true,
	.parallel_ops = true,
	.module = THIS_MODULE,
	.resv_start_op = LVSD_IPVS_CMD_END,
	.mcgrps = lvs_ext_groups,
	.n_mcgrps = ARRAY_SIZE(lvs_ext_groups),
};
