// SPDX-License-Identifier: GPL-2.0
/*
 * On a plain host the route to the client tells all that the IP layer would find out: whether a request may come from
 * there, and where the replies go.  This file never refuses a packet.  It only leaves it to the stack.
 */
#include <linux/inetdevice.h>
#include <net/addrconf.h>

#include "fastpath/routing.h"
#include "fastpath/way.h"
#include "packet/new_conn.h"
#include "packet/output.h"
#include "packet/relay.h"
#include "table/service.h"

struct lvs_lookup {
	struct lvs_fast *fast;
	struct net *net;
	struct lvs_service *svc;
	u64 version;
	u8 af;
	struct dst_entry *back;		/* to the client; RCU keeps it */
	bool is_only;			/* there is no other route to the client */
};

/* False: the host is not plain. */
static bool lvs_lookup_init(struct lvs_lookup *l, struct lvs_fast *f, u8 af)
{
	*l = (struct lvs_lookup){ .fast = f, .net = f->ns->net, .af = af, .version = lvs_fast_version(f, af) };
	smp_rmb();	/* pairs with lvs_fast_changed() */
	return likely(lvs_fast_is_clear(f, af) && READ_ONCE(f->routes.is_listening) && !lvs_routing_doubt(l->net, af));
}

static bool lvs_lookup_fails(const struct lvs_lookup *l, enum lvsd_ipvs_cause cause)
{
	lvs_fast_note(l->svc, cause);
	return false;
}

/* Has the IP layer no special rule for this address?  With IPv6 these are 2000::/3 and fc00::/7. */
static bool lvs_addr_is_ordinary(u8 af, const __be32 *addr)
{
	u8 first = *(const u8 *)addr;

	return af == AF_INET ? likely(first && first != 127 && first < 224) : first >> 5 == 1 || first >> 1 == 0x7e;
}

static void lvs_lookup_client4(struct lvs_lookup *l, __be32 client)
{
	struct flowi4 fl4 = { .daddr = client };
	struct fib_result res __uninitialized;
	struct rtable *rt;

	if (unlikely(fib_lookup(l->net, &fl4, &res, 0) || res.type != RTN_UNICAST))
		return;
	l->is_only = lvs_prefix_of4(&res).has_one_path;
	/* The next hop has a route for all its clients, except for those with a path MTU or a redirect. */
	rt = rcu_dereference(*this_cpu_ptr(res.nhc->nhc_pcpu_rth_output));
	if (unlikely(!rt || !lvs_dst_holds(l->net, &rt->dst, 0, AF_INET) || rcu_access_pointer(res.nhc->nhc_exceptions))) {
		rt = ip_route_output_key(l->net, &fl4);
		if (IS_ERR(rt))
			return;
		ip_rt_put(rt);
	}
	l->back = &rt->dst;
}

static void lvs_lookup_client6(struct lvs_lookup *l, const __be32 *client)
{
	struct flowi6 fl6 = { .daddr = *(const struct in6_addr *)client };

	l->back = ip6_route_output(l->net, NULL, &fl6);
	l->is_only = lvs_prefix_of6(l->back).has_one_path;
	dst_release(l->back);
}

static bool lvs_lookup_client(struct lvs_lookup *l, const __be32 *client)
{
	if (l->back)
		return true;
	if (l->af == AF_INET)
		lvs_lookup_client4(l, *client);
	else
		lvs_lookup_client6(l, client);
	return likely(l->back && lvs_dst_is_direct(l->back, l->af)) || lvs_lookup_fails(l, LVSD_IPVS_CAUSE_CLIENT_ROUTE);
}

/* Does @dev accept a packet from the host to which @back leads?  @dscp may select another route to it. */
static bool lvs_lookup_source(const struct lvs_lookup *l, const struct net_device *dev, const struct dst_entry *back, u32 dscp)
{
	enum { OFF, STRICT, LOOSE };
	struct in_device *in = __in_dev_get_rcu(dev);
	const struct inet6_dev *in6 = __in6_dev_get(dev);

	/* The packet may be for an upper device with the same MAC address, as with ipvlan. */
	if (unlikely(rcu_access_pointer(dev->rx_handler)) && !netif_is_macvlan_port(dev))
		return false;
	if (l->af == AF_INET6)
		return in6 && !READ_ONCE(in6->cnf.disable_ipv6);
	if (unlikely(!in))
		return false;
	return likely(back->dev == dev && !dscp) || IN_DEV_RPFILTER(in) == OFF ||
	       (IN_DEV_RPFILTER(in) == LOOSE && rcu_access_pointer(in->ifa_list)) ||
	       lvs_lookup_fails(l, LVSD_IPVS_CAUSE_RP_FILTER);
}

/* *@was_local remembers the answer for @addr. */
static bool lvs_lookup_is_local(const struct lvs_lookup *l, const __be32 *addr, u64 *was_local)
{
	if (likely(READ_ONCE(*was_local) == l->version))
		return true;
	if (!lvs_addr_is_ordinary(l->af, addr) || !lvs_route_is_local(l->net, l->af, addr))
		return false;
	WRITE_ONCE(*was_local, l->version);
	return true;
}

/* Would the IP layer deliver this request to IPVS? */
static bool lvs_lookup_request(struct lvs_lookup *l, const struct sk_buff *skb, const __be32 *client, const __be32 *virt)
{
	if (!lvs_lookup_is_local(l, virt, &l->svc->was_local))
		return false;
	/* IPv6 does not look the source up. */
	return lvs_addr_is_ordinary(l->af, client) && (l->af == AF_INET6 || lvs_lookup_client(l, client)) &&
	       lvs_lookup_source(l, skb->dev, l->back, lvs_dscp(skb->data, l->af));
}

