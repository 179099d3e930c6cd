// SPDX-License-Identifier: GPL-2.0
/*
 * Routes to servers.  Each dest caches its route.  Packets use it under RCU without a reference,
 * and look it up again when dst_check() says that it is stale.
 */
#include <linux/inetdevice.h>
#include <net/addrconf.h>
#include <net/ip6_route.h>
#include <net/ip_fib.h>
#include <net/nexthop.h>
#include <net/route.h>

#include "table/private.h"

static void lvs_route_free(struct rcu_head *head)
{
	struct lvs_route *rt = container_of(head, struct lvs_route, rcu);

	dst_release(rt->dst);
	kfree(rt);
}

static void lvs_route_swap(struct lvs_dest *dest, struct lvs_route *new)
{
	struct lvs_route *old;

	spin_lock_bh(&dest->route_lock);
	old = rcu_replace_pointer(dest->route, new, lockdep_is_held(&dest->route_lock));
	spin_unlock_bh(&dest->route_lock);
	if (old)
		call_rcu(&old->rcu, lvs_route_free);
}

void lvs_dest_forget_route(struct lvs_dest *dest)
{
	if (rcu_access_pointer(dest->route))
		lvs_route_swap(dest, NULL);
}

/* KNOWN_NH: the neighbour to ask for is the server (or its gateway), never the
 * packet's own destination, which in direct routing is the virtual address. */
static struct dst_entry *lvs_route4(struct net *net, __be32 daddr, __be32 *saddr)
{
	struct flowi4 fl4 = { .daddr = daddr, .flowi4_flags = FLOWI_FLAG_KNOWN_NH };
	struct rtable *rt = ip_route_output_key(net, &fl4);

	if (IS_ERR(rt))
		return NULL;
	*saddr = fl4.saddr;
	return &rt->dst;
}

#if IS_ENABLED(CONFIG_IPV6)
static struct dst_entry *lvs_route6(struct net *net, const struct in6_addr *daddr,
				    struct in6_addr *saddr, bool want_saddr)
{
	struct flowi6 fl6 = { .daddr = *daddr, .flowi6_flags = FLOWI_FLAG_KNOWN_NH };
	struct dst_entry *dst = ip6_route_output(net, NULL, &fl6);

	if (dst->error)
		goto fail;
	if (want_saddr && ipv6_addr_any(&fl6.saddr) &&
	    ipv6_dev_get_saddr(net, dst->dev, daddr, 0, &fl6.saddr) < 0)
		goto fail;
	*saddr = fl6.saddr;
	return dst;
fail:
	dst_release(dst);
	return NULL;
}
#endif

struct dst_entry *lvs_route_to(struct net *net, u16 af, const union nf_inet_addr *daddr,
			       union nf_inet_addr *saddr)
{
	union nf_inet_addr own = {};
	struct dst_entry *dst = NULL;

	if (af == AF_INET)
		dst = lvs_route4(net, daddr->ip, &own.ip);
#if IS_ENABLED(CONFIG_IPV6)
	else
		dst = lvs_route6(net, &daddr->in6, &own.in6, saddr != NULL);
#endif
	if (saddr)
		*saddr = own;
	return dst;
}

/* If there are several paths, the choice depends on both addresses and perhaps the ports. */
bool lvs_has_one_path(struct net *net, struct sk_buff *skb, const struct lvs_pkt *pkt)
{
#if IS_ENABLED(CONFIG_IPV6)
	const struct fib6_info *from;
#endif
#ifdef CONFIG_IP_ROUTE_MULTIPATH
	struct flowi4 fl4 = {};
	struct fib_result res;

	if (pkt->af == AF_INET) {
		fl4.daddr = pkt->daddr.ip;
		return !fib_lookup(net, &fl4, &res, 0) && fib_info_num_path(res.fi) == 1;
	}
#endif
#if IS_ENABLED(CONFIG_IPV6)
	if (pkt->af == AF_INET6) {
		from = rcu_dereference(container_of(skb_dst(skb), struct rt6_info, dst)->from);
		return from && !READ_ONCE(from->fib6_nsiblings) &&
		       !(from->nh && nexthop_is_multipath(from->nh));
	}
#endif
	return true;
}

/* ------------------------------------------------------ is the server there -- */

static enum lvs_link lvs_link_of(const struct neighbour *n)
{
	u8 state = READ_ONCE(n->nud_state);

	if (state & NUD_FAILED)
		return LVS_LINK_FAILED;
	return state & (NUD_PROBE | NUD_INCOMPLETE) ? LVS_LINK_ASKED : LVS_LINK_FINE;
}

