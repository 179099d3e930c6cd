/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The fast path: packets go from the ingress hook of their device straight to the neighbour of the next hop.  They
 * skip the IP layer: route lookup, source check and the netfilter hooks.  README.md has the whole picture.
 *
 * The hook finds or schedules the connection.  Each direction of a connection names a way (way.h), which stands for the
 * work of the IP layer.  The hook finds the way itself if the host is plain (routing.c).  Otherwise one packet takes the
 * whole stack and shows it (learn.c).  Every change of the host's network ends all ways: lvs_fast_version().
 *
 * Rules:
 *  - The fast path sends exactly the bytes that the slow path would have sent, to the same device.
 *  - In any doubt it returns NF_ACCEPT before it has changed a byte, and the packet takes the slow path.
 *  - Schedulers, states, tunnels, and the gate and PROXY header of full NAT are the code of the slow path.
 */
#ifndef LVS_FASTPATH_FASTPATH_H
#define LVS_FASTPATH_FASTPATH_H

#include <linux/hash.h>

#include "conn/conn_table.h"
#include "conn/context.h"
#include "table/route.h"

enum {
	LVS_WAY_BITS = 10,
	LVS_WAYS = 1 << LVS_WAY_BITS,	/* for each family and direction */
	LVS_FAST_END_BITS = 14,
	LVS_FAST_NAME = 64,
	/* These always take the whole stack. */
	LVS_FAST_NOT = IP_VS_CONN_F_ONE_PACKET | IP_VS_CONN_F_NO_CPORT | LVS_CONN_NO_REPLY_ENTRY | LVS_CONN_REFUSED |
		       LVS_CONN_EXTRA | LVS_CONN_UNCONFIRMED,
};

/* A netlink socket that only notes that the kernel has announced something. */
struct lvs_listener {
	struct lvs_fast *fast;
	void (*changed)(struct lvs_fast *f);	/* any context */
	struct socket *sock;
	bool is_listening;
};

/* See firewall.c.  Known hooks are those of nftables, conntrack, NAT and SELinux. */
struct lvs_firewall {
	atomic_t serial;		/* permits with another number are void */
	u32 hooks;			/* under ns->lock: how many known hooks there are */
	u32 sysctls;			/* enum lvsd_ipvs_firewall; written under ns->lock */
	struct lvs_listener rules;
	/* Written under ns->lock: the socket that waits until @serial is no longer @reported. */
	u32 portid, reported;
	const struct genl_family *family;
};

struct lvs_fast {
	/* Read by packets. */
	struct lvs_netns *ns;
	atomic_t changes;		/* see lvs_fast_version() */
	u32 clear[LVS_FAMILIES];	/* lvs_hook_seq() if there is no foreign hook; else 0 */
	u32 known[LVS_FAMILIES];	/* lvs_hook_seq() if all foreign hooks are known ones; else 0 */
	struct lvs_listener routes;
	/* The virtual ends that had a request.  Other packets need no lookup.  Bits are shared, and stay set. */
	DECLARE_BITMAP(ends, 1 << LVS_FAST_END_BITS);
	struct lvs_way __rcu *ways[LVS_FAMILIES * 2 * LVS_WAYS];

	atomic_t serials[LVS_WAYS];	/* by slot: a single counter could wrap while a connection is idle */
	atomic_t ways_made;
	int swept;			/* @ways_made when @watch last ran */
	struct lvs_firewall firewall;
	u32 scanned;			/* lvs_hook_seq() when hooks were last looked at */
	u32 settings;			/* lvs_fast_settings() when @watch last ran */
	char blocker[LVS_FAMILIES][LVS_FAST_NAME];	/* under ns->lock: a foreign hook */
	struct mutex devices_lock;	/* taken after RTNL, and never with ns->lock */
	struct xarray devices;		/* struct lvs_fast_device by index; written under @devices_lock */
	int wanted;			/* set by packets: the index of a device without our hook */
	bool stopped;			/* there is no service */
	struct nf_hook_ops post[LVS_FAMILIES];	/* at the end of the stack, behind foreign hooks */
	bool wants_post[LVS_FAMILIES];	/* set by packets */
	bool has_post[LVS_FAMILIES];	/* written under ns->lock */
	struct delayed_work watch;
	unsigned long watch_asked;	/* bit 0: @watch is about to run */
};

/* Packets that the hook of a device has seen. */
struct lvs_fast_tally {
	unsigned long taken, others;
	u64 version[LVS_FAMILIES];	/* when the hook last left a packet of IPVS to the stack */
};

struct lvs_fast_device {
	struct lvs_fast *fast;
	struct lvs_fast_tally __percpu *tally;
	struct lvs_fast_tally before;	/* the sums at @since */
	unsigned long since;		/* jiffies when the hook's benefit was last evaluated */
	bool rests;			/* @ops is not registered */
	struct nf_hook_ops ops;
	struct rcu_head rcu;
};

/* Changes whenever a netfilter hook of the namespace is added or removed; never 0. */
static __always_inline u32 lvs_hook_seq(const struct net *net)
{
#ifdef LVS_HAVE_HOOK_SEQ
	return READ_ONCE(net->nf.hook_base_seq);
#else
	/*
	 * Adding a hook allocates a new array.  It may reuse the address of an earlier one, so
	 * watch.c also checks every half second.
	 */
	unsigned long sum = 0;
	unsigned int h;

	for (h = 0; h < NF_INET_NUMHOOKS; h++)
		sum += (unsigned long)rcu_access_pointer(net->nf.hooks_ipv4[h]) +
		       (unsigned long)rcu_access_pointer(net->nf.hooks_ipv6[h]);
	return (u32)sum | 1;
#endif
}

