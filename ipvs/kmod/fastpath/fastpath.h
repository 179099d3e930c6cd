/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The fast path: packets of established connections go from the device's ingress hook
 * straight to the neighbour of the next hop.  They skip the IP layer: route lookup,
 * source check and the netfilter hooks.
 *
 * A flow (one direction of a connection) may do so while it is offloaded.  A packet that
 * went through the whole stack offloads its flow for at most one second; then one
 * packet goes through the whole stack again.  So new rules, routes and sysctls take
 * effect within a second, without any notification.  Changed routes and, in mode
 * AUTO, new netfilter hooks and rules take effect with the next packet.
 *
 * Rules:
 *  - The fast path sends exactly the bytes that the slow path would have sent, to the
 *    same device.
 *  - It decides nothing.  In any doubt it returns NF_ACCEPT before it has changed a
 *    byte, and the packet takes the slow path.
 *  - It takes no reference.  It writes to the connection only through
 *    lvs_conn_packet(), a few times a second at most.
 *  - Our ingress hook is only on devices that receive packets for IPVS, and only
 *    while flows get offloaded.  The hook slows down every other packet of the device.
 *    So it is removed for a while from a device where it costs more than it saves.
 *
 * Modes, of the namespace (net.ipv4.vs.fast_path) or of one service (its flags):
 *  - NEVER
 *  - AUTO: only while no foreign netfilter hook could see the packet.  A base chain
 *    of nftables is such a hook, even if it is empty.  A server with a permit from lvsd
 *    is exempt from the hooks of nftables, conntrack and NAT.
 *  - ALWAYS: also while there are such hooks.  They see one packet a second.
 *
 * Offloaded flows are in a direct-mapped table.  A flow whose slot is taken evicts the other
 * flow, which takes the slow path until it is offloaded again.  So the hash can be
 * cheap: an attacker gains nothing from collisions.
 *
 * ingress.c handles packets, and offload.c decides which flows to offload.  flowtable.c
 * has the table, and watch.c finds foreign hooks and registers ours.  xmit.h sends.
 * firewall.c has the permits, and conntrack.c prepares the entries of tracked flows.
 */
#ifndef LVS_FASTPATH_FASTPATH_H
#define LVS_FASTPATH_FASTPATH_H

#include "conn/conn_table.h"
#include "table/netns_ipvs.h"

enum {
	LVS_FAST_PATHS = 256,		/* number 0 means none */
	LVS_FAST_REUSE = 2 * HZ,	/* a freed path number is reused after this time */
	LVS_FAST_UNUSED = 4 * HZ,	/* this long without a new offload removes the hooks */
	LVS_FAST_RENEW = 3600 * HZ,	/* replace the table before offload.begin wraps around */
	LVS_FAST_WORTH = 12,		/* an offloaded packet saves the hook's cost for this many others */
	LVS_FAST_FEW = 1024,		/* fewer other packets in LVS_FAST_UNUSED are negligible */
	LVS_FAST_REST = 28 * HZ,	/* a hook that cost too much is removed for this long */
	LVS_FAST_NAME = 64,
	LVS_FLOW_BITS_MIN = 10,
	LVS_FLOW_BITS_MAX = 20,
	LVS_FLOW_BUSY = 1,		/* in place of a connection: being written */
	/* These always take the whole stack. */
	LVS_FAST_NOT = IP_VS_CONN_F_ONE_PACKET | LVS_CONN_NO_REPLY_ENTRY |
		       LVS_CONN_REFUSED | LVS_CONN_EXTRA | LVS_CONN_HEADER_DUE | LVS_CONN_GATED | LVS_CONN_QUERY,
	/* The first answer changes the connection. */
	LVS_FAST_NOT_REPLY = LVS_FAST_NOT | LVS_CONN_UNANSWERED,
	/* An offload tick lasts an eighth to a quarter of a second. */
	LVS_OFFLOAD_SHIFT = HZ >= 512 ? 7 : HZ >= 256 ? 6 : HZ >= 128 ? 5 : 4,
	LVS_OFFLOAD_TICKS = HZ >> LVS_OFFLOAD_SHIFT,	/* at most a second */
};

enum lvs_offload_kind { LVS_OFFLOAD_REPLY = 1, LVS_OFFLOAD_ALWAYS = 2, LVS_OFFLOAD_PERMITTED = 4 };

union lvs_offload {
	struct {
		u16 begin;		/* jiffies >> LVS_OFFLOAD_SHIFT */
		u8 path;		/* in struct lvs_fast */
		u8 kind;
	};
	u32 all;
};

struct lvs_flow {
	struct lvs_conn *cp;		/* or NULL, or LVS_FLOW_BUSY */
	u32 tag;			/* the low half of the hash */
	union lvs_offload offload;
};

struct lvs_flowtable {
	u32 shift;			/* 64 - log2 of the number of slots */
	unsigned long made;		/* jiffies */
	struct rcu_head rcu;
	struct lvs_flow at[];
};

/* Packets that came from device @iif.  Requests leave by the route of their server, and
 * replies by @dst. */
struct lvs_fast_path {
	int iif;
	u32 cookie;
	struct dst_entry *dst;
	u32 mtu;
	struct rcu_head rcu;
};

/* See firewall.c.  Known hooks are those of nftables, conntrack and NAT. */
struct lvs_firewall {
	atomic_t serial;		/* permits with another number are void */
	u32 has_permits;		/* for this number */
	u32 hooks;			/* under ns->lock: how many known hooks there are */
	u32 sysctls;			/* enum lvsd_ipvs_firewall; written under ns->lock */
	struct socket *listener;	/* to the changes of nftables */
	bool is_listening;
	/* Written under ns->lock: the socket that waits until @serial is no longer @reported. */
	u32 portid, reported;
	const struct genl_family *family;
};

