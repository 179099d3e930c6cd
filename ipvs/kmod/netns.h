/* SPDX-License-Identifier: GPL-2.0 */
/* Registers the functions that create and destroy the state of each network namespace. */
#ifndef LVS_NETNS_H
#define LVS_NETNS_H

int lvs_netns_register(void);
void lvs_netns_unregister(void);

#endif
