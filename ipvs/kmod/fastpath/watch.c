// SPDX-License-Identifier: GPL-2.0
/*
 * The control side of the fast path.  It finds foreign netfilter hooks, and registers
 * our ingress hook on each device that receives IPVS packets.
 *
 * Packets never wait for this.  They queue the work item f->watch, and take the slow
 * path until it has run.
 */
#include <linux/kallsyms.h>
#include <net/netfilter/nf_tables.h>

#include "fastpath/fastpath.h"
#include "fastpath/firewall.h"
#include "fastpath/hooks.h"
#include "fastpath/listener.h"
#include "fastpath/watch.h"
#include "fastpath/way.h"

enum {
	LVS_FAST_TRIAL = 4 * HZ,	/* the benefit of a hook is evaluated this often */
	LVS_FAST_WORTH = 12,		/* a packet that the hook takes saves its cost for this many others */
	LVS_FAST_FEW = 1024,		/* fewer other packets in LVS_FAST_TRIAL are negligible */
	LVS_FAST_REST = 28 * HZ,	/* a hook that cost too much is removed for this long */
};

/* NETCONF has forwarding and rp_filter.  The kernel counts the changes of IPv4's routes and rules itself. */
#define LVS_GROUP(name) (1U << (RTNLGRP_##name - 1))
#define LVS_ROUTE_GROUPS (LVS_GROUP(LINK) | LVS_GROUP(NEXTHOP) | LVS_GROUP(IPV4_IFADDR) | LVS_GROUP(IPV4_NETCONF) | \
			  LVS_GROUP(IPV6_IFADDR) | LVS_GROUP(IPV6_NETCONF) | LVS_GROUP(IPV6_ROUTE) | LVS_GROUP(IPV6_RULE))

/*
 * These hooks do not change IPVS packets, so they do not block the fast path:
 *  - AppArmor's hook looks only at packets that a SECMARK rule has marked.
 *  - Defragmentation looks only at fragments.
 *  - br_netfilter's hook looks only at bridged packets.
 *  - lvs_claim_reply is ours.
 *  - The kernel puts accept_all in the place of a hook that is going away.
 */
static const char *const lvs_idle_hooks[] = {
	"apparmor_ip_postroute", "apparmor_ipv4_postroute", "apparmor_ipv6_postroute",
	"ipv4_conntrack_defrag", "ipv6_defrag", "ip_sabotage_in", "accept_all", "lvs_claim_reply",
};

/*
 * The names of the hooks that a permit covers begin like this: nftables, conntrack, NAT and SELinux.  SELinux is not idle,
 * because a module cannot see whether its policy judges packets.  But it treats all packets of a flow alike.
 */
static const char *const lvs_known_hooks[] = {
	"nft_do_chain_", "nf_route_table_hook", "ipv4_conntrack_", "ipv6_conntrack_", "ipv4_confirm",
	"ipv6_confirm", "nf_confirm", "nf_nat_ipv4_", "nf_nat_ipv6_", "selinux_ip",
};

static const char *const lvs_hook_names[] = {
	"PRE_ROUTING", "LOCAL_IN", "FORWARD", "LOCAL_OUT", "POST_ROUTING",
};

/* ------------------------------------------------------- hooks of others -- */

/* Returns whether @hook is listed in lvs_idle_hooks.  Writes the name of its function to @name. */
static bool lvs_hook_is_idle(nf_hookfn *hook, char *name)
{
	unsigned int i;

	sprint_symbol_no_offset(name, (unsigned long)hook);
	name[strcspn(name, " ")] = '\0';	/* " [module]" */
	for (i = 0; i < ARRAY_SIZE(lvs_idle_hooks); i++)
		if (!strcmp(name, lvs_idle_hooks[i]))
			return true;
	return false;
}

static bool lvs_hook_is_known(const char *name)
{
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(lvs_known_hooks); i++)
		if (strstarts(name, lvs_known_hooks[i]))
			return true;
	return false;
}

/* RCU keeps the nftables chain and its name from being freed. */
static void lvs_name_hook(const struct nf_hook_entry *e, const char *function, unsigned int hooknum,
			  char *blocker)
{
	int len = scnprintf(blocker, LVS_FAST_NAME, "%s in %s", function, lvs_hook_names[hooknum]);
	const struct nft_chain *chain = e->priv;

	lvs_assert_rcu();

	if (strstarts(function, "nft_do_chain"))
		scnprintf(blocker + len, LVS_FAST_NAME - len, ": %s", READ_ONCE(chain->name));
}

/*
 * Writes the name of the first unknown hook to @blocker, or else that of the first known one, or "".
 * Adds the known hooks to @n_known, and returns whether all are known.
 */
