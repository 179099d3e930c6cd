/* SPDX-License-Identifier: GPL-2.0 */
/* Routes to servers and to other addresses.  All functions are [packet], but those for other addresses need only RCU. */
#ifndef LVS_TABLE_ROUTE_H
#define LVS_TABLE_ROUTE_H

#include <net/ip_fib.h>
#include <net/nexthop.h>

#include "lib/parse.h"
#include "table/objects.h"

void lvs_dest_forget_route(struct lvs_dest *dest);	/* any context */
/*
 * The route to @dest by its address alone; no reference is taken.  NULL: none.  If @saddr is not NULL, it gets
 * the source address of the route.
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

/*
 * The route of a packet to @dest, without IPsec and without a reference; NULL: none.  @flow has the family, protocol,
 * addresses and ports with which the packet will leave.  Its mark does not count, because that has led it to IPVS.
 */
struct dst_entry *lvs_route_flow(struct lvs_dest *dest, const struct lvs_pkt *flow);
/* Makes the key with which the kernel looks up the route or the IPsec policy of @flow. */
void lvs_flow_key(struct flowi *key, const struct lvs_pkt *flow);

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

/* Can a route depend on more than the destination?  The kernel never forgets that it had a policy rule. */
static __always_inline bool lvs_has_policy_routing(const struct net *net, u8 af)
{
	return af == AF_INET ? fib4_has_custom_rules(net) : fib6_has_custom_rules(net) || fib6_routes_require_src(net);
}

struct lvs_prefix lvs_prefix_of6(const struct dst_entry *dst);
static __always_inline struct lvs_prefix lvs_prefix_of4(const struct fib_result *res)
{
	return (struct lvs_prefix){
		.is_default = !res->prefixlen,
		.has_one_path = fib_info_num_path(res->fi) == 1 && (res->prefixlen || res->table->tb_num_default <= 1),
	};
}

/* Do all flows to a server have its cached route @rt?  @rt may be NULL. */
static __always_inline bool lvs_route_is_only(const struct net *net, const struct lvs_route *rt, u8 af)
{
	return likely(rt && rt->prefix.has_one_path && !lvs_has_policy_routing(net, af));
}

static inline bool lvs_dst_has_gateway(const struct dst_entry *dst, u16 af)
{
	if (af == AF_INET)
		return container_of(dst, struct rtable, dst)->rt_uses_gateway;
	return container_of(dst, struct rt6_info, dst)->rt6i_flags & RTF_GATEWAY;
}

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

/*
 * lvs_route_direct(), if all requests with the forwarding method @fwd take that route; else NULL.  Direct routing always
 * does: its packets keep the virtual address, so no rule or gateway can tell to which server they go.
 */
static __always_inline const struct lvs_route *lvs_route_shared(const struct net *net, const struct lvs_dest *dest, u8 af, u32 fwd)
{
	const struct lvs_route *rt = lvs_route_direct(net, dest, af);

	return fwd == IP_VS_CONN_F_DROUTE || lvs_route_is_only(net, rt, af) ? rt : NULL;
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
