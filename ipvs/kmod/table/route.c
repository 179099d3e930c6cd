// SPDX-License-Identifier: GPL-2.0
/*
 * Routes to servers.  A route belongs to a flow, because policy rules and multipath choose by its source and ports.
 *
 * Without these, all flows to a server have the same route.  So each dest caches the route to its address.  Packets use
 * it under RCU without a reference, and look it up again when dst_check() says that it is stale.
 */
#include <linux/inetdevice.h>
#include <net/addrconf.h>
#include <net/ip6_route.h>
#include <net/route.h>

#include "table/route.h"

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

/*
 * KNOWN_NH: the neighbour to ask for is the server (or its gateway), never the
 * packet's own destination, which in direct routing is the virtual address.
 */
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

struct dst_entry *lvs_route_flow6(struct net *net, struct flowi6 *fl6)
{
	struct dst_entry *dst = ip6_route_output(net, NULL, fl6);

	if (dst->error) {
		dst_release(dst);
		return NULL;
	}
	dst = xfrm_lookup_route(net, dst, flowi6_to_flowi(fl6), NULL, 0);
	return IS_ERR(dst) ? NULL : dst;
}

struct dst_entry *lvs_route_from(struct net *net, u8 af, u8 proto, const __be32 *saddr, __be16 sport, const __be32 *daddr,
				 __be16 dport, u32 mark)
{
	struct dst_entry *dst;

	if (af == AF_INET) {
		struct flowi4 fl4 = { .saddr = *saddr, .daddr = *daddr, .flowi4_proto = proto, .flowi4_mark = mark,
				      .flowi4_flags = FLOWI_FLAG_ANYSRC };
		struct rtable *rt;

		fl4.fl4_sport = sport;
		fl4.fl4_dport = dport;
		rt = ip_route_output_key(net, &fl4);
		if (IS_ERR(rt))
			return NULL;
		dst = &rt->dst;
	} else {
		struct flowi6 fl6 = { .flowi6_proto = proto, .flowi6_mark = mark };

		fl6.fl6_sport = sport;
		fl6.fl6_dport = dport;
		memcpy(&fl6.saddr, saddr, sizeof(fl6.saddr));
		memcpy(&fl6.daddr, daddr, sizeof(fl6.daddr));
		return lvs_route_flow6(net, &fl6);
	}
	if (!dst->error)
		return dst;
	dst_release(dst);
	return NULL;
}

noinline bool lvs_route_is_local(struct net *net, u8 af, const __be32 *addr)
{
	const struct in6_addr *addr6 = (const struct in6_addr *)addr;
	struct dst_entry *dst;
	bool is_local;

	if (af == AF_INET)
		return inet_addr_type(net, *addr) == RTN_LOCAL;
	dst = lvs_route_to(net, af, &(union nf_inet_addr){ .in6 = *addr6 }, NULL);
	is_local = dst && lvs_dst_is_local(dst, af);
	dst_release(dst);
	return is_local;
}

bool lvs_addr_is_local(struct net *net, u8 af, const __be32 *addr)
{
	return (af == AF_INET6 && ipv6_chk_addr(net, (const struct in6_addr *)addr, NULL, 0)) || lvs_route_is_local(net, af, addr);
}

struct lvs_prefix lvs_prefix_of6(const struct dst_entry *dst)
{
	const struct fib6_info *from = rcu_dereference(container_of(dst, struct rt6_info, dst)->from);

	if (!from)
		return (struct lvs_prefix){};
	return (struct lvs_prefix){
		.is_default = !from->fib6_dst.plen,
		.has_one_path = !READ_ONCE(from->fib6_nsiblings) && !(from->nh && nexthop_is_multipath(from->nh)),
	};
}

/* The entry from which @dst, the route of @flow, comes.  A route of IPv4 does not name it. */
static struct lvs_prefix lvs_prefix_of(struct net *net, const struct lvs_pkt *flow, const struct dst_entry *dst)
{
	struct fib_result res;
	struct flowi key;

	if (flow->af == AF_INET6)
		return lvs_prefix_of6(dst);

