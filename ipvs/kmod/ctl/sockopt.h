/* SPDX-License-Identifier: GPL-2.0 */
/* Registers the socket options of the old interface.  A failed init undoes its own work. */
#ifndef LVS_CTL_SOCKOPT_H
#define LVS_CTL_SOCKOPT_H

int lvs_sockopt_init(void);
void lvs_sockopt_exit(void);

#endif
