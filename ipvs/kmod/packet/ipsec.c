// SPDX-License-Identifier: GPL-2.0
#include "conn/conn.h"
#include "packet/ipsec.h"
#include "table/route.h"

/* ------------------------------------------------------------------ inbound -- */

/* With IPv6, AH is an extension header, and our parser has skipped it. */
static bool lvs_ipsec_has_ah(const struct lvs_ctx *x)
{
	unsigned int offset = 0;

	return x->pkt.af == AF_INET6 && x->pkt.flags & LVS_PKT_OPTIONS &&
	       ipv6_find_hdr(x->skb, &offset, NEXTHDR_AUTH, NULL, NULL) == NEXTHDR_AUTH;
}

noinline bool lvs_ipsec_admits_slow(const struct lvs_ctx *x)
{
	const struct lvs_pkt *p = &x->pkt;
	const struct lvs_conn *cp;

	if (x->hook != NF_INET_LOCAL_IN)
		return true;
	/* The stack verifies and removes that header, and then the packet comes here again. */
	if (lvs_ipsec_has_ah(x))
		return false;
	if (xfrm_policy_check(NULL, XFRM_POLICY_IN, x->skb, p->af))
		return true;

	cp = lvs_conn_find_out(x->ns, p->af, p->proto, p->saddr.ip6, p->sport, p->daddr.ip6, p->dport);
	if (cp && cp->dest)
		atomic_long_inc(&cp->dest->ipsec_drops);
	return false;
}

void lvs_ipsec_make_local(const struct lvs_ctx *x)
{
	secpath_reset(x->skb);
	/* Only IPv4 exempts the loopback device from the policies. */
	if (x->pkt.af == AF_INET)
		IPCB(x->skb)->flags |= IPSKB_NOPOLICY;
}

/* ----------------------------------------------------------------- outbound -- */

__be16 lvs_ipsec_icmp_selector(const struct lvs_ctx *x)
{
	union flowi_uli selector = {};

	skb_copy_bits(x->skb, (int)x->pkt.l4, &selector.icmpt, sizeof(selector.icmpt));
	return selector.ports.dport;
}

noinline struct dst_entry *lvs_ipsec_route(struct lvs_dest *dest, struct dst_entry *dst, const struct lvs_pkt *flow, u32 mark)
{
	struct dst_entry *found;
	struct flowi key;

	if (!lvs_ipsec_is_on(dest->ns->net, XFRM_POLICY_OUT) || lvs_dst_is_local(dst, flow->af))
		return dst;

	lvs_flow_key(&key, flow);
	key.flowi_oif = dst->dev->ifindex;
	key.flowi_mark = mark;

	/* The lookup consumes a reference, and returns one. */
	if (!dst_hold_safe(dst))
		return NULL;
	found = xfrm_lookup(dest->ns->net, dst, &key, NULL, 0);
	if (IS_ERR(found)) {
		atomic_long_inc(&dest->ipsec_drops);
		return NULL;
	}
	if (found == dst)
		dst_release(dst);
	return found;
}

noinline struct dst_entry *lvs_ipsec_route_nat_slow(const struct lvs_ctx *x, struct lvs_conn *cp, struct dst_entry *dst)
{
	struct lvs_pkt flow = x->pkt;

	if (READ_ONCE(cp->flags) & LVS_CONN_FULLNAT) {
		memcpy(&flow.saddr, lvs_conn_source(cp), lvs_addr_size(cp->af));
		flow.sport = cp->sport;
	}
	lvs_conn_end(cp, LVS_REAL, &flow.daddr);
	flow.dport = lvs_is_icmp(&flow) ? lvs_ipsec_icmp_selector(x) : cp->dport;

	return lvs_ipsec_route(cp->dest, dst, &flow, x->skb->mark);
}
