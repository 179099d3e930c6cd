// SPDX-License-Identifier: GPL-2.0
/* The fast path's tables of flows and of paths.  fastpath.h explains them. */
#include "fastpath/flowtable.h"
#include "fastpath/hooks.h"
#include "table/route.h"

void lvs_fast_watch_soon(struct lvs_fast *f)
{
	if (!test_and_set_bit(0, &f->watch_asked))
		mod_delayed_work(lvs_wq, &f->watch, 0);
}

/* ------------------------------------------------------------------- flows -- */

static u64 lvs_flow_hash_of(const struct lvs_fast *f, const struct lvs_pkt *p)
{
	const __be16 ports[2] = { p->sport, p->dport };
	u32 both;

	memcpy(&both, ports, sizeof(both));
	return lvs_flow_hash(f, (u8)p->af, p->saddr.ip6, p->daddr.ip6, both);
}

/* Counts an evicted flow.  Many evictions call for a larger table. */
static void lvs_flow_replaced(struct lvs_fast *f, const struct lvs_flowtable *flows)
{
	if (atomic_inc_return(&f->replaced) == 1 << (64 - flows->shift) >> 3)
		lvs_fast_watch_soon(f);
}

static void lvs_flow_write(struct lvs_fast *f, struct lvs_conn *cp, u64 hash, union lvs_offload offload)
{
	struct lvs_conn *const busy = (struct lvs_conn *)LVS_FLOW_BUSY, *old;
	struct lvs_flowtable *flows = rcu_dereference(f->flows);
	struct lvs_flow *flow = &flows->at[hash >> flows->shift];

	old = READ_ONCE(flow->cp);
	if (old == busy || cmpxchg(&flow->cp, old, busy) != old)
		return;
	if (old && flow->tag != lvs_flow_tag(hash) &&
	    (u16)(offload.begin - flow->offload.begin) < LVS_OFFLOAD_TICKS)
		lvs_flow_replaced(f, flows);
	WRITE_ONCE(flow->tag, lvs_flow_tag(hash));
	WRITE_ONCE(flow->offload.all, offload.all);
	WRITE_ONCE(cp->is_fast, 1);
	smp_store_release(&flow->cp, cp);
	/* Pairs with lvs_fast_forget_conn(): one of us sees the other. */
	smp_mb();
	if (unlikely(READ_ONCE(cp->flags) & LVS_CONN_DEAD))
		cmpxchg(&flow->cp, cp, NULL);
}

static void lvs_flow_erase(struct lvs_fast *f, struct lvs_conn *cp, const struct lvs_pkt *p)
{
	struct lvs_flowtable *flows = rcu_dereference(f->flows);
	struct lvs_flow *flow = &flows->at[lvs_flow_hash_of(f, p) >> flows->shift];

	if (READ_ONCE(flow->cp) == cp)
		cmpxchg(&flow->cp, cp, NULL);
}

static void lvs_copy_addr(union nf_inet_addr *to, const struct lvs_conn *cp, enum lvs_end end)
{
	memcpy(to, lvs_conn_addr(cp, end), cp->af == AF_INET ? sizeof(to->ip) : sizeof(to->in6));
}

void lvs_fast_forget_conn(struct lvs_conn *cp)
{
	struct lvs_fast *f = cp->ns->fast;
	struct lvs_pkt p = { .af = cp->af, .sport = cp->cport, .dport = cp->vport };

	rcu_read_lock();
	lvs_copy_addr(&p.saddr, cp, LVS_CLIENT);
	lvs_copy_addr(&p.daddr, cp, LVS_VIRTUAL);
	lvs_flow_erase(f, cp, &p);
	if (lvs_conn_fwd(cp) == IP_VS_CONN_F_MASQ) {
		p.sport = cp->dport;
		p.dport = lvs_conn_seen_port(cp);
		lvs_copy_addr(&p.saddr, cp, LVS_REAL);
		memcpy(&p.daddr, lvs_conn_seen_addr(cp), lvs_addr_size(cp->af));
		lvs_flow_erase(f, cp, &p);
	}
	rcu_read_unlock();
}

/* ------------------------------------------------------------------- paths -- */

static void lvs_fast_path_free(struct rcu_head *head)
{
	struct lvs_fast_path *path = container_of(head, struct lvs_fast_path, rcu);

	dst_release(path->dst);
	kfree(path);
}

/* Must be called with f->lock held. */
static void lvs_fast_path_drop(struct lvs_fast *f, u32 i)
{
	struct lvs_fast_path *path = rcu_dereference_protected(f->path[i], lockdep_is_held(&f->lock));

	RCU_INIT_POINTER(f->path[i], NULL);
	f->gone[i] = jiffies | 1;
	call_rcu(&path->rcu, lvs_fast_path_free);
}

static bool lvs_fast_path_is_free(const struct lvs_fast *f, u32 i)
{
	return !rcu_access_pointer(f->path[i]) &&
	       (!f->gone[i] || time_after(jiffies, f->gone[i] + LVS_FAST_REUSE));
}

