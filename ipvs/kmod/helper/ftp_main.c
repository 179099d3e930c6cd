// SPDX-License-Identifier: GPL-2.0
/* ip_vs_ftp.ko: FTP through services with NAT. */
#include <linux/module.h>

#include "helper/app.h"
#include "helper/ftp.h"
#include "lib/version.h"

static unsigned short ports[LVS_HELPER_PORTS] = { 21 };
static unsigned int n_ports = 1;
module_param_array(ports, ushort, &n_ports, 0444);
MODULE_PARM_DESC(ports, "Ports of FTP's control connections (default 21)");

static struct lvs_helper lvs_ftp = {
	.name = "ftp",
	.reply = lvs_ftp_reply,
	.command = lvs_ftp_command,
	.replace = lvs_ftp_replace,
};

static int __init lvs_ftp_init(void)
{
	unsigned int i;

	for (i = 0; i < n_ports; i++) {
		if (!ports[i]) {
			pr_err("IPVS: ip_vs_ftp: ports=: 0 is no port\n");
			return -EINVAL;
		}
		lvs_ftp.ports[i] = ports[i];
	}
	lvs_ftp.n_ports = n_ports;
	return lvs_helper_register(&lvs_ftp);
}

static void __exit lvs_ftp_exit(void)
{
	lvs_helper_unregister(&lvs_ftp);
}

module_init(lvs_ftp_init);
module_exit(lvs_ftp_exit);
MODULE_LICENSE("GPL");
MODULE_VERSION(LVS_VERSION);
MODULE_DESCRIPTION("FTP helper of IPVS");
