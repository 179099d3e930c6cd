// SPDX-License-Identifier: GPL-2.0
/*
 * Reads the counters.  A packet counts for its dest and for the namespace.  The
 * counters of a service are the sum of its dests' counters, including dests that
 * have left.  ZERO does not reset a counter: it stores the current value, and
 * readers subtract it.
 */
#include "table/stats.h"

int lvs_stats_alloc(struct lvs_netns *ns)
{
	lockdep_assert_held(&ns->lock);

	if (!ns->stats)
		ns->stats = alloc_percpu_gfp(struct lvs_cpu_stats, GFP_KERNEL_ACCOUNT);
	return ns->stats ? 0 : -ENOMEM;
}

/* These 64-bit loads are never torn.  On 32-bit hosts they could be, but this module does not support them. */
static void lvs_add_cpu(const struct lvs_cpu_stats *st, struct lvs_counts *sum)
{
	sum->conns += READ_ONCE(st->now.conns);
	sum->inpkts += READ_ONCE(st->now.inpkts);
	sum->outpkts += READ_ONCE(st->now.outpkts);
	sum->inbytes += READ_ONCE(st->now.inbytes);
	sum->outbytes += READ_ONCE(st->now.outbytes);
}

static void lvs_add_counts(const struct lvs_cpu_stats __percpu *stats, struct lvs_counts *sum)
{
	int cpu;

	for_each_possible_cpu(cpu)
		lvs_add_cpu(per_cpu_ptr(stats, cpu), sum);
}

static void lvs_add_rates(const struct lvs_cpu_stats __percpu *stats, struct lvs_rates *sum)
{
	struct lvs_cpu_stats copy;
	int cpu;

	for_each_possible_cpu(cpu) {
		/* If the other CPU runs lvs_est_fold() during this copy, this reading is off by one sample. */
		copy = *per_cpu_ptr(stats, cpu);
		lvs_est_add(&copy, lvs_epoch(), sum);
	}
}

/* Stores the current counters in @zero, and resets the rates. */
static void lvs_zero_block(struct lvs_cpu_stats __percpu *stats, struct lvs_counts *zero)
{
	int cpu;

	memset(zero, 0, sizeof(*zero));
	lvs_add_counts(stats, zero);
	for_each_possible_cpu(cpu) {
		struct lvs_cpu_stats *st = per_cpu_ptr(stats, cpu);

		memset(&st->avg, 0, sizeof(st->avg));
		st->mark = st->now;
	}
}

static void lvs_rates_round(struct lvs_netns *ns, struct lvs_rates *r)
{
	if (!READ_ONCE(ns->sysctl.run_estimation)) {
		memset(r, 0, sizeof(*r));
		return;
	}
	r->cps = (r->cps + 0x1FF) >> LVS_RATE_PKT_SHIFT;
	r->inpps = (r->inpps + 0x1FF) >> LVS_RATE_PKT_SHIFT;
	r->outpps = (r->outpps + 0x1FF) >> LVS_RATE_PKT_SHIFT;
	r->inbps = (r->inbps + 0xF) >> LVS_RATE_BYTE_SHIFT;
	r->outbps = (r->outbps + 0xF) >> LVS_RATE_BYTE_SHIFT;
}

void lvs_dest_raw_counts(const struct lvs_dest *dest, struct lvs_counts *sum)
{
	lvs_add_counts(dest->stats, sum);
}

static void lvs_service_raw_counts(const struct lvs_service *svc, struct lvs_counts *sum)
{
	struct lvs_server *s;

	lvs_counts_add(sum, &svc->retained);
	list_for_each_entry(s, &svc->pool.servers, list)
		lvs_dest_raw_counts(lvs_dest_of(s), sum);
}

void lvs_dest_stats(struct lvs_dest *dest, struct lvs_stats *out)
{
	lockdep_assert_held(&dest->ns->lock);

	memset(out, 0, sizeof(*out));
	lvs_dest_raw_counts(dest, &out->counts);
	lvs_counts_sub(&out->counts, &dest->zero);
	lvs_add_rates(dest->stats, &out->rates);
	lvs_rates_round(dest->ns, &out->rates);
}

void lvs_service_stats(struct lvs_service *svc, struct lvs_stats *out)
{
	struct lvs_server *s;

	lockdep_assert_held(&svc->ns->lock);

	memset(out, 0, sizeof(*out));
	lvs_service_raw_counts(svc, &out->counts);
	lvs_counts_sub(&out->counts, &svc->zero);
	list_for_each_entry(s, &svc->pool.servers, list)
		lvs_add_rates(lvs_dest_of(s)->stats, &out->rates);
	lvs_rates_round(svc->ns, &out->rates);
}

void lvs_netns_stats(struct lvs_netns *ns, struct lvs_stats *out)
{
	lockdep_assert_held(&ns->lock);

	memset(out, 0, sizeof(*out));
	if (!ns->stats)
		return;
	lvs_add_counts(ns->stats, &out->counts);
	lvs_counts_sub(&out->counts, &ns->zero);
	lvs_add_rates(ns->stats, &out->rates);
	lvs_rates_round(ns, &out->rates);
}

void lvs_netns_cpu_counts(struct lvs_netns *ns, int cpu, struct lvs_counts *out)
{
	lockdep_assert_held(&ns->lock);

	memset(out, 0, sizeof(*out));
	if (ns->stats)
		lvs_add_cpu(per_cpu_ptr(ns->stats, cpu), out);
}

static void lvs_zero_one(struct lvs_service *svc)
{
	struct lvs_server *s;

	list_for_each_entry(s, &svc->pool.servers, list)
		lvs_zero_block(lvs_dest_of(s)->stats, &lvs_dest_of(s)->zero);
	memset(&svc->zero, 0, sizeof(svc->zero));
	lvs_service_raw_counts(svc, &svc->zero);
}

void lvs_zero_service(struct lvs_service *svc)
{
	lockdep_assert_held(&svc->ns->lock);

	lvs_zero_one(svc);
	lvs_changed(svc->ns, LVS_EV_ZEROED, svc, NULL);
}

void lvs_zero_all(struct lvs_netns *ns)
{
	struct lvs_service *svc;
	unsigned long id;

	lockdep_assert_held(&ns->lock);

	xa_for_each(&ns->service_ids, id, svc) {
		lvs_zero_one(svc);
		cond_resched();
	}
	if (ns->stats)
		lvs_zero_block(ns->stats, &ns->zero);
	lvs_changed(ns, LVS_EV_ZEROED, NULL, NULL);
}
