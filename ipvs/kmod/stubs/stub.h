/* SPDX-License-Identifier: GPL-2.0 */
/*
 * An empty module that depends on ip_vs.  The schedulers are built into ip_vs.ko.
 * If a program asks for the module of a scheduler, it gets this one instead of
 * the kernel's own.
 */
#include <linux/module.h>

extern int lvs_module_present;	/* in ip_vs */

static int __init lvs_stub_init(void)
{
	return lvs_module_present ? 0 : -ENODEV;
}

static void __exit lvs_stub_exit(void)
{
}

module_init(lvs_stub_init);
module_exit(lvs_stub_exit);
MODULE_LICENSE("GPL");
MODULE_VERSION("lvsd-1.0.0-rc2");
MODULE_DESCRIPTION("IPVS scheduler " LVS_STUB " (built into ip_vs)");