static bool lvs_fast_path_is_stale(const struct lvs_fast_path *path)
{
	return path->dst && !dst_check(path->dst, path->cookie);
}

/* Must be called with f->lock held.  0: there is no room, or the route is gone already. */
static u8 lvs_fast_path_add(struct lvs_fast *f, int iif, struct dst_entry *dst, u8 af)
{
	struct lvs_fast_path *path, *old;
	u32 i, at = 0;

	for (i = LVS_FAST_PATHS - 1; i; i--) {
		old = rcu_dereference_protected(f->path[i], lockdep_is_held(&f->lock));
		if (old && lvs_fast_path_is_stale(old))
			lvs_fast_path_drop(f, i);
		else if (old && old->iif == iif && old->dst == dst)
			return (u8)i;	/* another CPU has added it */
		if (lvs_fast_path_is_free(f, i))
			at = i;
	}
	path = at ? kzalloc(sizeof(*path), GFP_ATOMIC) : NULL;
	if (!path || (dst && !dst_hold_safe(dst))) {
		kfree(path);
		if (!at)
			WRITE_ONCE(f->full, jiffies);
		return 0;
	}
	path->iif = iif;
	path->dst = dst;
	if (dst) {
		path->cookie = lvs_dst_cookie(dst, af);
		path->mtu = dst_mtu(dst);
	}
	rcu_assign_pointer(f->path[at], path);
	lvs_fast_watch_soon(f);		/* the device needs our hook */
	return (u8)at;
}

/* The number of the path from @iif by @dst (NULL: a request); 0: none. */
static u8 lvs_fast_path_get(struct lvs_fast *f, int iif, struct dst_entry *dst, u8 af)
{
	const struct lvs_fast_path *path;
	unsigned long irq;
	u32 i;
	u8 at;

	for (i = 1; i < LVS_FAST_PATHS; i++) {
		path = rcu_dereference(f->path[i]);
		if (path && path->iif == iif && path->dst == dst && !lvs_fast_path_is_stale(path))
			return (u8)i;
		if (!path && !f->gone[i])
			break;		/* no later slot was ever used */
	}
	/* The search for a free slot is long and holds the lock: if the table is full, try once a
	 * second. */
	if (i == LVS_FAST_PATHS && jiffies - READ_ONCE(f->full) < HZ)
		return 0;
	spin_lock_irqsave(&f->lock, irq);
	at = lvs_fast_path_add(f, iif, dst, af);
	spin_unlock_irqrestore(&f->lock, irq);
	return at;
}

static bool lvs_fast_path_uses(const struct lvs_fast_path *path, const struct net_device *dev)
{
	return path->iif == dev->ifindex || (path->dst && path->dst->dev == dev) ||
	       lvs_fast_path_is_stale(path);
}

void lvs_fast_forget(struct lvs_netns *ns, const struct net_device *dev)
{
	struct lvs_fast *f = ns->fast;
	struct lvs_fast_path *path;
	unsigned long irq;
	u32 i;

	if (!f)
		return;
	/* Netlink reports an error to the listener of firewall.c with interrupts off. */
	spin_lock_irqsave(&f->lock, irq);
	for (i = 1; i < LVS_FAST_PATHS; i++) {
		path = rcu_dereference_protected(f->path[i], lockdep_is_held(&f->lock));
		if (path && (!dev || lvs_fast_path_uses(path, dev)))
			lvs_fast_path_drop(f, i);
	}
	spin_unlock_irqrestore(&f->lock, irq);
}

/* @iif is the device that the packet came from. */
void lvs_fast_offload(struct lvs_netns *ns, struct lvs_conn *cp, const struct lvs_pkt *pkt, int iif,
			     enum lvs_dir dir, struct dst_entry *dst, u8 kind)
{
	struct lvs_fast *f = ns->fast;
	union lvs_offload offload = { .begin = lvs_offload_now() };

	lvs_fast_note_use(f);
	offload.kind = (dir == LVS_DIR_OUT ? LVS_OFFLOAD_REPLY : 0) | kind;
	offload.path = lvs_fast_path_get(f, iif, dir == LVS_DIR_OUT ? dst : NULL, (u8)pkt->af);
	if (offload.path)
		lvs_flow_write(f, cp, lvs_flow_hash_of(f, pkt), offload);
}

enum lvsd_ipvs_fast lvs_fast_mode(const struct lvs_service *svc)
{
	u32 flags = READ_ONCE(svc->flags);

	if (flags & LVSD_IPVS_SVC_F_FAST_NEVER)
		return LVSD_IPVS_FAST_NEVER;
	if (flags & LVSD_IPVS_SVC_F_FAST_ALWAYS)
		return LVSD_IPVS_FAST_ALWAYS;
	return READ_ONCE(svc->ns->sysctl.fast_path);
}