struct lvs_fast {
	/* Read by packets. */
	u64 key;
	struct lvs_netns *ns;
	struct lvs_flowtable __rcu *flows;
	u32 clear[LVS_FAMILIES];	/* lvs_hook_seq() if there is no foreign hook; else 0 */
	u32 known[LVS_FAMILIES];	/* lvs_hook_seq() if all foreign hooks are known ones; else 0 */
	struct lvs_fast_path __rcu *path[LVS_FAST_PATHS];

	struct lvs_firewall firewall;
	u32 scanned;			/* lvs_hook_seq() when hooks were last looked at */
	atomic_t replaced;		/* flows evicted by another flow */
	spinlock_t lock;		/* writes to path, gone, full */
	unsigned long full;		/* jiffies when no path could be added */
	unsigned long gone[LVS_FAST_PATHS];	/* jiffies when the path was removed; 0: never */
	char blocker[LVS_FAMILIES][LVS_FAST_NAME];	/* under ns->lock: a foreign hook */
	struct mutex devices_lock;	/* taken after RTNL, and never with ns->lock */
	struct list_head devices;	/* with our ingress hook; under @devices_lock */
	bool stopped;			/* there is no service */
	bool has_hooks;			/* device hooks or @post are registered; only @watch uses it */
	unsigned long granted;		/* jiffies of the last offload or attempt at one, up to a second earlier */
	struct nf_hook_ops post[LVS_FAMILIES];	/* at the end of the stack, behind foreign hooks */
	bool wants_post[LVS_FAMILIES];	/* set by packets */
	bool has_post[LVS_FAMILIES];	/* written under ns->lock */
	struct delayed_work watch;
	unsigned long watch_asked;	/* bit 0: @watch is about to run */
};

/* Packets that the hook of a device has seen. */
struct lvs_fast_tally {
	unsigned long offloaded, others;
};

/* In f->devices. */
struct lvs_fast_device {
	struct lvs_fast *fast;
	struct lvs_fast_tally __percpu *tally;
	struct lvs_fast_tally before;	/* the sums at @since */
	unsigned long since;		/* jiffies when the hook's benefit was last evaluated */
	bool rests;			/* @ops is not registered */
	struct list_head list;
	struct nf_hook_ops ops;
	struct rcu_head rcu;
};

/* Changes whenever a netfilter hook of the namespace is added or removed; never 0. */
static __always_inline u32 lvs_hook_seq(const struct net *net)
{
#ifdef LVS_HAVE_HOOK_SEQ
	return READ_ONCE(net->nf.hook_base_seq);
#else
	/* Adding a hook allocates a new array.  It may reuse the address of an earlier one, so
	 * watch.c also checks every half second. */
	unsigned long sum = 0;
	unsigned int h;

	for (h = 0; h < NF_INET_NUMHOOKS; h++)
		sum += (unsigned long)rcu_access_pointer(net->nf.hooks_ipv4[h]) +
		       (unsigned long)rcu_access_pointer(net->nf.hooks_ipv6[h]);
	return (u32)sum | 1;
#endif
}

/* May a flow that was offloaded as @kind skip the hooks that @family has now? */
static __always_inline bool lvs_fast_may_skip(const struct lvs_netns *ns, enum lvs_family family, u8 kind)
{
	u32 seq = lvs_hook_seq(ns->net);

	return likely(READ_ONCE(ns->fast->clear[family]) == seq) || kind & LVS_OFFLOAD_ALWAYS ||
	       (kind & LVS_OFFLOAD_PERMITTED && READ_ONCE(ns->fast->known[family]) == seq);
}

static __always_inline void lvs_fast_note_use(struct lvs_fast *f)
{
	if (jiffies - READ_ONCE(f->granted) > HZ)
		WRITE_ONCE(f->granted, jiffies);
}

/* @ports: both, as they are in the packet. */
static __always_inline u64 lvs_flow_hash(const struct lvs_fast *f, u8 af, const __be32 *saddr,
					 const __be32 *daddr, u32 ports)
{
	const u64 odd = 0x9e3779b97f4a7c15ULL;
	const u32 *s = (__force const u32 *)saddr, *d = (__force const u32 *)daddr;
	u64 h = (lvs_pair64(d[0], s[0]) ^ f->key) * odd;

	if (af == AF_INET6) {
		h = (h ^ h >> 32 ^ lvs_pair64(s[1], d[1])) * odd;
		h = (h ^ h >> 32 ^ lvs_pair64(s[3], s[2])) * odd;
		h = (h ^ h >> 32 ^ lvs_pair64(d[3], d[2])) * odd;
	}
	return (h ^ h >> 32 ^ ports) * odd;
}

static __always_inline u32 lvs_flow_tag(u64 hash)
{
	return (u32)hash;
}

static __always_inline u16 lvs_offload_now(void)
{
	return (u16)(jiffies >> LVS_OFFLOAD_SHIFT);
}

/* Is the route the same as when it was looked up? */
static __always_inline bool lvs_dst_holds(struct dst_entry *dst, u32 cookie, u8 af)
{
	if (af == AF_INET)
		return READ_ONCE(dst->obsolete) == DST_OBSOLETE_FORCE_CHK &&
		       container_of(dst, struct rtable, dst)->rt_genid == rt_genid_ipv4(dev_net(dst->dev));
	return dst_check(dst, cookie);
}

#endif
