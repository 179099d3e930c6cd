// SPDX-License-Identifier: GPL-2.0
/* Services: the lookup for packets, and the functions that add, edit and remove services. */
#include <linux/module.h>

#include "fastpath/hooks.h"
#include "packet/hooks.h"
#include "sched/registry.h"
#include "table/dest.h"
#include "table/family.h"
#include "table/pe.h"
#include "table/port_set.h"
#include "table/service.h"
#include "table/stats.h"

struct lvs_svc_want {
	u16 af;
	u16 proto;
	__be16 port;
	u32 fwmark;
	const __be32 *addr;
};

static __always_inline u32 lvs_svc_hash(const struct lvs_netns *ns, const struct lvs_svc_want *w)
{
	u64 mark[2];

	if (!w->fwmark)
		return lvs_hash_addr(&ns->key, w->af, (__force const u32 *)w->addr,
				     (u32)w->proto << 16 | (__force u16)w->port);
	mark[0] = w->fwmark;
	mark[1] = w->af;
	return lvs_hash_words(&ns->key, mark, 2);
}

static __always_inline bool lvs_svc_is(const struct lvs_service *svc,
				       const struct lvs_svc_want *w)
{
	const struct lvs_svc_key *k = &svc->key;

	if (k->af != w->af || k->fwmark != w->fwmark)
		return false;
	if (w->fwmark)
		return true;
	if (k->proto != w->proto || k->port != w->port || k->addr.ip6[0] != w->addr[0])
		return false;
	return w->af == AF_INET ||
	       !memcmp(&k->addr.ip6[1], &w->addr[1], 3 * sizeof(__be32));
}

static struct lvs_service *lvs_svc_lookup(struct lvs_netns *ns, const struct lvs_svc_want *w)
{
	u32 hash = lvs_svc_hash(ns, w);
	const struct lvs_buckets *b;
	struct lvs_node *n;

	for (n = lvs_htable_first(&ns->services, hash, &b); n; n = lvs_htable_next(n, hash, &b)) {
		struct lvs_service *svc = container_of(n, struct lvs_service, node);

		if (lvs_svc_is(svc, w))
			return svc;
	}
	return NULL;
}

struct lvs_service *lvs_service_find(struct lvs_netns *ns, const struct lvs_svc_key *key)
{
	struct lvs_svc_want w = { .af = key->af, .proto = key->proto, .port = key->port,
				  .fwmark = key->fwmark, .addr = key->addr.ip6 };
	struct lvs_service *svc;

	lvs_assert_rcu_or_config(ns);

	rcu_read_lock();
	svc = lvs_svc_lookup(ns, &w);
	rcu_read_unlock();
	return svc;
}

/*
 * Stock's order: mark, exact, the FTP control service, port 0.  A range comes right after the mark, because lvsd lets the
 * former service for one of its ports drain.
 */
struct lvs_service *lvs_service_for(struct lvs_netns *ns, u16 af, u32 fwmark, u16 proto,
				    const __be32 *addr, __be16 port)
{
	struct lvs_svc_want w = { .af = af, .addr = addr };
	struct lvs_service *svc;

	lvs_assert_packet();

	if (fwmark && READ_ONCE(ns->n_fwmark)) {
		w.fwmark = fwmark;
		svc = lvs_svc_lookup(ns, &w);
		if (svc)
			return svc;
		w.fwmark = 0;
	}
	if (unlikely(READ_ONCE(ns->n_ranges))) {
		svc = lvs_range_find(ns, af, proto, addr, port);
		if (svc)
			return svc;
	}
	w.proto = proto;
	w.port = port;
	svc = lvs_svc_lookup(ns, &w);
	if (!svc && proto == IPPROTO_TCP && READ_ONCE(ns->n_ftp) &&
	    (port == htons(20) || ntohs(port) >= 1024)) {
		w.port = htons(21);
		svc = lvs_svc_lookup(ns, &w);
	}
	if (!svc && READ_ONCE(ns->n_port0)) {
		w.port = 0;
		svc = lvs_svc_lookup(ns, &w);
	}
	return svc;
}

