/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A way says: the IP layer accepts these packets from this device, and sends them to this next hop.  A way for requests
 * needs no next hop if all flows to their server have the same route.  Connections share their ways, so a director has
 * few.  A way never changes.
 *
 * A connection holds no reference, only a number in cp->way[]: from the top a serial number of 16 bits that is never 0,
 * the slot, and the DSCP of its packets, by which routes can differ.  All functions are [packet], unless they say otherwise.
 */
#ifndef LVS_FASTPATH_WAY_H
#define LVS_FASTPATH_WAY_H

#include <net/dsfield.h>

#include "fastpath/fastpath.h"
#include "table/route.h"

enum {
	LVS_DSCP_BITS = 6,
	/* A tick lasts an eighth to a quarter of a second. */
	LVS_WAY_TICK_SHIFT = HZ >= 512 ? 7 : HZ >= 256 ? 6 : HZ >= 128 ? 5 : 4,
};

enum lvs_way_kind {
	LVS_WAY_CLEAR,		/* there is no foreign hook */
	/* These lead past foreign hooks or IPsec, and end within a second. */
	LVS_WAY_WHOLE,		/* for all packets without SYN */
	LVS_WAY_STEADY,		/* only for those of lvs_fast_is_steady() */
};

/* Where a route leads.  The kernel has many copies of a route: for each prefix, and for each CPU. */
struct lvs_next_hop {
	int oif;
	u32 mtu;
	u32 realms;			/* tc can classify by them */
	struct in6_addr gateway;	/* that of IPv4 is mapped; zero: none */
};

struct lvs_way_key {
	u64 version;
	int iif;
	u8 af;
	u8 kind;
	bool reply;
};

struct lvs_way {
	struct lvs_way_key key;
	u32 number;			/* with the DSCP 0 */
	u32 tick;			/* when it was made */
	struct dst_entry *dst;		/* NULL: requests take lvs_route_shared(), and the next two are unused */
	struct lvs_next_hop hop;
	u32 cookie;
	struct rcu_head rcu;
};

struct lvs_next_hop lvs_next_hop_of(const struct dst_entry *dst);
/* Finds or makes a way, and returns its number; 0: there is no room.  For requests @dst may be NULL. */
u32 lvs_way_get(struct lvs_fast *f, struct lvs_way_key key, struct dst_entry *dst);
/* Frees the ways that have ended, and so releases their devices.  Any context. */
void lvs_ways_sweep(struct lvs_fast *f);

static __always_inline bool lvs_next_hop_is(const struct lvs_next_hop *a, const struct lvs_next_hop *b)
{
	return a->oif == b->oif && a->mtu == b->mtu && a->realms == b->realms && ipv6_addr_equal(&a->gateway, &b->gateway);
}

static __always_inline u32 lvs_dscp(const void *ip, u8 af)
{
	return (af == AF_INET ? ipv4_get_dsfield(ip) : ipv6_get_dsfield(ip)) >> 2;
}

static __always_inline u32 lvs_way_tick(void)
{
	return (u32)(jiffies >> LVS_WAY_TICK_SHIFT);
}

static __always_inline struct lvs_way __rcu **lvs_way_slot(struct lvs_fast *f, u8 af, bool reply, u32 slot)
{
	return &f->ways[(2 * lvs_family(af) + reply) * LVS_WAYS + slot % LVS_WAYS];
}

static __always_inline bool lvs_way_holds(const struct lvs_way *way, u64 version, u8 af, bool reply)
{
	if (unlikely(way->key.version != version))
		return false;
	if (unlikely(way->key.kind != LVS_WAY_CLEAR) && lvs_way_tick() - way->tick >= HZ >> LVS_WAY_TICK_SHIFT)
		return false;
	/* A new path MTU ends a route of IPv4 without a new version, and so does its lifetime one of IPv6. */
	if (reply && af == AF_INET)
		return likely(READ_ONCE(way->dst->obsolete) == DST_OBSOLETE_FORCE_CHK);
	return (!reply && likely(!way->dst)) || dst_check(way->dst, way->cookie);
}

/* The way of @cp, if it holds for @skb; else NULL. */
static __always_inline const struct lvs_way *lvs_way_of(struct lvs_fast *f, const struct lvs_conn *cp,
							const struct sk_buff *skb, u8 af, bool reply)
{
	u32 number = READ_ONCE(cp->way[reply]) ^ lvs_dscp(skb->data, af);
	const struct lvs_way *way = rcu_dereference(*lvs_way_slot(f, af, reply, number >> LVS_DSCP_BITS));

	if (unlikely(!way || way->number != number || way->key.iif != skb->dev->ifindex))
		return NULL;
	return lvs_way_holds(way, lvs_fast_version(f, af), af, reply) ? way : NULL;
}

#endif
