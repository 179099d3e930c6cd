/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The fast path: packets of established connections go from the device's ingress hook
 * straight to the neighbour of the next hop.  They skip the IP layer: route lookup,
 * source check and the netfilter hooks.
 *
 * A flow (one direction of a connection) may do so with a lease.  A packet that went
 * through the whole stack grants its flow a lease for at most one second; then one
 * packet goes through the whole stack again.  So new rules, routes and sysctls take
 * effect within a second, though nobody tells us about them.  Changed routes and, in
 * mode AUTO, new netfilter hooks take effect with the next packet.
 *
 * Rules:
 *  - The fast path sends exactly the bytes that the slow path would have sent, to the
 *    same device.
 *  - It decides nothing.  In any doubt it returns NF_ACCEPT before it has changed a
 *    byte, and the packet takes the slow path.
 *  - It writes nothing to the connection but lastuse, and takes no lock and no
 *    reference.
 *  - Only devices that packets of IPVS come from have our ingress hook, and only
 *    while flows get leases.  The hook costs every other packet of the device something.
 *    So it leaves a device for a while if it has cost more there than it has saved.
 *
 * Modes, of the namespace (net.ipv4.vs.fast_path) or of one service (its flags):
 *  - NEVER
 *  - AUTO: only while no netfilter hook of others could see the packet.  A base chain
 *    of nftables is such a hook, even if it is empty.
 *  - ALWAYS: also while there are such hooks.  They see one packet a second.
 *
 * Leases are in a table with one place for each hash.  A flow that finds its place
 * taken replaces the other, which then takes the slow path until it has a lease again.
 * So the hash can be cheap, and nobody gains anything by finding equal ones.
 *
 * lvs_fast.c handles packets, and lvs_fast_lease.c decides who gets a lease.  lvs_flows.c
 * has the table, and lvs_fast_watch.c finds hooks of others and registers ours.
 */
#ifndef LVS_FAST_H
#define LVS_FAST_H

#include "lvs_private.h"
#include "uapi/lvsd_ipvs.h"

enum {
	LVS_FAST_PATHS = 256,		/* number 0 means none */
	LVS_FAST_REUSE = 2 * HZ,	/* no lease names a path that long after it is gone */
	LVS_FAST_UNUSED = 4 * HZ,	/* without a new lease: the hooks go */
	LVS_FAST_RENEW = 3600 * HZ,	/* a new table, before the time of an old lease comes round again */
	LVS_FAST_WORTH = 12,		/* a packet with a lease saves what so many others pay */
	LVS_FAST_FEW = 1024,		/* other packets in LVS_FAST_UNUSED: not worth a thought */
	LVS_FAST_REST = 28 * HZ,	/* a hook that did not pay stays away so long */
	LVS_FAST_NAME = 64,
	LVS_FLOW_BITS_MIN = 10,
	LVS_FLOW_BITS_MAX = 20,
	LVS_FLOW_BUSY = 1,		/* in place of a connection: being written */
	/* These always take the whole stack. */
	LVS_FAST_NOT = IP_VS_CONN_F_ONE_PACKET | IP_VS_CONN_F_NFCT | LVS_CONN_MUTE | LVS_CONN_REFUSED | LVS_CONN_EXTRA,
	/* The first answer changes the connection. */
	LVS_FAST_NOT_REPLY = LVS_FAST_NOT | LVS_CONN_UNSURE,
	/* A lease counts time in an eighth to a quarter of a second. */
	LVS_LEASE_SHIFT = HZ >= 512 ? 7 : HZ >= 256 ? 6 : HZ >= 128 ? 5 : 4,
	LVS_LEASE_TICKS = HZ >> LVS_LEASE_SHIFT,	/* at most a second */
};

enum lvs_lease_kind { LVS_LEASE_REPLY = 1, LVS_LEASE_ALWAYS = 2 };

union lvs_lease {
	struct {
		u16 begin;		/* jiffies >> LVS_LEASE_SHIFT */
		u8 path;		/* in struct lvs_fast */
		u8 kind;
	};
	u32 all;
};

struct lvs_flow {
	struct lvs_conn *cp;		/* or NULL, or LVS_FLOW_BUSY */
	u32 tag;			/* of the hash */
	union lvs_lease lease;
};