struct lvs_service *lvs_session_owner(struct lvs_service *svc)
{
	const struct lvs_shared_sessions *sessions = rcu_dereference(svc->sessions);
	struct lvs_service *owner = sessions ? lvs_service_find(svc->ns, &sessions->key) : NULL;

	lvs_assert_rcu();

	/* Only the datagrams of its own service have the key of a persistence engine. */
	if (!owner || rcu_access_pointer(owner->pe) || rcu_access_pointer(svc->pe))
		return svc;
	return READ_ONCE(owner->flags) & IP_VS_SVC_F_PERSISTENT ? owner : svc;
}

struct lvs_service *lvs_service_next(struct lvs_netns *ns, u32 *id)
{
	unsigned long at = *id;
	struct lvs_service *svc = xa_find(&ns->service_ids, &at, U32_MAX, XA_PRESENT);

	lvs_assert_rcu_or_config(ns);

	if (svc)
		*id = (u32)at + 1;
	return svc;
}

/* Counts services by kind.  Packets search only for kinds that exist. */
static void lvs_svc_count_kind(struct lvs_netns *ns, const struct lvs_svc_key *k, int by)
{
	if (k->fwmark)
		WRITE_ONCE(ns->n_fwmark, ns->n_fwmark + by);
	else if (!k->port)
		WRITE_ONCE(ns->n_port0, ns->n_port0 + by);
	else if (k->port == htons(21) && k->proto == IPPROTO_TCP)
		WRITE_ONCE(ns->n_ftp, ns->n_ftp + by);
}

/* Likewise, after the flags of a service have changed from @before to @after. */
static void lvs_svc_count_flags(struct lvs_netns *ns, u32 before, u32 after)
{
	enum { FLAG = LVSD_IPVS_SVC_F_SERVER_FIRST };

	WRITE_ONCE(ns->n_server_first, ns->n_server_first + !!(after & FLAG) - !!(before & FLAG));
}

/*
 * Looks up the scheduler and the persistence engine.  Makes the same checks as stock IPVS, in the
 * same order.  On success, the caller must release *@pe.
 */
static int lvs_svc_check(u16 af, const struct lvs_svc_cfg *cfg,
			 const struct lvs_sched_ops **ops, const struct lvs_pe **pe)
{
	*ops = NULL;
	*pe = NULL;
	if (strcmp(cfg->sched, "none")) {
		*ops = lvs_sched_find(cfg->sched);
		if (!*ops)
			return -ENOENT;
	}
	if (cfg->pe[0]) {
		*pe = lvs_pe_get(cfg->pe);
		if (!*pe)
			return -ENOENT;
	}
	if (af == AF_INET6 && (cfg->netmask < 1 || cfg->netmask > 128)) {
		lvs_pe_put(*pe);
		return -EINVAL;
	}
	return 0;
}

int lvs_service_validate(u16 af, const struct lvs_svc_cfg *cfg)
{
	const struct lvs_sched_ops *ops;
	const struct lvs_pe *pe;
	int err = lvs_svc_check(af, cfg, &ops, &pe);

	if (!err)
		lvs_pe_put(pe);
	return err;
}

static const struct lvs_pe *lvs_svc_pe(const struct lvs_service *svc)
{
	return rcu_dereference_protected(svc->pe, 1);
}

const char *lvs_service_pe(const struct lvs_service *svc)
{
	const struct lvs_pe *pe = lvs_svc_pe(svc);

	lockdep_assert_held(&svc->ns->lock);

	return pe ? pe->name : "";
}

/* Takes over the reference to @pe.  lvs_pe_unregister() waits for packets that use the old engine. */
static void lvs_svc_set_pe(struct lvs_service *svc, const struct lvs_pe *pe)
{
	const struct lvs_pe *old = lvs_svc_pe(svc);

	WRITE_ONCE(svc->ns->n_pe, svc->ns->n_pe + !!pe - !!old);
	rcu_assign_pointer(svc->pe, pe);
	lvs_pe_put(old);
}

