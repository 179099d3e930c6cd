// SPDX-License-Identifier: GPL-2.0
/* ip_vs_pe_sip.ko: all packets of a call go to one server. */
#include <linux/module.h>

#include "helper/sip.h"
#include "lib/version.h"
#include "table/pe.h"

static const struct lvs_pe lvs_sip = {
	.name = "sip",
	.owner = THIS_MODULE,
	.find = lvs_sip_call_id,
};

static int __init lvs_sip_init(void)
{
	return lvs_pe_register(&lvs_sip);
}

static void __exit lvs_sip_exit(void)
{
	lvs_pe_unregister(&lvs_sip);
}

module_init(lvs_sip_init);
module_exit(lvs_sip_exit);
MODULE_LICENSE("GPL");
MODULE_VERSION(LVS_VERSION);
MODULE_DESCRIPTION("Persistence engine of IPVS for SIP");
