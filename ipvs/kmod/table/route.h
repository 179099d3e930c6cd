/* SPDX-License-Identifier: GPL-2.0 */
/* Routes to servers and to other addresses.  All functions are [packet], but those for other addresses need only RCU. */
#ifndef LVS_TABLE_ROUTE_H
#define LVS_TABLE_ROUTE_H

#include "lib/parse.h"
#include "table/objects.h"

void lvs_dest_forget_route(struct lvs_dest *dest);	/* any context */
/*
 * The route to @dest; no reference is taken.  NULL: none.  If @saddr is not NULL, it gets the source
 * address of the route.
 */
struct dst_entry *lvs_route_refresh(struct lvs_dest *dest, union nf_inet_addr *saddr);
static __always_inline struct dst_entry *lvs_route_dest(struct lvs_dest *dest,
							union nf_inet_addr *saddr)
{
	struct lvs_route *rt = rcu_dereference(dest->route);

	if (unlikely(!rt || !dst_check(rt->dst, rt->cookie)))
		return lvs_route_refresh(dest, saddr);
	if (saddr)
		*saddr = rt->saddr;
	return rt->dst;
}

/* A route to anywhere, with a reference; NULL: none. */
struct dst_entry *lvs_route_to(struct net *net, u16 af, const union nf_inet_addr *daddr,
			       union nf_inet_addr *saddr);
/* ip6_route_output() with the IPsec policies, which IPv4's lookup applies itself.  With a reference; NULL: none. */
struct dst_entry *lvs_route_flow6(struct net *net, struct flowi6 *fl6);
/* The route of a packet that this host sends from @saddr, with IPsec and with a reference; NULL: none. */
struct dst_entry *lvs_route_from(struct net *net, u8 af, u8 proto, const __be32 *saddr, __be16 sport, const __be32 *daddr,
				 __be16 dport, u32 mark);
/* Does this host receive the packets to @addr? */
bool lvs_route_is_local(struct net *net, u8 af, const __be32 *addr);
/* The same, but an IPv6 address of a device also counts without its route.  That is cheaper. */
bool lvs_addr_is_local(struct net *net, u8 af, const __be32 *addr);
/* Does the route of @skb depend only on its destination (no multipath)?  Ignores policy rules. */
bool lvs_has_one_path(struct net *net, struct sk_buff *skb, const struct lvs_pkt *pkt);
bool lvs_dst6_has_one_path(const struct dst_entry *dst);
static __always_inline bool lvs_dst_is_local(const struct dst_entry *dst, u16 af)
{
	if (af == AF_INET)
		return container_of(dst, struct rtable, dst)->rt_flags & RTCF_LOCAL;
#if IS_ENABLED(CONFIG_IPV6)
	return container_of(dst, struct rt6_info, dst)->rt6i_flags & RTF_LOCAL;
#else
	return false;
#endif
}

/* Does @dst only hand a packet to one neighbour? */
static __always_inline bool lvs_dst_is_direct(const struct dst_entry *dst, u8 af)
{
	if (dst->error || dst_xfrm(dst) || dst->lwtstate || dst->dev->flags & IFF_LOOPBACK || netif_is_l3_master(dst->dev))
		return false;
	/* Such a route holds the packets until IPsec has keys. */
	if (dst->flags & DST_XFRM_QUEUE)
		return false;
	if (af == AF_INET)
		return container_of(dst, struct rtable, dst)->rt_type == RTN_UNICAST;
	return !(container_of(dst, struct rt6_info, dst)->rt6i_flags & (RTF_LOCAL | RTF_ANYCAST));
}

/* dst_check(), inline for IPv4. */
static __always_inline bool lvs_dst_holds(const struct net *net, struct dst_entry *dst, u32 cookie, u8 af)
{
	if (af == AF_INET)
		return READ_ONCE(dst->obsolete) == DST_OBSOLETE_FORCE_CHK &&
		       container_of(dst, struct rtable, dst)->rt_genid == rt_genid_ipv4(net);
	return dst_check(dst, cookie);
}

/* The route to @dest, whose family is @af, if it is cached, valid and direct; else NULL. */
static __always_inline const struct lvs_route *lvs_route_direct(const struct net *net, const struct lvs_dest *dest, u8 af)
{
	const struct lvs_route *rt = rcu_dereference(dest->route);

	return likely(rt && rt->is_direct && lvs_dst_holds(net, rt->dst, rt->cookie, af)) ? rt : NULL;
}

/* Makes the sockets that hold the IPv4 route @dst look it up again. */
static inline void lvs_dst_make_stale(struct dst_entry *dst)
{
	if (!dst_xfrm(dst) && READ_ONCE(dst->obsolete) == DST_OBSOLETE_FORCE_CHK)
		WRITE_ONCE(dst->obsolete, DST_OBSOLETE_KILL);
}

/* The cookie that dst_check() needs for a route. */
u32 lvs_dst_cookie(struct dst_entry *dst, u16 af);

#endif