/* Seconds to jiffies without stock's overflow. */
static u32 lvs_seconds(u32 seconds)
{
	return min_t(u32, seconds, LVS_MAX_TIMEOUT) * HZ;
}

static void lvs_svc_fill(struct lvs_service *svc, const struct lvs_svc_cfg *cfg)
{
	u32 flags = (svc->flags & ~cfg->flags_mask) | (cfg->flags & cfg->flags_mask);

	WRITE_ONCE(svc->flags, flags | IP_VS_SVC_F_HASHED);
	WRITE_ONCE(svc->pool.flags, svc->flags);
	WRITE_ONCE(svc->timeout, lvs_seconds(cfg->timeout));
	WRITE_ONCE(svc->netmask, cfg->netmask);
	/* Its mode may be another now. */
	if (svc->ns->fast)
		lvs_fast_changed(svc->ns->fast);
}

static struct lvs_service *lvs_svc_alloc(struct lvs_netns *ns, const struct lvs_svc_key *key,
					 const struct lvs_svc_cfg *cfg)
{
	struct lvs_service *svc = kzalloc(sizeof(*svc), GFP_KERNEL_ACCOUNT);

	if (!svc)
		return NULL;
	svc->ns = ns;
	svc->key = *key;
	svc->next_dest_id = 1;
	INIT_LIST_HEAD(&svc->pool.servers);
	svc->pool.af = key->af;
	svc->pool.env = &ns->sysctl.sched;
	lvs_svc_fill(svc, cfg);
	return svc;
}

/* lvs_expire_net_exit() frees them. */
int lvs_timers_alloc(struct lvs_netns *ns)
{
	struct lvs_timers *timers;
	u32 cpu;

	lockdep_assert_held(&ns->lock);

	if (ns->timers)
		return 0;
	timers = kvzalloc(struct_size(timers, of, lvs_home_cpus()), GFP_KERNEL_ACCOUNT);
	if (!timers)
		return -ENOMEM;

	lvs_wheel_init(&timers->lingering, 0);
	for (cpu = 0; cpu < lvs_home_cpus(); cpu++) {
		lvs_wheel_init(&timers->of[cpu].wheel, 0);
		INIT_WORK(&timers->of[cpu].work, ns->expire_cpu);
	}
	ns->timers = timers;
	return 0;
}

bool lvs_has_mixed_families(struct lvs_netns *ns)
{
	struct lvs_service *svc;
	struct lvs_server *s;
	unsigned long id;

	lockdep_assert_held(&ns->lock);

	xa_for_each(&ns->service_ids, id, svc)
		list_for_each_entry(s, &svc->pool.servers, list)
			if (s->af != svc->key.af)
				return true;
	return false;
}

static int lvs_syn_store_init(struct lvs_netns *ns)
{
	/* Room for 2,048 SYNs, or 256 in other namespaces than the initial one. */
	if (!ns->syn_store)
		ns->syn_store = lvs_syn_store_alloc(net_eq(ns->net, &init_net) ? 512 : 64);
	return ns->syn_store ? 0 : -ENOMEM;
}

static int lvs_svc_publish(struct lvs_netns *ns, struct lvs_service *svc)
{
	struct lvs_svc_want w = { .af = svc->key.af, .proto = svc->key.proto,
				  .port = svc->key.port, .fwmark = svc->key.fwmark,
				  .addr = svc->key.addr.ip6 };
	int err;

	err = lvs_stats_alloc(ns) ?: lvs_timers_alloc(ns) ?: lvs_syn_store_init(ns) ?:
	      lvs_family_get(ns, lvs_family(svc->key.af));
	if (err)
		return err;
	svc->id = ns->next_service_id;
	err = xa_err(xa_store(&ns->service_ids, svc->id, svc, GFP_KERNEL_ACCOUNT));
	if (err) {
		lvs_family_put(ns, lvs_family(svc->key.af));
		return err;
	}
	ns->next_service_id++;
	lvs_svc_count_kind(ns, &svc->key, 1);
	lvs_htable_insert(&ns->services, &svc->node, lvs_svc_hash(ns, &w), NULL, NULL);
	if (lvs_htable_wants_resize(&ns->services))
		lvs_htable_resize(&ns->services);
	return 0;
}

