/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The only header that a file of the pure core includes, apart from the core's own.
 *
 * The pure core (README.md lists its files) is built twice from the same source: here with the
 * kernel's headers, and in user space with tests/kmod/unit/kernel_shim.h, which has the same include
 * guard and is included first.  So both headers must provide everything that the core needs from
 * the kernel.
 */
#ifndef LVS_LIB_KERNEL_H
#define LVS_LIB_KERNEL_H

#include <linux/atomic.h>
#include <linux/bit_spinlock.h>
#include <linux/bitops.h>
#include <linux/cache.h>
#include <linux/errno.h>
#include <linux/icmp.h>
#include <linux/icmpv6.h>
#include <linux/in.h>
#include <linux/in6.h>
#include <linux/inet.h>
#include <linux/ip.h>
#include <linux/ip_vs.h>
#include <linux/ipv6.h>
#include <linux/jiffies.h>
#include <linux/kernel.h>
#include <linux/list.h>
#include <linux/lockdep.h>
#include <linux/math64.h>
#include <linux/mm.h>
#include <linux/moduleparam.h>
#include <linux/netfilter.h>
#include <linux/random.h>
#include <linux/rbtree.h>
#include <linux/rculist.h>
#include <linux/rcupdate.h>
#include <linux/sched.h>
#include <linux/sctp.h>
#include <linux/skbuff.h>
#include <linux/slab.h>
#include <linux/sort.h>
#include <linux/spinlock.h>
#include <linux/string.h>
#include <linux/tcp.h>
#include <linux/types.h>
#include <linux/udp.h>
#include <net/checksum.h>
#include <net/ipv6.h>

#include "lib/free.h"

/* Tests count these steps to check the complexity of an algorithm. */
#define LVS_STEP() do { } while (0)

/* These check the contexts of table/netns_ipvs.h.  Without lockdep they compile to nothing. */
#define lvs_assert_rcu() lockdep_assert(rcu_read_lock_held())
#define lvs_assert_rcu_or_config(ns) lockdep_assert(rcu_read_lock_held() || lockdep_is_held(&(ns)->lock))
#define lvs_assert_packet() lockdep_assert(rcu_read_lock_held() && in_softirq())

/*
 * Checks that the member @first of @type ends in an earlier cache line than the one in which @second begins.  Then a CPU that
 * writes one of them does not take the other away from its readers.  The layouts are made for 64-bit CPUs with lines of 64 bytes.
 */
#define lvs_assert_apart(type, first, second)						\
	static_assert(BITS_PER_LONG != 64 || SMP_CACHE_BYTES != 64 ||			\
		      (offsetofend(type, first) - 1) / 64 < offsetof(type, second) / 64,	\
		      #first " shares a cache line with " #second)

/* The buffer that a parser reads.  In user space it is a plain buffer with a length. */
#define lvs_buf sk_buff

static inline const void *lvs_peek(const struct lvs_buf *buf, u32 off, u32 len,
				   void *copy)
{
	if (unlikely(off > INT_MAX - len))
		return NULL;
	return skb_header_pointer(buf, off, len, copy);
}

static inline u32 lvs_buf_len(const struct lvs_buf *buf)
{
	return buf->len;
}

static inline bool lvs_ipv6_enabled(void)
{
	return IS_ENABLED(CONFIG_IPV6) && ipv6_mod_enabled();
}

static inline u32 lvs_random_below(u32 ceil)
{
	return get_random_u32_below(ceil);
}

#endif