/* Would the IP layer forward a reply from @dev, and send no redirect? */
static bool lvs_lookup_forwards(const struct lvs_lookup *l, const struct net_device *dev)
{
	struct in_device *in = __in_dev_get_rcu(dev);

	if (l->af == AF_INET6)
		return READ_ONCE(l->net->ipv6.devconf_all->forwarding) && l->back->dev != dev;
	return in && IN_DEV_FORWARD(in) && (l->back->dev != dev || !IN_DEV_TX_REDIRECTS(in));
}

/* Would a reply with the DSCP 0 that comes by @dev leave by l->back?  @rt leads to the server. */
static bool lvs_lookup_reply(struct lvs_lookup *l, const struct net_device *dev, const struct lvs_conn *cp,
			     const struct lvs_route *rt)
{
	const __be32 *client = lvs_end_addr(cp, l->af, LVS_CLIENT);

	if (unlikely(!lvs_addr_is_ordinary(l->af, client) ||
		     !lvs_addr_is_ordinary(l->af, lvs_end_addr(cp, l->af, LVS_REAL)) ||
		     !lvs_lookup_source(l, dev, rt->dst, 0) || !lvs_lookup_client(l, client)))
		return false;
	if (unlikely(!l->is_only))
		return lvs_lookup_fails(l, LVSD_IPVS_CAUSE_CLIENT_ROUTE);
	if (!(READ_ONCE(cp->flags) & LVS_CONN_FULLNAT))
		return lvs_lookup_forwards(l, dev);
	return lvs_lookup_is_local(l, lvs_conn_source(cp), &lvs_fullnat(cp)->pool->was_local) && !lvs_fullnat_is_narrow(cp, l->back);
}

static void lvs_lookup_set_request(const struct lvs_lookup *l, const struct sk_buff *skb, struct lvs_conn *cp)
{
	const struct lvs_way_key key = { .version = l->version, .iif = skb->dev->ifindex, .af = l->af };

	/* A tunnel can lead through the hooks of the other family. */
	if (likely(cp->daf == l->af) || lvs_fast_is_clear(l->fast, cp->daf))
		WRITE_ONCE(cp->way[false], lvs_way_get(l->fast, key, NULL) | lvs_dscp(skb->data, l->af));
}

/* @dev NULL: expects the replies on the device that leads to the server. */
static void lvs_lookup_set_reply(struct lvs_lookup *l, const struct net_device *dev, struct lvs_conn *cp)
{
	struct lvs_way_key key = { .version = l->version, .af = l->af, .reply = true };
	const struct lvs_route *rt = lvs_route_direct(l->net, cp->dest, l->af);

	if (unlikely(!rt))
		return;
	dev = dev ?: rt->dst->dev;
	key.iif = dev->ifindex;
	if (likely(lvs_lookup_reply(l, dev, cp, rt)))
		WRITE_ONCE(cp->way[true], lvs_way_get(l->fast, key, l->back));
}

noinline void lvs_routing_renew(struct lvs_fast *f, const struct sk_buff *skb, struct lvs_conn *cp, bool reply)
{
	const __be32 *virt = lvs_conn_addr(cp, LVS_VIRTUAL);
	struct lvs_lookup l;

	if (!lvs_lookup_init(&l, f, cp->af) || !(READ_ONCE(cp->flags) & IP_VS_CONN_F_HASHED))
		return;
	l.svc = rcu_dereference(cp->dest->svc);
	if (lvs_fast_mode(l.svc) == LVSD_IPVS_FAST_NEVER || !lvs_same_addr(l.af, l.svc->key.addr.ip6, virt))
		return;
	if (reply && !lvs_dscp(skb->data, l.af))
		lvs_lookup_set_reply(&l, skb->dev, cp);
	else if (!reply && lvs_lookup_request(&l, skb, lvs_conn_addr(cp, LVS_CLIENT), virt))
		lvs_lookup_set_request(&l, skb, cp);
}

struct lvs_conn *lvs_routing_begin(struct lvs_fast *f, struct lvs_ctx *x, u8 af, unsigned int *verdict)
{
	const struct lvs_pkt *p = &x->pkt;
	struct lvs_lookup l;
	struct lvs_conn *cp;

	*verdict = NF_ACCEPT;
	/* A helper or a persistence engine may expect the packet. */
	if (unlikely(!lvs_lookup_init(&l, f, af) || atomic_read(&x->ns->no_cport_conns) || READ_ONCE(x->ns->n_pe)))
		return NULL;
	if (unlikely(READ_ONCE(x->ns->conns.share.is_strict)) && lvs_relay_kind_of(x) != LVS_RELAY_NONE)
		return NULL;
	l.svc = lvs_service_to_begin(x, verdict);
	if (unlikely(lvs_fast_mode(l.svc) == LVSD_IPVS_FAST_NEVER || READ_ONCE(l.svc->flags) & IP_VS_SVC_F_ONEPACKET ||
		     l.svc->key.port == htons(21) || !lvs_lookup_request(&l, x->skb, p->saddr.ip6, p->daddr.ip6)))
		return NULL;
	cp = lvs_schedule_in(x, l.svc, verdict);
	/* Another CPU may have been first. */
	if (unlikely(!cp || !x->begun))
		return NULL;
	lvs_lookup_set_request(&l, x->skb, cp);
	/* This saves the first reply a lookup. */
	if (af == AF_INET && lvs_conn_fwd(cp) == IP_VS_CONN_F_MASQ)
		lvs_lookup_set_reply(&l, NULL, cp);
	return cp;
}
