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

bool lvs_dst6_has_one_path(const struct dst_entry *dst)
{
	const struct fib6_info *from = rcu_dereference(container_of(dst, struct rt6_info, dst)->from);

	return from && !READ_ONCE(from->fib6_nsiblings) && !(from->nh && nexthop_is_multipath(from->nh));
}

/* If there are several paths, the choice depends on both addresses and perhaps the ports. */
bool lvs_has_one_path(struct net *net, struct sk_buff *skb, const struct lvs_pkt *pkt)
{
#ifdef CONFIG_IP_ROUTE_MULTIPATH
	struct flowi4 fl4 = {};
	struct fib_result res;

	if (pkt->af == AF_INET) {
		fl4.daddr = pkt->daddr.ip;
		return !fib_lookup(net, &fl4, &res, 0) && fib_info_num_path(res.fi) == 1;
	}
#endif
	return pkt->af == AF_INET || lvs_dst6_has_one_path(skb_dst(skb));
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
	rt->saddr = own;
	lvs_route_swap(dest, rt);
	/* The device may have gone down, or the dest may have been removed, before the route was cached. */
	smp_mb();
	if (unlikely(!netif_running(dst->dev) ||
		     !(READ_ONCE(dest->server.flags) & LVS_SERVER_AVAILABLE)))
		lvs_dest_forget_route(dest);
	return dst;
}
