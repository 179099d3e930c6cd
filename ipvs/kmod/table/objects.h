/* SPDX-License-Identifier: GPL-2.0 */
/* A service and a real server (dest).  netns_ipvs.h explains their locking and lifetime. */
#ifndef LVS_TABLE_OBJECTS_H
#define LVS_TABLE_OBJECTS_H

#include "table/netns_ipvs.h"
#include "table/pe.h"

/* The key of the service that has the sessions of another one.  It never changes; an edit replaces it. */
struct lvs_shared_sessions {
	struct lvs_svc_key key;
	struct rcu_head rcu;
};

struct lvs_service {
	struct lvs_node node;		/* ns->services */
	struct lvs_svc_key key;
	u32 flags;			/* IP_VS_SVC_F_* with HASHED; READ_ONCE */
	u32 timeout;			/* jiffies */
	u32 netmask;			/* IPv4: the be32 mask; IPv6: prefix length */
	u16 last_port;			/* ends a range; 0: it has one port; READ_ONCE */
	struct lvs_node range;		/* ns->ranges, while it has @last_port */
	struct lvs_shared_sessions __rcu *sessions;	/* NULL: it has its own */
	struct lvs_pool pool;
	const struct lvs_pe __rcu *pe;	/* NULL: persistence is by address */
	struct lvs_netns *ns;
	u64 was_local;			/* lvs_fast_version() when this host last had key.addr */
	unsigned long caused;		/* these two: lvs_fast_note() */
	u32 cause;
	u32 id;
	u32 next_dest_id;
	struct lvs_counts retained;	/* counters of removed dests; modular arithmetic */
	struct lvs_counts zero;
	struct lvs_stats_block *cells;	/* counters for dests that are about to be added */
	u32 coming;			/* the number of these dests */
	struct lvs_sched_inst *ending;	/* the scheduler, while the service is being freed */
	struct rcu_work free_work;
};

/* The entry of the routing table from which a route comes. */
struct lvs_prefix {
	bool is_default;		/* it matches every destination */
	bool has_one_path;		/* else the kernel chooses a next hop by the flow, or by the state of its neighbour */
};

/* The route to a server by its address alone, as of the last lookup. */
struct lvs_route {
	struct dst_entry *dst;
	u32 cookie;
	u32 mtu;			/* dst_mtu() when the route was cached */
	bool is_direct;			/* lvs_dst_is_direct() */
	struct lvs_prefix prefix;
	union nf_inet_addr saddr;	/* our source address, for tunnels */
	struct rcu_head rcu;
};

enum lvs_answer {
	LVS_ANSWER_NONE,	/* the server has never answered, or its last answer was overdue */
	LVS_ANSWER_AWAITED,
	LVS_ANSWER_GIVEN,
};

/* How a server treats new connections. */
struct lvs_health {
	atomic_t refused, unanswered, moved;	/* since it was added for the first time */
	atomic_t streak;		/* failures since it last answered */
	u32 answered;			/* jiffies when it last answered */
	u8 answer;			/* enum lvs_answer */
	bool is_suspect;		/* it gets probes; packets set it, and lvs_dest_acquit() clears it */
	u32 awaited;			/* jiffies when @answer became LVS_ANSWER_AWAITED */
	u32 checked;			/* jiffies when a packet last searched for a sign of failure */
	u32 suspected;			/* jiffies when it became a suspect */
	u32 last_turn;			/* jiffies when a probe was last sent for it; [config] */
	struct lvs_outage outage;	/* written under ns->lock */
	u32 reported;			/* jiffies when ns->failed was called; 0: never */
};

/* The settings of a server with full NAT.  They never change; an edit replaces them. */
struct lvs_sources {
	struct rcu_head rcu;
	u64 permitted;			/* no setting: LVSD_IPVS_ATTR_PERMIT_PORTS of the last permit */
	u16 size;			/* octets in @words */
	u8 n;				/* addresses */
	u8 proxy;			/* version of the PROXY protocol; 0: no header */
	__be32 words[];
};

/* @s may be NULL. */
static inline bool lvs_sources_have(const struct lvs_sources *s, u8 af, const __be32 *addr)
{
	u32 size = lvs_addr_size(af), at;

	for (at = 0; s && at < s->size; at += size)
		if (!memcmp(s->words + at / sizeof(__be32), addr, size))
			return true;
	return false;
}

struct lvs_dest {
	struct lvs_server server;	/* key, weight, counts: the scheduler's view */
	atomic_t unconfirmed;		/* connections in server.total with LVS_CONN_UNCONFIRMED */
	spinlock_t route_lock;
	struct lvs_node node;		/* ns->dests, or ns->trash_keys */
	atomic_long_t no_port;		/* connections that it could not take for lack of a port */
	atomic_long_t ipsec_drops;	/* packets to it or from it that an IPsec policy has stopped */

