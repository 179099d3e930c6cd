/* SPDX-License-Identifier: GPL-2.0 */
/* The version of ip_vs.ko and of the modules that depend on it. */
#ifndef LVS_LIB_VERSION_H
#define LVS_LIB_VERSION_H

#define LVS_VERSION "lvsd-1.0.0-rc2"

#endif