	lvs_flow_key(&key, flow);
	if (fib_lookup(net, &key.u.ip4, &res, 0))
		return (struct lvs_prefix){};
	return lvs_prefix_of4(&res);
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
struct dst_entry *lvs_route_refresh(struct lvs_dest *dest, union nf_inet_addr *saddr)
{
	const struct lvs_pkt anybody = { .af = (u8)dest->server.af, .daddr = dest->server.addr };
	union nf_inet_addr own = {};
	struct dst_entry *dst;
	struct lvs_route *rt;

	lvs_assert_packet();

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
	rt->is_direct = lvs_dst_is_direct(dst, (u8)dest->server.af);
	rt->prefix = lvs_prefix_of(dest->ns->net, &anybody, dst);
	rt->saddr = own;
	lvs_route_swap(dest, rt);
	/* The device may have gone down, or the dest may have been removed, before the route was cached. */
	smp_mb();
	if (unlikely(!netif_running(dst->dev) ||
		     !(READ_ONCE(dest->server.flags) & LVS_SERVER_AVAILABLE)))
		lvs_dest_forget_route(dest);
	return dst;
}

/* ---------------------------------------------------------- routes of flows -- */

void lvs_flow_key(struct flowi *key, const struct lvs_pkt *flow)
{
	memset(key, 0, sizeof(*key));
	key->flowi_proto = flow->proto;
	key->flowi_iif = LOOPBACK_IFINDEX;
	if (flow->af == AF_INET) {
		key->flowi_flags = FLOWI_FLAG_ANYSRC;
		key->u.ip4.saddr = flow->saddr.ip;
		key->u.ip4.daddr = flow->daddr.ip;
		key->u.ip4.fl4_sport = flow->sport;
		key->u.ip4.fl4_dport = flow->dport;
	} else {
		key->u.ip6.saddr = flow->saddr.in6;
		key->u.ip6.daddr = flow->daddr.in6;
		key->u.ip6.fl6_sport = flow->sport;
		key->u.ip6.fl6_dport = flow->dport;
	}
}

/* The kernel's route for @flow, without IPsec and without a reference; NULL: none. */
static struct dst_entry *lvs_route_lookup(struct net *net, const struct lvs_pkt *flow)
{
	struct dst_entry *dst;
	struct flowi key;

	lvs_flow_key(&key, flow);
	if (flow->af == AF_INET) {
		struct rtable *rt = __ip_route_output_key(net, &key.u.ip4);

		if (IS_ERR(rt))
			return NULL;
		dst = &rt->dst;
	} else {
		dst = ip6_route_output(net, NULL, &key.u.ip6);
	}

	dst_release(dst);	/* RCU keeps it */
	return dst->error ? NULL : dst;
}

/*
 * Has a policy rule for other traffic caught @flow, and given it @dst?  The table of such a rule has one route for all
 * destinations.  It sends the packets from a virtual address to the clients' gateway, or delivers those of the clients to
 * this host.  @own is the route to the server by its address; it may be NULL.
 */
static bool lvs_route_is_catch_all(struct net *net, const struct lvs_pkt *flow, const struct dst_entry *dst,
				   const struct lvs_route *own)
{
	if (lvs_dst_is_local(dst, flow->af))
		return true;
	return own && !own->prefix.is_default && lvs_has_policy_routing(net, flow->af) && lvs_prefix_of(net, flow, dst).is_default;
}

struct dst_entry *lvs_route_flow(struct lvs_dest *dest, const struct lvs_pkt *flow)
{
	struct dst_entry *dst = lvs_route_dest(dest, NULL);
	const struct lvs_route *own = rcu_dereference(dest->route);
	struct net *net = dest->ns->net;

	lvs_assert_packet();

	if (dst && (lvs_dst_is_local(dst, flow->af) || lvs_route_is_only(net, own, flow->af)))
		return dst;

	dst = lvs_route_lookup(net, flow);
	if (dst && lvs_route_is_catch_all(net, flow, dst, own))
		return lvs_route_lookup(net, &(struct lvs_pkt){ .af = flow->af, .daddr = flow->daddr });
	return dst;
}