/* Probes the neighbour.  The kernel would do that only after half a minute, or never. */
static void lvs_link_ask(struct lvs_dest *dest, struct neighbour *n)
{
	u32 now = (u32)jiffies;

	if (now - READ_ONCE(dest->health.asked) < HZ / 2)
		return;
	WRITE_ONCE(dest->health.asked, now);
	if (READ_ONCE(n->nud_state) == NUD_NONE)	/* nothing was sent to it yet */
		neigh_event_send(n, NULL);
	else if (now - (u32)READ_ONCE(n->confirmed) >= LVS_CHANCE_QUIET &&
		 READ_ONCE(n->nud_state) & (NUD_REACHABLE | NUD_STALE | NUD_DELAY))
		neigh_update(n, NULL, NUD_PROBE, 0, 0);
}

/* The kernel gives a neighbour up after three probes, and a lossy network loses three now and then.
 * So a silent server gets more. */
static void lvs_link_ask_again(struct lvs_dest *dest, struct neighbour *n, enum lvs_link link)
{
	u32 now = (u32)jiffies, reprobes = READ_ONCE(dest->health.reprobes);
	bool has_failed = link == LVS_LINK_FAILED || reprobes >= LVS_CHANCE_REPROBES;

	if (now - READ_ONCE(dest->health.asked) < (has_failed ? HZ / 2 : LVS_CHANCE_REPROBE))
		return;
	WRITE_ONCE(dest->health.asked, now);
	if (link == LVS_LINK_FAILED)
		neigh_event_send(n, NULL);
	if (has_failed) {
		lvs_dest_failed(dest, LVS_UNREACHABLE);
	} else if (n->ops->solicit) {
		WRITE_ONCE(dest->health.reprobes, reprobes + 1);
		n->ops->solicit(n, NULL);
	}
}

/* The server needs no probe, or may get none. */
static void lvs_link_trust(struct lvs_dest *dest)
{
	WRITE_ONCE(dest->health.confirmed, (u32)jiffies);
	lvs_server_flag(&dest->server, LVS_SERVER_SILENT, false);
}

static void lvs_link_check(struct lvs_dest *dest, struct neighbour *n)
{
	bool was = READ_ONCE(dest->server.flags) & LVS_SERVER_SILENT, silent;
	u32 confirmed = (u32)READ_ONCE(n->confirmed), updated = (u32)READ_ONCE(n->updated);
	enum lvs_link link = lvs_link_of(n);

	if (link == LVS_LINK_FINE || confirmed != READ_ONCE(dest->health.confirmed)) {
		WRITE_ONCE(dest->health.confirmed, confirmed);
		WRITE_ONCE(dest->health.reprobes, 0);
	}
	silent = lvs_link_silent(link, (u32)jiffies - updated, was);
	lvs_server_flag(&dest->server, LVS_SERVER_SILENT, silent);
	if (silent)
		lvs_link_ask_again(dest, n, link);
	else if (link == LVS_LINK_FINE)
		lvs_link_ask(dest, n);
}

void lvs_dest_look(struct lvs_dest *dest)
{
	enum { STEP = HZ / 50 + 1 };
	u32 now = (u32)jiffies;
	struct dst_entry *dst;
	struct neighbour *n;

	if (now - READ_ONCE(dest->health.looked) < STEP)
		return;
	WRITE_ONCE(dest->health.looked, now);
	if (!lvs_retries(dest->ns, rcu_dereference(dest->svc))) {
		lvs_link_trust(dest);
		return;
	}
	dst = lvs_route_dest(dest, NULL);
	if (!dst) {
		lvs_server_flag(&dest->server, LVS_SERVER_SILENT, true);
		return;
	}
	if (lvs_dst_is_local(dst, dest->server.af)) {
		lvs_link_trust(dest);
		return;
	}
	n = dst_neigh_lookup(dst, &dest->server.addr);
	if (!n)
		return;
	if (READ_ONCE(n->nud_state) & (NUD_PERMANENT | NUD_NOARP))
		lvs_link_trust(dest);
	else
		lvs_link_check(dest, n);
	neigh_release(n);
}

/* Jiffies since @dest answered a client or a probe. */
static u32 lvs_dest_quiet(const struct lvs_dest *dest)
{
	u32 heard = READ_ONCE(dest->health.heard), confirmed = READ_ONCE(dest->health.confirmed);
	u32 now = (u32)jiffies;

	return min(now - heard, now - confirmed);
}