int lvs_service_add(struct lvs_netns *ns, const struct lvs_svc_key *key,
		    const struct lvs_svc_cfg *cfg, struct lvs_service **out)
{
	const struct lvs_sched_ops *ops;
	const struct lvs_pe *pe;
	struct lvs_service *svc;
	int err;

	lockdep_assert_held(&ns->lock);

	if (lvs_service_find(ns, key))
		return -EEXIST;
	err = lvs_svc_check(key->af, cfg, &ops, &pe);
	if (err)
		return err;
	/* rmmod is refused while there is a service.  lvs_service_del() drops this reference. */
	if (!try_module_get(THIS_MODULE)) {
		lvs_pe_put(pe);
		return -ENOPROTOOPT;
	}
	svc = lvs_svc_alloc(ns, key, cfg);
	if (!svc) {
		err = -ENOMEM;
		goto put;
	}
	err = lvs_sched_bind(&svc->pool, ops);
	if (err)
		goto free;
	lvs_svc_set_pe(svc, pe);
	err = lvs_svc_publish(ns, svc);
	if (err)
		goto unbind;
	lvs_svc_count_flags(ns, 0, svc->flags);
	lvs_port_set_fill(svc, cfg);
	lvs_changed(ns, LVS_EV_SERVICE_ADDED, svc, NULL);
	if (out)
		*out = svc;
	return 0;
unbind:
	lvs_svc_set_pe(svc, NULL);
	pe = NULL;
	lvs_sched_end(lvs_sched_detach(&svc->pool));
free:
	kfree(svc);
put:
	lvs_pe_put(pe);
	module_put(THIS_MODULE);
	return err;
}

/* The load of a server changes if its service begins or ceases to count sessions. */
static void lvs_svc_update_servers(struct lvs_service *svc)
{
	struct lvs_server *s;

	list_for_each_entry(s, &svc->pool.servers, list)
		if (lvs_server_flag(s, LVS_SERVER_SESSIONS, lvs_service_has_sessions(svc)))
			lvs_sched_edited(&svc->pool, s);
}

int lvs_service_edit(struct lvs_service *svc, const struct lvs_svc_cfg *cfg)
{
	const struct lvs_sched_ops *ops;
	const struct lvs_pe *pe;
	int err = lvs_svc_check(svc->key.af, cfg, &ops, &pe);
	u32 former_flags = svc->flags;

	lockdep_assert_held(&svc->ns->lock);

	if (err)
		return err;
	err = lvs_sched_bind(&svc->pool, ops);
	if (err) {
		lvs_pe_put(pe);
		return err;
	}
	lvs_svc_set_pe(svc, pe);
	lvs_svc_fill(svc, cfg);
	lvs_svc_count_flags(svc->ns, former_flags, svc->flags);
	lvs_port_set_fill(svc, cfg);
	lvs_svc_update_servers(svc);
	lvs_sched_edited(&svc->pool, NULL);
	lvs_changed(svc->ns, LVS_EV_SERVICE_CHANGED, svc, NULL);
	return 0;
}

static void lvs_svc_free_work(struct work_struct *work)
{
	struct lvs_service *svc =
		container_of(to_rcu_work(work), struct lvs_service, free_work);

	lvs_sched_end(svc->ending);
	kfree(svc);
}