static bool lvs_fast_find_blocker(struct lvs_netns *ns, enum lvs_family family, char *blocker, u32 *n_known)
{
	struct nf_hook_entries __rcu **heads = ns->net->nf.hooks_ipv4;
	const struct nf_hook_entries *e;
	char name[KSYM_SYMBOL_LEN];
	bool all_known = true, is_known;
	unsigned int h, i;
	nf_hookfn *hook;

#if IS_ENABLED(CONFIG_IPV6)
	if (family == LVS_V6)
		heads = ns->net->nf.hooks_ipv6;
#endif
	blocker[0] = '\0';
	rcu_read_lock();
	for (h = 0; h < ARRAY_SIZE(lvs_hook_names); h++) {
		e = rcu_dereference(heads[h]);
		for (i = 0; e && i < e->num_hook_entries; i++) {
			hook = READ_ONCE(e->hooks[i].hook);
			if (hook == ns->hooks[family][0].hook || hook == ns->fast_post ||
			    lvs_hook_is_idle(hook, name))
				continue;
			is_known = lvs_hook_is_known(name);
			if (is_known ? !blocker[0] : all_known)
				lvs_name_hook(&e->hooks[i], name, h, blocker);
			*n_known += is_known;
			all_known &= is_known;
		}
	}
	rcu_read_unlock();
	return all_known;
}

void lvs_fast_scan_hooks(struct lvs_fast *f)
{
	struct lvs_netns *ns = f->ns;
	u32 seq = lvs_hook_seq(ns->net), n_known = 0;
	bool all_known[LVS_FAMILIES];
	enum lvs_family family;

	lockdep_assert_held(&f->ns->lock);

	for (family = LVS_V4; family < LVS_FAMILIES; family++)
		all_known[family] = lvs_fast_find_blocker(ns, family, f->blocker[family], &n_known);
	lvs_firewall_update(f, n_known);
	for (family = LVS_V4; family < LVS_FAMILIES; family++) {
		WRITE_ONCE(f->known[family], all_known[family] ? seq : 0);
		/* The test is for kernels whose lvs_hook_seq() can miss a hook. */
		if (xchg(&f->clear[family], f->blocker[family][0] ? 0 : seq) && f->blocker[family][0])
			lvs_fast_changed(f);
	}
	WRITE_ONCE(f->scanned, seq);
}

/* -------------------------------------------------------------- our hooks -- */

static void lvs_fast_device_free(struct rcu_head *head)
{
	struct lvs_fast_device *d = container_of(head, struct lvs_fast_device, rcu);

	free_percpu(d->tally);
	kfree(d);
}

static void lvs_fast_device_del(struct lvs_fast *f, struct lvs_fast_device *d)
{
	lockdep_assert_held(&f->devices_lock);

	if (!d->rests)
		nf_unregister_net_hook(f->ns->net, &d->ops);
	xa_erase(&f->devices, (u32)d->ops.dev->ifindex);
	call_rcu(&d->rcu, lvs_fast_device_free);
}

/* Has the hook saved more than it has cost, since this was last asked? */
static bool lvs_fast_device_pays(struct lvs_fast_device *d)
{
	struct lvs_fast_tally sum = {}, before = d->before;
	int cpu;

	for_each_possible_cpu(cpu) {
		sum.taken += READ_ONCE(per_cpu_ptr(d->tally, cpu)->taken);
		sum.others += READ_ONCE(per_cpu_ptr(d->tally, cpu)->others);
	}
	d->before = sum;
	return sum.others - before.others <= LVS_FAST_FEW + LVS_FAST_WORTH * (sum.taken - before.taken);
}

static void lvs_fast_device_judge(struct lvs_fast *f, struct lvs_fast_device *d)
{
	lockdep_assert_held(&f->devices_lock);

	if (time_before(jiffies, d->since + (d->rests ? LVS_FAST_REST : LVS_FAST_TRIAL)))
		return;
	d->since = jiffies;
	if (d->rests) {
		lvs_fast_device_del(f, d);	/* the next packet asks for the hook again */
	} else if (!lvs_fast_device_pays(d)) {
		nf_unregister_net_hook(f->ns->net, &d->ops);
		WRITE_ONCE(d->rests, true);
	}
}

/*
 * Ignores errors: without the hook, the packets of the device take the slow path.
 *
 * f->devices_lock also holds the device: the kernel unlists a
 * device before it calls lvs_fast_device_event(), and that function waits for the lock.
 */
