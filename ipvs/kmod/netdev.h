/* SPDX-License-Identifier: GPL-2.0 */
/* Registers the notifier for network devices. */
#ifndef LVS_NETDEV_H
#define LVS_NETDEV_H

int lvs_netdev_init(void);
void lvs_netdev_exit(void);

#endif
