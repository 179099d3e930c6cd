// SPDX-License-Identifier: GPL-2.0
/* The table of ways.  It has no lock: whoever takes a way out of its slot frees it. */
#include <net/ip.h>
#include <net/ip6_route.h>

#include "fastpath/hooks.h"
#include "fastpath/way.h"

enum { LVS_WAY_PROBES = 16 };

void lvs_fast_changed(struct lvs_fast *f)
{
	smp_mb__before_atomic();	/* a reader of the new version sees the change */
	atomic_inc(&f->changes);
}

struct lvs_next_hop lvs_next_hop_of(const struct dst_entry *dst)
{
	const struct rtable *rt = container_of(dst, struct rtable, dst);
	const struct net_device *dev = dst->dev;
	struct lvs_next_hop hop = { .oif = dev->ifindex, .mtu = READ_ONCE(dev->mtu) };
	const u16 af = dst->ops->family;

#ifdef CONFIG_IP_ROUTE_CLASSID
	hop.realms = dst->tclassid;
#endif
	if (af == AF_INET6 || rt->rt_pmtu || dst_metric_raw(dst, RTAX_MTU) || ip_mtu_locked(dst))
		hop.mtu = min(hop.mtu, dst_mtu(dst));
	if (af == AF_INET6)
		hop.gateway = *rt6_nexthop(container_of(dst, struct rt6_info, dst), &in6addr_any);
	else if (rt->rt_gw_family == AF_INET)
		ipv6_addr_set_v4mapped(rt->rt_gw4, &hop.gateway);
	else if (rt->rt_gw_family)
		hop.gateway = rt->rt_gw6;
	return hop;
}

/* A route of IPv6 with a lifetime ends without a new version, so it shares no way.  Returns it, or NULL for any other. */
static const void *lvs_expiring_route(const struct dst_entry *dst)
{
	const struct fib6_info *from = rcu_dereference(container_of(dst, struct rt6_info, dst)->from);

	return from && READ_ONCE(from->fib6_flags) & RTF_EXPIRES ? from : NULL;
}

/* Does @way stand for @dst, whose next hop is @hop?  @dst may be NULL. */
static bool lvs_way_leads(const struct lvs_way *way, const struct lvs_next_hop *hop, const struct dst_entry *dst)
{
	if (!way->dst || !dst)
		return way->dst == dst;
	if (way->dst->ops != dst->ops || !lvs_next_hop_is(&way->hop, hop))
		return false;
	return dst->ops->family == AF_INET || lvs_expiring_route(way->dst) == lvs_expiring_route(dst);
}

static void lvs_way_free(struct rcu_head *head)
{
	struct lvs_way *way = container_of(head, struct lvs_way, rcu);

	dst_release(way->dst);
	kfree(way);
}

static bool lvs_way_replace(struct lvs_way __rcu **slot, struct lvs_way *old, struct lvs_way *new)
{
	if (cmpxchg((__force struct lvs_way **)slot, old, new) != old)
		return false;
	if (old)
		call_rcu(&old->rcu, lvs_way_free);
	return true;
}

static noinline u32 lvs_way_add(struct lvs_fast *f, struct lvs_way_key key, struct dst_entry *dst, u32 slot,
				struct lvs_way *old)
{
	u32 serial = (u32)atomic_inc_return(&f->serials[slot % LVS_WAYS]) % U16_MAX + 1;
	struct lvs_way *way = kzalloc(sizeof(*way), GFP_ATOMIC | __GFP_NOWARN);

	if (!way || (dst && !dst_hold_safe(dst))) {
		kfree(way);
		return 0;
	}
	atomic_inc(&f->ways_made);
	way->key = key;
	way->number = (serial << LVS_WAY_BITS | slot % LVS_WAYS) << LVS_DSCP_BITS;
	way->tick = lvs_way_tick();
	if (dst) {
		way->dst = dst;
		way->hop = lvs_next_hop_of(dst);
		way->cookie = lvs_dst_cookie(dst, dst->ops->family);
	}
	if (lvs_way_replace(lvs_way_slot(f, key.af, key.reply, slot), old, way))
		return way->number;
	lvs_way_free(&way->rcu);
	return 0;
}

u32 lvs_way_get(struct lvs_fast *f, struct lvs_way_key key, struct dst_entry *dst)
{
	u32 tick = key.kind == LVS_WAY_CLEAR ? 0 : lvs_way_tick();
	u32 slot = __hash_32((u32)key.iif) + (u32)key.version + tick, i;
	struct lvs_next_hop hop = {};
	struct lvs_way *way;

	if (dst) {
		hop = lvs_next_hop_of(dst);
		slot += ntohl(hop.gateway.s6_addr32[3]) + (u32)hop.oif + hop.mtu + __hash_32(hop.realms);
	}
	slot = hash_32(slot, LVS_WAY_BITS);
	for (i = 0; i < LVS_WAY_PROBES; i++, slot++) {
		way = rcu_dereference(*lvs_way_slot(f, key.af, key.reply, slot));
		if (unlikely(!way || !lvs_way_holds(way, key.version, key.af, key.reply)))
			return lvs_way_add(f, key, dst, slot, way);
		if (likely(way->key.iif == key.iif && way->key.kind == key.kind && (!tick || way->tick == tick) &&
			   lvs_way_leads(way, &hop, dst)))
			return way->number;
	}
	return 0;
}

void lvs_ways_sweep(struct lvs_fast *f)
{
	struct lvs_way *way;
	u32 i;

	rcu_read_lock();
	for (i = 0; i < ARRAY_SIZE(f->ways); i++) {
		way = rcu_dereference(f->ways[i]);
		if (way && !lvs_way_holds(way, lvs_fast_version(f, way->key.af), way->key.af, way->key.reply))
			lvs_way_replace(&f->ways[i], way, NULL);
	}
	rcu_read_unlock();
}