	/* Packets read these, and connections write none of them. */
	struct lvs_cpu_stats __percpu *stats ____cacheline_aligned;
	struct lvs_route __rcu *route;
	struct lvs_service __rcu *svc;	/* NULL in the trash */
	struct lvs_netns *ns;
	struct lvs_sources __rcu *sources;	/* NULL: no full NAT */
	u32 conn_flags;			/* IP_VS_CONN_F_*: method, NOOUTPUT; READ_ONCE */
	u32 idle_timeout;		/* jiffies; 0: the namespace's; READ_ONCE */
	u32 u_threshold, l_threshold;
	u8 tun_type;
	u8 proto;			/* the service's protocol */
	bool in_real;
	__be16 tun_port;
	u16 tun_flags;

	struct lvs_health health;	/* each connection writes it */
	struct lvs_node real;		/* ns->real */
	struct lvs_counts zero;
	struct lvs_stats_block *cells;	/* the block that contains @stats */
	struct lvs_svc_key svc_key;	/* to recognise it in the trash */
	u16 last_port;			/* the service's; READ_ONCE */
	u32 svc_id;
	u32 permit_serial;		/* see fastpath/firewall.c; 0: no permit */
	struct lvsd_ipvs_permit permit;
	unsigned long idle_since;	/* jiffies; 0 while connections hold it */
	unsigned long left;		/* RCU grace period state when it was removed */
	union {
		struct list_head trash;
		struct rcu_head rcu;	/* after it has left the trash */
	};
};

lvs_assert_apart(struct lvs_dest, server.addr, server.active);
lvs_assert_apart(struct lvs_dest, ipsec_drops, stats);
lvs_assert_apart(struct lvs_dest, tun_flags, health);

static inline struct lvs_dest *lvs_dest_of(struct lvs_server *s)
{
	return container_of(s, struct lvs_dest, server);
}

/* Is @port the port of @key, or in the range from there to @last_port? */
static __always_inline bool lvs_port_is_in(const struct lvs_svc_key *key, u16 last_port, __be16 port)
{
	return port == key->port || (ntohs(port) > ntohs(key->port) && ntohs(port) <= last_port);
}

/* Is @vport a port of the service of @dest?  That service may take others, too: with a mark, port 0 or FTP. */
static __always_inline bool lvs_dest_has_vport(const struct lvs_dest *dest, __be16 vport)
{
	return lvs_port_is_in(&dest->svc_key, READ_ONCE(dest->last_port), vport);
}

/* Is @dest in a service for a range, and gets each connection on the port that the client has used? */
static __always_inline bool lvs_dest_follows_range(const struct lvs_dest *dest)
{
	return unlikely(READ_ONCE(dest->last_port)) && dest->server.port == dest->svc_key.port;
}

/* The port on which @dest gets a connection to @vport. */
static __always_inline __be16 lvs_dest_port_for(const struct lvs_dest *dest, __be16 vport)
{
	return !dest->server.port || lvs_dest_follows_range(dest) ? vport : dest->server.port;
}

/* The jiffies for which a connection to @dest may be idle in @state.  @dest may be NULL. */
static __always_inline u32 lvs_state_timeout(const struct lvs_netns *ns, const struct lvs_dest *dest, u8 proto, u8 state)
{
	u32 own = likely(dest) ? READ_ONCE(dest->idle_timeout) : 0;

	if (unlikely(own) && (proto == IPPROTO_UDP || state == (proto == IPPROTO_TCP ? LVS_TCP_ESTABLISHED : LVS_SCTP_ESTABLISHED)))
		return own;
	return READ_ONCE(ns->timeout[lvs_proto_row(proto)][state]);
}

static inline bool lvs_service_has_sessions(const struct lvs_service *svc)
{
	enum { BOTH = IP_VS_SVC_F_PERSISTENT | LVSD_IPVS_SVC_F_SESSIONS };

	return (READ_ONCE(svc->flags) & BOTH) == BOTH;
}

/* @svc may be NULL. */
static inline bool lvs_service_is_all_active(const struct lvs_service *svc)
{
	return svc && READ_ONCE(svc->flags) & LVSD_IPVS_SVC_F_ALL_ACTIVE;
}

/* [rcu] Do the peers forward the connections of @dest, too?  See packet/relay.h. */
static __always_inline bool lvs_dest_is_all_active(const struct lvs_dest *dest)
{
	return unlikely(READ_ONCE(dest->ns->conns.share.is_strict)) && lvs_service_is_all_active(rcu_dereference(dest->svc));
}

/* Do retries apply to @svc?  @svc is NULL for a removed server. */
static inline bool lvs_retries(const struct lvs_netns *ns, const struct lvs_service *svc)
{
	return READ_ONCE(ns->sysctl.conn_retry) &&
	       !(svc && READ_ONCE(svc->flags) & LVSD_IPVS_SVC_F_NO_RETRY);
}

#endif
