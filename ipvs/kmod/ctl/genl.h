/* SPDX-License-Identifier: GPL-2.0 */
/* Registers the netlink family IPVS.  A failed init undoes its own work. */
#ifndef LVS_CTL_GENL_H
#define LVS_CTL_GENL_H

int lvs_genl_init(void);
void lvs_genl_exit(void);

#endif
