/* SPDX-License-Identifier: GPL-2.0 */
/* Registers the netlink family LVSD_IPVS.  A failed init undoes its own work. */
#ifndef LVS_CTL_EXT_H
#define LVS_CTL_EXT_H

int lvs_ext_init(void);
void lvs_ext_exit(void);

#endif