/* The number of IPsec policies, without those of single sockets. */
static __always_inline u32 lvs_ipsec_policies(const struct net *net)
{
#ifdef CONFIG_XFRM
	return READ_ONCE(net->xfrm.policy_count[XFRM_POLICY_IN]) + READ_ONCE(net->xfrm.policy_count[XFRM_POLICY_OUT]) +
	       READ_ONCE(net->xfrm.policy_count[XFRM_POLICY_FWD]);
#else
	return 0;
#endif
}

/* One bit for each direction in which IPsec drops a packet that has no policy. */
static inline u32 lvs_ipsec_blocks(const struct net *net)
{
#ifdef CONFIG_XFRM
	return (READ_ONCE(net->xfrm.policy_default[XFRM_POLICY_IN]) == XFRM_USERPOLICY_BLOCK) << 2 |
	       (READ_ONCE(net->xfrm.policy_default[XFRM_POLICY_OUT]) == XFRM_USERPOLICY_BLOCK) << 1 |
	       (READ_ONCE(net->xfrm.policy_default[XFRM_POLICY_FWD]) == XFRM_USERPOLICY_BLOCK);
#else
	return 0;
#endif
}

/*
 * Changes with everything that the IP layer asks about a packet.  Read it before the things that it stands for.
 * The kernel counts changes of IPv4's routes, new routes of IPv6, and new IPsec policies.  f->changes has the rest.
 */
static __always_inline u64 lvs_fast_version(const struct lvs_fast *f, u8 af)
{
	const struct net *net = f->ns->net;
	u32 routes = (u32)(af == AF_INET ? rt_genid_ipv4(net) : rt_genid_ipv6(net));

	return lvs_pair64(lvs_hook_seq(net) + (lvs_ipsec_policies(net) << 16), routes + (u32)atomic_read(&f->changes));
}

/* The setting of the host, if any, because of which only the stack can find a way.  A realm can depend on the source, too. */
static inline enum lvsd_ipvs_cause lvs_routing_doubt(struct net *net, u8 af)
{
	if (lvs_has_policy_routing(net, af) || (af == AF_INET && fib_num_tclassid_users(net)))
		return LVSD_IPVS_CAUSE_RULES;
	return lvs_ipsec_policies(net) || lvs_ipsec_blocks(net) ? LVSD_IPVS_CAUSE_IPSEC : LVSD_IPVS_CAUSE_NONE;
}

/* Can no foreign hook see the packets of @af? */
static __always_inline bool lvs_fast_is_clear(const struct lvs_fast *f, u8 af)
{
	return READ_ONCE(f->clear[lvs_family(af)]) == lvs_hook_seq(f->ns->net);
}

/* The bit of a virtual end in f->ends. */
static __always_inline u32 lvs_fast_end_bit(u8 af, const __be32 *addr, __be16 port)
{
	return hash_32((__force u32)addr[af == AF_INET ? 0 : 3] + (__force u16)port, LVS_FAST_END_BITS);
}

/* @svc is NULL for a removed server. */
static __always_inline enum lvsd_ipvs_fast lvs_fast_mode(const struct lvs_service *svc)
{
	u32 flags = svc ? READ_ONCE(svc->flags) : LVSD_IPVS_SVC_F_FAST_NEVER;

	if (flags & LVSD_IPVS_SVC_F_FAST_NEVER)
		return LVSD_IPVS_FAST_NEVER;
	return flags & LVSD_IPVS_SVC_F_FAST_ALWAYS ? LVSD_IPVS_FAST_ALWAYS : READ_ONCE(svc->ns->sysctl.fast_path);
}

/* Is this a packet from the middle of an established connection?  @tcp: its flags. */
static __always_inline bool lvs_fast_is_steady(const struct sk_buff *skb, const struct lvs_pkt *p, int tcp,
					       const struct lvs_conn *cp)
{
	enum { TELLING = LVS_TCP_ACK | LVS_TCP_SYN | LVS_TCP_FIN | LVS_TCP_RST };

	if (p->proto == IPPROTO_TCP)
		return READ_ONCE(cp->state) == LVS_TCP_ESTABLISHED && (tcp & TELLING) == LVS_TCP_ACK;
	return p->proto == IPPROTO_UDP || lvs_sctp_is_steady(skb, p->l4, READ_ONCE(cp->state));
}

/* Notes for GET_FAST why a packet takes the whole stack.  All CPUs read @svc, so this seldom writes. */
static inline void lvs_fast_note(struct lvs_service *svc, enum lvsd_ipvs_cause cause)
{
	if (cause > READ_ONCE(svc->cause) || (cause && jiffies - READ_ONCE(svc->caused) > HZ)) {
		WRITE_ONCE(svc->cause, cause);
		WRITE_ONCE(svc->caused, jiffies);
	}
}

/* Any context. */
static inline void lvs_fast_watch_soon(struct lvs_fast *f)
{
	if (!test_and_set_bit(0, &f->watch_asked))
		mod_delayed_work(lvs_wq, &f->watch, 0);
}

#endif