static void lvs_fast_device_add(struct lvs_fast *f, int iif)
{
	struct lvs_fast_device *d;
	struct net_device *dev;
	bool is_port;

	lockdep_assert_held(&f->devices_lock);

	rcu_read_lock();
	dev = dev_get_by_index_rcu(f->ns->net, iif);
	/* The hook would take the packets away from a bridge or a bond. */
	is_port = dev && netdev_master_upper_dev_get_rcu(dev);
	rcu_read_unlock();
	if (!dev || xa_load(&f->devices, (u32)iif))
		return;
	d = kzalloc(sizeof(*d), GFP_KERNEL);
	if (!d)
		return;
	d->fast = f;
	d->tally = alloc_percpu(struct lvs_fast_tally);
	d->since = jiffies;
	d->ops.hook = f->ns->fast_hook;
	d->ops.priv = d;
	d->ops.pf = NFPROTO_NETDEV;
	d->ops.hooknum = NF_NETDEV_INGRESS;
	d->ops.priority = INT_MAX;	/* run last, so ingress rules see every packet */
	d->ops.dev = dev;
	if (!d->tally || xa_insert(&f->devices, (u32)iif, d, GFP_KERNEL))
		lvs_fast_device_free(&d->rcu);
	else
		WRITE_ONCE(d->rests, is_port || nf_register_net_hook(f->ns->net, &d->ops));
}

/* @anew: removes all hooks.  Packets ask for those that they still need. */
static void lvs_fast_devices_update(struct lvs_fast *f, bool anew)
{
	struct lvs_fast_device *d;
	unsigned long i;

	mutex_lock(&f->devices_lock);
	xa_for_each(&f->devices, i, d) {
		if (anew)
			lvs_fast_device_del(f, d);
		else
			lvs_fast_device_judge(f, d);
	}
	if (!READ_ONCE(f->stopped))
		lvs_fast_device_add(f, xchg(&f->wanted, 0));
	mutex_unlock(&f->devices_lock);
}

/* In mode ALWAYS or with a permit, a packet shows its way when it has passed the hooks of others. */
static void lvs_fast_post_update(struct lvs_fast *f)
{
	struct lvs_netns *ns = f->ns;
	enum lvs_family family;

	mutex_lock(&ns->lock);
	for (family = LVS_V4; family < LVS_FAMILIES; family++) {
		bool want = READ_ONCE(f->wants_post[family]) && ns->n_services[family] && !ns->dying &&
			    (f->blocker[LVS_V4][0] || f->blocker[LVS_V6][0]);

		if (want == f->has_post[family])
			continue;
		if (!want)
			nf_unregister_net_hook(ns->net, &f->post[family]);
		else if (nf_register_net_hook(ns->net, &f->post[family]))
			continue;
		f->has_post[family] = want;
	}
	mutex_unlock(&ns->lock);
}

/* ----------------------------------------------------------- the work item -- */

/* The settings whose change nobody announces. */
static u32 lvs_fast_settings(const struct lvs_netns *ns)
{
	return (u32)READ_ONCE(ns->sysctl.fast_path) << 4 | !READ_ONCE(ns->sysctl.snat_reroute) << 3 | lvs_ipsec_blocks(ns->net);
}

static void lvs_fast_watch(struct work_struct *work)
{
	struct lvs_fast *f = container_of(to_delayed_work(work), struct lvs_fast, watch);
	bool is_asked = xchg(&f->watch_asked, 0);
	int made = atomic_read(&f->ways_made);
	u32 settings = lvs_fast_settings(f->ns);
	bool anew = READ_ONCE(f->stopped) || settings != f->settings;

	f->settings = settings;
	if (READ_ONCE(f->stopped))
		lvs_listener_stop(&f->routes);
	else
		lvs_listener_start(&f->routes, NETLINK_ROUTE, LVS_ROUTE_GROUPS);	/* else the next run tries again */
	if (anew)
		lvs_fast_changed(f);
	lvs_fast_devices_update(f, anew);
	if (anew || made != f->swept)
		lvs_ways_sweep(f);
	f->swept = made;
	lvs_fast_post_update(f);
	mutex_lock(&f->ns->lock);
	if (is_asked || f->scanned != lvs_hook_seq(f->ns->net) || !__is_defined(LVS_HAVE_HOOK_SEQ))
		lvs_fast_scan_hooks(f);
	lvs_firewall_notify(f);
	mutex_unlock(&f->ns->lock);
	if (!xa_empty(&f->devices))
		queue_delayed_work(lvs_wq, &f->watch, HZ / 2);
}

