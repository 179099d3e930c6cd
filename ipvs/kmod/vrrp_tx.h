/* SPDX-License-Identifier: GPL-2.0 */
/* Sends VRRP adverts while the daemon stalls. */
#ifndef LVS_VRRP_TX_H
#define LVS_VRRP_TX_H

#include <net/genetlink.h>

int lvs_vrrp_tx_init(void);
void lvs_vrrp_tx_exit(void);
/* SET_BEAT, GET_BEAT and DEL_BEAT of @family. */
int lvs_vrrp_tx_command(const struct genl_family *family, struct genl_info *info);

#endif