/* The least lvs_dest_quiet() of the other servers.  Probes them, because they may have no clients. */
static u32 lvs_others_quiet(const struct lvs_dest *dest)
{
	enum { WITNESSES = 16 };
	struct lvs_service *svc = rcu_dereference(dest->svc);
	u32 least = U32_MAX, left = WITNESSES;
	struct lvs_server *s;

	if (!svc)
		return least;
	list_for_each_entry_rcu(s, &svc->pool.servers, list) {
		if (s == &dest->server)
			continue;
		lvs_dest_is_silent(lvs_dest_of(s));
		least = min(least, lvs_dest_quiet(lvs_dest_of(s)));
		if (!--left)
			break;
	}
	return least;
}

bool lvs_dest_is_dead(struct lvs_dest *dest)
{
	struct lvs_outage *outage = &dest->health.outage;
	u32 others;

	if (!lvs_dest_is_silent(dest))
		return false;
	if ((u32)jiffies - READ_ONCE(outage->seen) >= LVS_CHANCE_REPROBE) {
		others = lvs_others_quiet(dest);
		spin_lock_bh(&dest->route_lock);
		lvs_outage_observe(outage, (u32)jiffies, lvs_dest_quiet(dest), others);
		spin_unlock_bh(&dest->route_lock);
	}
	return READ_ONCE(outage->proved);
}

/* ------------------------------------------------------------ cached routes -- */

u32 lvs_dst_cookie(struct dst_entry *dst, u16 af)
{
#if IS_ENABLED(CONFIG_IPV6)
	if (af == AF_INET6)
		return rt6_get_cookie(container_of(dst, struct rt6_info, dst));
#endif
	return 0;
}

/* Looks the route up, and caches it unless its device is going down. */
struct dst_entry *lvs_route_ask(struct lvs_dest *dest, union nf_inet_addr *saddr)
{
	union nf_inet_addr own = {};
	struct dst_entry *dst;
	struct lvs_route *rt;

	dst = lvs_route_to(dest->ns->net, dest->server.af, &dest->server.addr, &own);
	if (!dst) {
		lvs_dest_forget_route(dest);
		return NULL;
	}
	if (saddr)
		*saddr = own;
	rt = kmalloc(sizeof(*rt), GFP_ATOMIC);
	if (!rt) {
		/* The route cannot be cached.  RCU keeps it valid for this packet. */
		dst_release(dst);
		return dst;
	}
	rt->dst = dst;
	rt->cookie = lvs_dst_cookie(dst, dest->server.af);
	rt->mtu = dst_mtu(dst);
	rt->saddr = own;
	lvs_route_swap(dest, rt);
	/* The device may have gone down, or the dest may have been removed, before the route was
	 * cached. */
	smp_mb();
	if (unlikely(!netif_running(dst->dev) ||
		     !(READ_ONCE(dest->server.flags) & LVS_SERVER_AVAILABLE)))
		lvs_dest_forget_route(dest);
	return dst;
}

/*
 * Drops the cached routes through @dev, or an idle server would keep the device from being
 * unregistered.  Also drops stale routes: a route that IPv6 has detached from the device may still
 * hold it through its parent route.
 */
static void lvs_forget_device(struct lvs_netns *ns, const struct net_device *dev)
{
	struct lvs_service *svc;
	struct lvs_server *s;
	struct lvs_route *rt;
	unsigned long id;

	mutex_lock(&ns->lock);
	xa_for_each(&ns->service_ids, id, svc) {
		list_for_each_entry(s, &svc->pool.servers, list) {
			rcu_read_lock();
			rt = rcu_dereference(lvs_dest_of(s)->route);
			if (rt && (rt->dst->dev == dev || !dst_check(rt->dst, rt->cookie)))
				lvs_dest_forget_route(lvs_dest_of(s));
			rcu_read_unlock();
		}
	}
	mutex_unlock(&ns->lock);
}

static int lvs_netdev_event(struct notifier_block *nb, unsigned long event, void *ptr)
{
	struct net_device *dev = netdev_notifier_info_to_dev(ptr);

	if (event != NETDEV_DOWN && event != NETDEV_UNREGISTER)
		return NOTIFY_DONE;
	lvs_forget_device(lvs_netns(dev_net(dev)), dev);
	lvs_fast_forget(lvs_netns(dev_net(dev)), dev);
	if (event == NETDEV_UNREGISTER)
		lvs_fast_device_gone(lvs_netns(dev_net(dev)), dev);
	return NOTIFY_DONE;
}

static struct notifier_block lvs_netdev_notifier = {
	.notifier_call = lvs_netdev_event,
	/* Before IPv6 takes its routes off the device. */
	.priority = ADDRCONF_NOTIFY_PRIORITY + 5,
};

int lvs_route_init(void)
{
	return register_netdevice_notifier(&lvs_netdev_notifier);
}

void lvs_route_exit(void)
{
	unregister_netdevice_notifier(&lvs_netdev_notifier);
}