void lvs_service_del(struct lvs_service *svc)
{
	struct lvs_netns *ns = svc->ns;
	struct lvs_server *s, *next;

	lockdep_assert_held(&svc->ns->lock);

	lvs_htable_remove(&ns->services, &svc->node);
	xa_erase(&ns->service_ids, svc->id);
	lvs_svc_count_kind(ns, &svc->key, -1);
	lvs_svc_count_flags(ns, svc->flags, 0);
	lvs_port_set_clear(svc);
	lvs_svc_set_pe(svc, NULL);
	svc->ending = lvs_sched_detach(&svc->pool);
	list_for_each_entry_safe(s, next, &svc->pool.servers, list)
		lvs_dest_unlink(svc, lvs_dest_of(s), false);
	lvs_family_put(ns, lvs_family(svc->key.af));
	lvs_changed(ns, LVS_EV_SERVICE_REMOVED, svc, NULL);
	INIT_RCU_WORK(&svc->free_work, lvs_svc_free_work);
	queue_rcu_work(lvs_wq, &svc->free_work);
	module_put(THIS_MODULE);
}

void lvs_flush(struct lvs_netns *ns)
{
	struct lvs_service *svc;
	unsigned long id;

	lockdep_assert_held(&ns->lock);

	xa_for_each(&ns->service_ids, id, svc) {
		lvs_service_del(svc);
		cond_resched();
	}
	if (lvs_htable_wants_resize(&ns->services))
		lvs_htable_resize(&ns->services);
}

void lvs_tables_reserve(struct lvs_netns *ns, u32 services, u32 dests, u32 nat)
{
	lockdep_assert_held(&ns->lock);

	lvs_htable_reserve(&ns->services, services);
	lvs_htable_reserve(&ns->dests, dests);
	lvs_htable_reserve(&ns->real, nat);
}

void lvs_service_table_stats(struct lvs_netns *ns, struct lvs_htable_stats *shape)
{
	if (!xa_empty(&ns->service_ids))
		lvs_htable_stats(&ns->services, shape);
	else
		memset(shape, 0, sizeof(*shape));
}

void lvs_lfactor_update(struct lvs_netns *ns)
{
	lockdep_assert_held(&ns->lock);

	lvs_htable_set_lfactor(&ns->services, ns->sysctl.svc_lfactor);
	lvs_htable_set_lfactor(&ns->conns.tab, ns->sysctl.conn_lfactor);
	if (lvs_htable_wants_resize(&ns->services))
		lvs_htable_resize(&ns->services);
	if (lvs_htable_wants_resize(&ns->conns.tab) && !ns->dying)
		queue_delayed_work(lvs_wq, &ns->resize_work, 0);
}

int lvs_timeouts_set(struct lvs_netns *ns, const struct lvs_timeouts *t)
{
	const int all[] = { t->tcp, t->tcp_fin, t->udp };
	unsigned int i;

	lockdep_assert_held(&ns->lock);

	for (i = 0; i < ARRAY_SIZE(all); i++)
		if (all[i] < 0 || all[i] > LVS_MAX_TIMEOUT)
			return -EINVAL;
	if (t->tcp)
		WRITE_ONCE(ns->timeout[LVS_ROW_TCP][LVS_TCP_ESTABLISHED], t->tcp * HZ);
	if (t->tcp_fin)
		WRITE_ONCE(ns->timeout[LVS_ROW_TCP][LVS_TCP_FIN_WAIT], t->tcp_fin * HZ);
	if (t->udp)
		WRITE_ONCE(ns->timeout[LVS_ROW_UDP][LVS_UDP_NORMAL], t->udp * HZ);
	lvs_changed(ns, LVS_EV_CONFIG_CHANGED, NULL, NULL);
	return 0;
}

void lvs_timeouts_get(struct lvs_netns *ns, struct lvs_timeouts *t)
{
	lockdep_assert_held(&ns->lock);

	t->tcp = ns->timeout[LVS_ROW_TCP][LVS_TCP_ESTABLISHED] / HZ;
	t->tcp_fin = ns->timeout[LVS_ROW_TCP][LVS_TCP_FIN_WAIT] / HZ;
	t->udp = ns->timeout[LVS_ROW_UDP][LVS_UDP_NORMAL] / HZ;
}
