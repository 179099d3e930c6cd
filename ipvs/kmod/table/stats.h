/* SPDX-License-Identifier: GPL-2.0 */
/* Counts connections and packets, and reads the counters and rates. */
#ifndef LVS_TABLE_STATS_H
#define LVS_TABLE_STATS_H

#include "table/objects.h"

struct lvs_stats {
	struct lvs_counts counts;
	struct lvs_rates rates;		/* whole units, rounded as stock does */
};

/* [config]  Live values; the rates are 0 while run_estimation is 0. */
void lvs_dest_stats(struct lvs_dest *dest, struct lvs_stats *out);
void lvs_service_stats(struct lvs_service *svc, struct lvs_stats *out);
void lvs_netns_stats(struct lvs_netns *ns, struct lvs_stats *out);
/* [config] Counters of one CPU, never zeroed. */
void lvs_netns_cpu_counts(struct lvs_netns *ns, int cpu, struct lvs_counts *out);
/* [config] */
void lvs_zero_service(struct lvs_service *svc);		/* and its dests */
void lvs_zero_all(struct lvs_netns *ns);		/* services and totals */

static inline u32 lvs_epoch(void)
{
	return (u32)(jiffies / (LVS_EPOCH_SECONDS * HZ));
}
/* [config] Allocates the namespace's counters before the first service.  May return -ENOMEM. */
int lvs_stats_alloc(struct lvs_netns *ns);
void lvs_dest_raw_counts(const struct lvs_dest *dest, struct lvs_counts *sum);

/* The counters of this CPU, advanced to @epoch. */
static __always_inline struct lvs_counts *lvs_this_cpu_counts(struct lvs_cpu_stats __percpu *stats,
							      u32 epoch)
{
	struct lvs_cpu_stats *st = this_cpu_ptr(stats);

	lvs_assert_packet();

	if (unlikely(st->epoch != epoch))
		lvs_est_fold(st, epoch);
	return &st->now;
}

static __always_inline bool lvs_dest_counts_packets(const struct lvs_dest *dest)
{
	return dest && (READ_ONCE(dest->server.flags) & LVS_SERVER_AVAILABLE);
}

/* Each event is counted for its server and for the namespace. */
static __always_inline void lvs_count_conn(struct lvs_dest *dest)
{
	u32 epoch = lvs_epoch();

	if (unlikely(!lvs_dest_counts_packets(dest)))
		return;
	lvs_this_cpu_counts(dest->stats, epoch)->conns++;
	lvs_this_cpu_counts(dest->ns->stats, epoch)->conns++;
}

static __always_inline void lvs_add_in(struct lvs_counts *c, u32 bytes)
{
	c->inpkts++;
	c->inbytes += bytes;
}

static __always_inline void lvs_count_in(struct lvs_dest *dest, u32 bytes)
{
	u32 epoch = lvs_epoch();

	if (unlikely(!lvs_dest_counts_packets(dest)))
		return;
	lvs_add_in(lvs_this_cpu_counts(dest->stats, epoch), bytes);
	lvs_add_in(lvs_this_cpu_counts(dest->ns->stats, epoch), bytes);
}

static __always_inline void lvs_add_out(struct lvs_counts *c, u32 bytes)
{
	c->outpkts++;
	c->outbytes += bytes;
}

static __always_inline void lvs_count_out(struct lvs_dest *dest, u32 bytes)
{
	u32 epoch = lvs_epoch();

	if (unlikely(!lvs_dest_counts_packets(dest)))
		return;
	lvs_add_out(lvs_this_cpu_counts(dest->stats, epoch), bytes);
	lvs_add_out(lvs_this_cpu_counts(dest->ns->stats, epoch), bytes);
}

#endif