struct lvs_flows {
	u32 shift;			/* 64 - log2 of the places */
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

struct lvs_fast {
	/* Read by packets. */
	u64 key;
	struct lvs_netns *ns;
	struct lvs_flows __rcu *flows;
	u32 clear[LVS_FAMILIES];	/* lvs_hook_seq() while no hook of others is there; 0: one is */
	struct lvs_fast_path __rcu *path[LVS_FAST_PATHS];

	u32 looked;			/* lvs_hook_seq() when hooks were last looked at */
	atomic_t replaced;		/* leases that ended because another flow took their place */
	spinlock_t lock;		/* writes to path, gone, full */
	unsigned long full;		/* jiffies when no path could be added */
	unsigned long gone[LVS_FAST_PATHS];	/* jiffies when the path was removed; 0: never */
	char blocker[LVS_FAMILIES][LVS_FAST_NAME];	/* under ns->lock: who is in the way */
	struct list_head devices;	/* with our ingress hook; under RTNL */
	bool stopped;			/* there is no service */
	bool has_hooks;			/* at devices, or @post; for @watch alone */
	unsigned long granted;		/* jiffies of the last lease or attempt at one, up to a second earlier */
	struct nf_hook_ops post[LVS_FAMILIES];	/* at the end of the stack, for mode ALWAYS */
	bool wants_post[LVS_FAMILIES];	/* set by packets */
	bool has_post[LVS_FAMILIES];	/* written under ns->lock */
	struct delayed_work watch;
	unsigned long watch_asked;	/* bit 0: @watch is about to run */
};

/* Packets that the hook of a device has seen. */
struct lvs_fast_tally {
	unsigned long leased, others;
};

/* In f->devices. */
struct lvs_fast_device {
	struct lvs_fast *fast;
	struct lvs_fast_tally __percpu *tally;
	struct lvs_fast_tally before;	/* the sums at @since */
	unsigned long since;		/* jiffies when it was last judged */
	bool rests;			/* @ops is not registered */
	struct list_head list;
	struct nf_hook_ops ops;
	struct rcu_head rcu;
};

/* Changes with every netfilter hook of the namespace that comes or goes; never 0. */
static __always_inline u32 lvs_hook_seq(const struct net *net)
{
#ifdef LVS_HAVE_HOOK_SEQ
	return READ_ONCE(net->nf.hook_base_seq);
#else
	/* A hook that comes makes a new array.  A later one may have the address of an earlier one, so
	 * lvs_fast_watch.c also looks every half second. */
	unsigned long sum = 0;
	unsigned int h;

	for (h = 0; h < NF_INET_NUMHOOKS; h++)
		sum += (unsigned long)rcu_access_pointer(net->nf.hooks_ipv4[h]) +
		       (unsigned long)rcu_access_pointer(net->nf.hooks_ipv6[h]);
	return (u32)sum | 1;
#endif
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

static __always_inline u16 lvs_lease_now(void)
{
	return (u16)(jiffies >> LVS_LEASE_SHIFT);
}

/* Is the route the same as when it was looked up? */
static __always_inline bool lvs_dst_holds(struct dst_entry *dst, u32 cookie, u8 af)
{
	if (af == AF_INET)
		return READ_ONCE(dst->obsolete) == DST_OBSOLETE_FORCE_CHK &&
		       container_of(dst, struct rtable, dst)->rt_genid == rt_genid_ipv4(dev_net(dst->dev));
	return dst_check(dst, cookie);
}

/* -------- lvs_fast.c; @priv is a struct lvs_fast_device */
unsigned int lvs_fast_hook(void *priv, struct sk_buff *skb, const struct nf_hook_state *state);

/* -------- lvs_flows.c */
enum lvsd_ipvs_fast lvs_fast_mode(const struct lvs_service *svc);
/* [packet] A lease for the flow of @pkt, as it came from device @iif, by @dst.  @always: its
 * packets passed hooks of others. */
void lvs_fast_grant(struct lvs_netns *ns, struct lvs_conn *cp, const struct lvs_pkt *pkt, int iif,
		    enum lvs_dir dir, struct dst_entry *dst, bool always);

/* -------- lvs_fast_lease.c */
/* The last hook of POST_ROUTING: a packet that earns a lease in mode ALWAYS has arrived. */
unsigned int lvs_fast_post(void *priv, struct sk_buff *skb, const struct nf_hook_state *state);

/* -------- lvs_fast_watch.c */
void lvs_fast_watch_soon(struct lvs_fast *f);

#endif