static bool lvs_fast_is_permitted(const struct lvs_fast *f, struct lvs_service *svc)
{
	struct lvs_server *s;

	lockdep_assert_held(&svc->ns->lock);

	list_for_each_entry(s, &svc->pool.servers, list)
		if (!lvs_firewall_permits(f, lvs_dest_of(s)))
			return false;
	return f->known[lvs_family(svc->key.af)];
}

void lvs_fast_report(struct lvs_service *svc, struct lvs_fast_report *out)
{
	struct lvs_fast *f = svc->ns->fast;
	const char *blocker = f ? f->blocker[lvs_family(svc->key.af)] : "";
	struct lvs_server *s;
	int cpu;

	lockdep_assert_held(&svc->ns->lock);

	/* Packets trigger the scan for foreign hooks.  Without traffic its result may be stale. */
	if (f && READ_ONCE(f->scanned) != lvs_hook_seq(svc->ns->net))
		lvs_fast_scan_hooks(f);
	out->mode = lvs_fast_mode(svc);
	out->blocker = out->mode == LVSD_IPVS_FAST_AUTO && blocker[0] && !lvs_fast_is_permitted(f, svc) ? blocker : NULL;
	out->cause = jiffies - READ_ONCE(svc->caused) < 10 * HZ ? READ_ONCE(svc->cause) : LVSD_IPVS_CAUSE_NONE;
	out->packets = 0;
	list_for_each_entry(s, &svc->pool.servers, list)
		for_each_possible_cpu(cpu)
			out->packets += READ_ONCE(per_cpu_ptr(lvs_dest_of(s)->stats, cpu)->fast);
}

/* -------------------------------------------------------- beginning and end -- */

static void lvs_fast_init_hooks(struct lvs_fast *f)
{
	static const u8 protos[LVS_FAMILIES] = { NFPROTO_IPV4, NFPROTO_IPV6 };
	enum lvs_family family;

	for (family = LVS_V4; family < LVS_FAMILIES; family++) {
		f->post[family].hook = f->ns->fast_post;
		f->post[family].priv = f->ns;
		f->post[family].pf = protos[family];
		f->post[family].hooknum = NF_INET_POST_ROUTING;
		f->post[family].priority = INT_MAX;
	}
}

void lvs_fast_start(struct lvs_netns *ns)
{
	struct lvs_fast *f = ns->fast;

	lockdep_assert_held(&ns->lock);

	if (!f) {
		f = kvzalloc(sizeof(*f), GFP_KERNEL_ACCOUNT);
		if (!f)
			return;		/* all packets take the slow path */
		f->ns = ns;
		f->routes = (struct lvs_listener){ .fast = f, .changed = lvs_fast_changed };
		f->firewall.rules = (struct lvs_listener){ .fast = f, .changed = lvs_firewall_changed };
		/* lvsd must not take the firewall for one that it has judged with an earlier module. */
		atomic_set(&f->firewall.serial, (int)(get_random_u32() | 1));
		mutex_init(&f->devices_lock);
		xa_init(&f->devices);
		INIT_DELAYED_WORK(&f->watch, lvs_fast_watch);
		lvs_fast_init_hooks(f);
		/* Publishes the initialised state to readers without ns->lock. */
		smp_store_release(&ns->fast, f);
	}
	WRITE_ONCE(f->stopped, false);
	lvs_fast_watch_soon(f);
}

void lvs_fast_stop(struct lvs_netns *ns)
{
	lockdep_assert_held(&ns->lock);

	if (!ns->fast)
		return;
	WRITE_ONCE(ns->fast->stopped, true);
	lvs_fast_watch_soon(ns->fast);
}

void lvs_fast_device_event(struct lvs_netns *ns, const struct net_device *dev)
{
	/* Pairs with lvs_fast_start(). */
	struct lvs_fast *f = smp_load_acquire(&ns->fast);
	struct lvs_fast_device *d;

	if (!f)
		return;
	mutex_lock(&f->devices_lock);
	d = xa_load(&f->devices, (u32)dev->ifindex);
	if (d)
		lvs_fast_device_del(f, d);
	mutex_unlock(&f->devices_lock);
	lvs_fast_changed(f);
	lvs_ways_sweep(f);
}

void lvs_fast_end(struct lvs_netns *ns)
{
	struct lvs_fast *f = ns->fast;

	if (!f)
		return;
	lvs_listener_stop(&f->firewall.rules);	/* it queues the work item */
	cancel_delayed_work_sync(&f->watch);
	lvs_listener_stop(&f->routes);
	lvs_fast_devices_update(f, true);
	lvs_fast_post_update(f);	/* unregisters the hooks, because ns->dying is set */
	lvs_fast_changed(f);
	lvs_ways_sweep(f);
}
