/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The kernel applies IPsec policies in its sockets and when it forwards.  The packets that we take in INPUT pass neither
 * place, so these functions apply the policies.  README.md has the whole picture.  All functions are [packet].
 */
#ifndef LVS_PACKET_IPSEC_H
#define LVS_PACKET_IPSEC_H

#include <net/xfrm.h>

#include "conn/conn_table.h"
#include "conn/context.h"

/* Has this host a policy for @direction (XFRM_POLICY_IN or _OUT), or does it block that direction by default? */
static __always_inline bool lvs_ipsec_is_on(const struct net *net, int direction)
{
#ifdef CONFIG_XFRM
	return unlikely(READ_ONCE(net->xfrm.policy_count[direction]) ||
			READ_ONCE(net->xfrm.policy_default[direction]) == XFRM_USERPOLICY_BLOCK);
#else
	return false;
#endif
}

bool lvs_ipsec_admits_slow(const struct lvs_ctx *x);
/* Would a socket get this packet?  If not, leave it to the stack: that drops it, unless a socket has a policy of its own. */
static __always_inline bool lvs_ipsec_admits(const struct lvs_ctx *x)
{
	if (likely(!lvs_ipsec_is_on(x->ns->net, XFRM_POLICY_IN) && !secpath_exists(x->skb)))
		return true;
	return lvs_ipsec_admits_slow(x);
}

/* The admitted packet now goes from this host to itself.  Its socket must judge it like one from the loopback device. */
void lvs_ipsec_make_local(const struct lvs_ctx *x);

/* The type and code of the ICMP error in @x.  A route lookup takes them in place of the destination port. */
__be16 lvs_ipsec_icmp_selector(const struct lvs_ctx *x);

/*
 * Applies the outbound policies to a packet for @dest.  @dst is the route to @dest, and @flow has the family, protocol,
 * addresses and ports with which the packet will leave.
 *
 * Returns @dst if the packet may leave as it is, or else a route that protects it and has a smaller MTU.  Call
 * lvs_ipsec_put() after sending.  NULL: a policy blocks the packet, or has no keys yet; that is counted for @dest.
 */
struct dst_entry *lvs_ipsec_route(struct lvs_dest *dest, struct dst_entry *dst, const struct lvs_pkt *flow, u32 mark);

struct dst_entry *lvs_ipsec_route_nat_slow(const struct lvs_ctx *x, struct lvs_conn *cp, struct dst_entry *dst);
/* lvs_ipsec_route() for a request or an ICMP error that NAT or full NAT is about to translate. */
static __always_inline struct dst_entry *lvs_ipsec_route_nat(const struct lvs_ctx *x, struct lvs_conn *cp,
							     struct dst_entry *dst)
{
	return lvs_ipsec_is_on(x->ns->net, XFRM_POLICY_OUT) ? lvs_ipsec_route_nat_slow(x, cp, dst) : dst;
}

/* Releases a result of these functions, which may be NULL.  Only a route that protects has a reference. */
static __always_inline void lvs_ipsec_put(struct dst_entry *dst)
{
	if (dst && unlikely(dst_xfrm(dst)))
		dst_release(dst);
}

#endif
