// SPDX-License-Identifier: GPL-2.0
/* The variables that all namespaces share.  main.c and netns.c set them when the module is loaded. */
#include "table/netns_ipvs.h"

unsigned int lvs_netns_id __read_mostly;
unsigned int lvs_conn_tab_bits = LVS_CONN_TAB_BITS_MAX;
struct workqueue_struct *lvs_wq;
