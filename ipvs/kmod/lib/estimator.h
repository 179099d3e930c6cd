/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Counters and rates of one server on one CPU.
 *
 * A packet writes to two blocks of its own CPU: that of its server and that of
 * the namespace.  The counters of a service are sums.
 *
 * The rates are the usual averages of IPVS: one quarter is the newest interval of
 * two seconds, three quarters are the past.  No timer walks the servers to
 * compute them.  Time is divided into epochs of two seconds, the same on all
 * CPUs, and the first packet of an epoch adds the last one to the average of its
 * block.  The average of a sum is the sum of the averages, so a reader adds up
 * the blocks.  It first lowers the average of a block that had no packets for some
 * epochs.
 */
#ifndef LVS_LIB_ESTIMATOR_H
#define LVS_LIB_ESTIMATOR_H

#include "lib/kernel.h"

enum {
	LVS_EPOCH_SECONDS = 2,
	LVS_RATE_PKT_SHIFT = 10,	/* scale of cps and pps */
	LVS_RATE_BYTE_SHIFT = 5,	/* scale of bps */
	LVS_RATE_FORGET = 128,		/* idle epochs after which a rate is 0 */
};

struct lvs_counts {
	u64 conns, inpkts, outpkts, inbytes, outbytes;
};

/* Scaled as above; one second is the unit of time. */
struct lvs_rates {
	u64 cps, inpps, outpps, inbps, outbps;
};

struct lvs_cpu_stats {
	struct lvs_counts now;		/* since creation, never reset */
	struct lvs_counts mark;		/* @now at the beginning of @epoch */
	struct lvs_rates avg;		/* at the beginning of @epoch */
	u32 epoch;			/* number of the current epoch */
	u32 fast;			/* packets of both directions by the fast path */
};

/* Bring @st to @epoch.  Must be called by the block's own CPU, bh disabled. */
void lvs_est_fold(struct lvs_cpu_stats *st, u32 epoch);
/* The averages as of @epoch, without writing to @st; added to @sum. */
void lvs_est_add(const struct lvs_cpu_stats *st, u32 epoch, struct lvs_rates *sum);

static inline void lvs_counts_add(struct lvs_counts *to, const struct lvs_counts *c)
{
	to->conns += c->conns;
	to->inpkts += c->inpkts;
	to->outpkts += c->outpkts;
	to->inbytes += c->inbytes;
	to->outbytes += c->outbytes;
}

static inline void lvs_counts_sub(struct lvs_counts *to, const struct lvs_counts *c)
{
	to->conns -= c->conns;
	to->inpkts -= c->inpkts;
	to->outpkts -= c->outpkts;
	to->inbytes -= c->inbytes;
	to->outbytes -= c->outbytes;
}

#endif
