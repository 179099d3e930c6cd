/* SPDX-License-Identifier: GPL-2.0 */
/* The symbol that makes the empty scheduler modules depend on ip_vs.ko. */
#ifndef LVS_MAIN_H
#define LVS_MAIN_H

extern int lvs_module_present;

#endif
