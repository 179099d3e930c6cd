/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The compiler includes this file before every other one.  It hides the
 * differences between kernels.  lvs_config.h says which differences this kernel
 * has; its values come from test compilations (probes/).  Do not compare kernel
 * versions: Debian backports many changes, so a version says little.
 */
#ifndef LVS_COMPAT_H
#define LVS_COMPAT_H

#include "lvs_config.h"

#include <linux/random.h>
#include <linux/sysctl.h>
#include <linux/timer.h>

#ifndef LVS_HAVE_TIMER_DELETE
#define timer_delete_sync(t) del_timer_sync(t)
#define timer_delete(t) del_timer(t)
#endif

#ifndef LVS_HAVE_HRTIMER_SETUP
#define hrtimer_setup(t, ring, clock, mode) \
	do { hrtimer_init(t, clock, mode); (t)->function = ring; } while (0)
#endif

#ifndef LVS_HAVE_RANDOM_BELOW
static inline u32 get_random_u32_below(u32 ceil)
{
	return (u32)(((u64)get_random_u32() * ceil) >> 32);
}
#endif

#ifdef LVS_HAVE_CONST_CTL_TABLE
#define lvs_ctl_const const
#else
#define lvs_ctl_const
#endif

/* @n entries, then one empty one for the kernels that want it. */
#ifdef LVS_HAVE_NET_SYSCTL_SZ
#define lvs_register_net_sysctl(net, path, table, n) \
	register_net_sysctl_sz(net, path, table, n)
#else
#define lvs_register_net_sysctl(net, path, table, n) \
	register_net_sysctl(net, path, table)
#endif

#ifndef __uninitialized
#define __uninitialized __attribute__((uninitialized))
#endif

#ifndef __flatten
#define __flatten __attribute__((flatten))
#endif

/* Where skb_gso_validate_network_len() went. */
#ifdef LVS_HAVE_NET_GSO_H
#include <net/gso.h>
#endif

/* The first arguments of a lookup of TCP sockets. */
#ifdef LVS_HAVE_TCP_HASHINFO_ARG
#define lvs_tcp_table(ns) (ns), (ns)->ipv4.tcp_death_row.hashinfo
#else
#define lvs_tcp_table(ns) (ns)
#endif

#ifdef LVS_HAVE_INET_TEST_BIT
#define lvs_sock_nodefrag(sk) inet_test_bit(NODEFRAG, sk)
#else
#define lvs_sock_nodefrag(sk) (inet_sk(sk)->nodefrag)
#endif

#endif
