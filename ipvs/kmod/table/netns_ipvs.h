/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The state of a network namespace, and the locking and lifetime of all objects.
 *
 *   lvs_netns --owns--> lvs_service --owns--> lvs_dest <--holds-- lvs_conn
 *                                                ^-- trash (no service left)
 *
 * Locking.  Packets run under rcu_read_lock() alone and write nothing shared
 * while a connection's state is unchanged.  All configuration of a
 * namespace is serialised by ns->lock, a mutex; namespaces never share a lock.
 * The headers of the module mark each function with one of three contexts:
 *   [config]  Must be called with ns->lock held; may sleep.
 *   [rcu]     Must be called under rcu_read_lock() or with ns->lock held.
 *   [packet]  Must be called under rcu_read_lock() with bottom halves off.
 * The functions assert their context: see lib/kernel.h.
 *
 * Lifetime.  A service is freed an RCU grace period after it left the table.  A dest
 * removed from its service goes to the trash.  Adding the same server again takes it
 * back from there.  Its connection counts are its references: it is freed when they
 * have been 0 for two minutes.  A connection has no reference count.  The caller
 * that sets LVS_CONN_DEAD under its lock destroys it, and it is freed after a grace
 * period.
 */
#ifndef LVS_TABLE_NETNS_IPVS_H
#define LVS_TABLE_NETNS_IPVS_H

#include <linux/mutex.h>
#include <linux/netdevice.h>
#include <linux/netfilter.h>
#include <linux/percpu.h>
#include <linux/seq_file.h>
#include <linux/timer.h>
#include <linux/workqueue.h>
#include <linux/xarray.h>
#include <net/dst.h>
#include <net/ip6_fib.h>
#include <net/net_namespace.h>
#include <net/netns/generic.h>
#include <net/route.h>

#include "lib/conn_hash.h"
#include "lib/estimator.h"
#include "lib/keys.h"
#include "lib/state.h"
#include "lib/timer_wheel.h"
#include "sched/sched.h"
#include "table/outage.h"
#include "uapi/lvsd_ipvs.h"

enum {
	LVS_CONN_TAB_BITS_MIN = 8,
	LVS_CONN_TAB_BITS_MAX = 27,
	LVS_TRASH_IDLE_SECONDS = 120,
	LVS_TRASH_SCAN_SECONDS = 60,
	LVS_MAX_TIMEOUT = INT_MAX / HZ,	/* seconds */
};

/* --------------------------------------------------------------- changes -- */

struct lvs_netns;
struct lvs_service;
struct lvs_dest;

enum lvs_event {
	LVS_EV_SERVICE_ADDED, LVS_EV_SERVICE_CHANGED, LVS_EV_SERVICE_REMOVED,
	LVS_EV_DEST_ADDED, LVS_EV_DEST_CHANGED, LVS_EV_DEST_REMOVED,
	LVS_EV_CONFIG_CHANGED, LVS_EV_ZEROED,
};
/*
 * [config] Called after each change, with ns->genid already incremented.  @svc and @dest are NULL
 * if they do not apply.
 */
typedef void lvs_changed_fn(struct lvs_netns *ns, enum lvs_event what,
			    const struct lvs_service *svc, const struct lvs_dest *dest);

/* Why a server has failed a connection. */
enum lvs_failure { LVS_REFUSED, LVS_UNANSWERED, LVS_UNREACHABLE };
/* [packet] Called when a server has failed, rate-limited by ns->health. */
typedef void lvs_failed_fn(const struct lvs_dest *dest, enum lvs_failure why);

/* ------------------------------------------------------------ namespace -- */

/* net.ipv4.vs.*; written by ctl/sysctl.c, read with READ_ONCE anywhere. */
struct lvs_sysctl {
	int amemthresh, am_droprate;
	int conn_max, conn_max_hard;	/* conn_max 0: only the hard limit applies */
	int drop_entry, drop_packet, secure_tcp;	/* 0..3; see lvs_defense */
	int conntrack, snat_reroute;
	int sync_version, sync_ports, sync_persist_mode;
	unsigned long sync_qlen_max;
	int sync_sock_size;
	int cache_bypass, expire_nodest_conn;
	int sloppy_tcp, sloppy_sctp, expire_quiescent_template;
	int sync_threshold[2], sync_refresh_period, sync_retries;
	int nat_icmp_send, pmtu_disc, backup_only, conn_reuse_mode;
	int schedule_icmp, ignore_tunneled, run_estimation, debug_level;
	int conn_retry;
	int est_nice;
	int conn_lfactor, svc_lfactor;	/* log2 of entries per bucket */
	int fast_path;			/* enum lvsd_ipvs_fast */
	struct lvs_sched_env sched;			/* lblc(r)_expiration */
};

/* The decisions of the flood defence (conn/defense.c), read for each new connection. */
struct lvs_defense {
	bool drop_entry;
	u32 drop_rate;		/* drop one of that many new packets; 0 none */
	bool secure_tcp;
};

/* Counters of the limit and of floods, since the namespace began. */
struct lvs_pressure {
	atomic_long_t refused;		/* new connections, for want of room or memory */
	atomic_long_t displaced;	/* connections evicted */
	atomic_long_t cut_short;	/* half-open connections evicted */
	atomic_long_t delayed;		/* SYNs and INITs dropped by the SYN flood filter */
};

enum lvs_sync_role { LVS_SYNC_BACKUP, LVS_SYNC_MASTER, LVS_SYNC_ROLES };

struct lvs_conn;
struct lvs_ctx;

/* [packet] The lower layers reach synchronisation only through these.  They report only while lvs_sync_is_master(). */
struct lvs_sync_ops {
	/* The state of @cp has changed. */
	void (*changed)(struct lvs_conn *cp, u8 old, u8 state);
	/* @cp is in use.  Called at most a few times a second. */
	void (*used)(struct lvs_conn *cp);
	void (*template_used)(struct lvs_conn *tmpl);
	/* A helper has changed the length of a reply, which has not left yet. */
	void (*seqadj_changed)(struct lvs_conn *cp);
	/* The peers need a record of @cp: its UDP flow has begun, or its gate of full NAT has another number. */
	void (*send)(struct lvs_conn *cp);
	/* A connection from a peer has ended here, because its server was removed.  The peer may still have it. */
	void (*copy_lost)(struct lvs_netns *ns);
	/* Sends a copy of the packet to the peer with this share of the ports.  False: there is no session with it. */
	bool (*relay_to)(struct lvs_ctx *x, u32 rank);
	/* The same for the next peer in turn.  False: all directors have had the packet. */
	bool (*relay_onward)(struct lvs_ctx *x);
};

/* Counters of the synchronisation daemons, since the namespace began. */
struct lvs_sync_counters {
	atomic_long_t sent, lost;	/* our records: sent; could not be sent */
	atomic_long_t received;		/* records received and applied */
	atomic_long_t unknown;		/* records received but unusable: e.g. unknown server */
	atomic_long_t foreign, broken;	/* datagrams: another id or version; malformed */
	atomic_long_t forged, old;	/* datagrams: not from a peer; duplicate */
};

/*
 * A connection belongs to the CPU that has made it: that CPU has its timer, and its records for the peers.  There are so
 * many of these places, and further CPUs share them.
 */
static inline u32 lvs_home_cpus(void)
{
	return min_t(u32, nr_cpu_ids, 1U << LVS_WHEEL_CPU_BITS);
}

/* The connections of one CPU, by their expiry time: conn/timer.h. */
struct lvs_cpu_timers {
	struct lvs_wheel wheel;
	struct work_struct work;	/* expires them */
} ____cacheline_aligned;

/* From the first service or daemon on. */
struct lvs_timers {
	struct lvs_wheel lingering;	/* conn/linger.h */
	struct lvs_cpu_timers of[];	/* lvs_home_cpus() of them */
};

enum lvs_family { LVS_V4, LVS_V6, LVS_FAMILIES };

enum { LVS_HOOKS = 3 };	/* per family */

struct lvs_netns {
	/* Read by every packet; written by configuration only. */
	struct lvs_fast *fast;		/* from the first service on; NULL: no memory for it */
	struct lvs_conn_table conns;
	struct lvs_htable services;
	struct lvs_htable ranges;	/* the services with a range of ports, by protocol and address */
	struct lvs_hash_key key;
	u32 n_services[LVS_FAMILIES];	/* hooks are registered while it is not 0 */
	u32 n_fwmark, n_port0, n_ftp;	/* services of these kinds; 0 saves a lookup */
	u32 n_pe;			/* with a persistence engine */
	u32 n_ranges, n_server_first;	/* with a range of ports; with LVSD_IPVS_SVC_F_SERVER_FIRST */
	u32 timeout[LVS_ROWS][LVS_MAX_STATES];	/* jiffies */
	struct lvs_sysctl sysctl;
	struct lvs_defense defense;
	struct lvs_cpu_stats __percpu *stats;	/* from the first service on */
	struct net *net;
	struct lvs_late *late;		/* from the first worker on */
	struct lvs_sync __rcu *sync[LVS_SYNC_ROLES];	/* sync/sync.h; NULL: not running */
	struct lvs_peers __rcu *peers;	/* likewise; NULL: the daemons use multicast only */
	const struct lvs_sync_ops *sync_ops;

	/* Read by every new connection. */
	bool expiring;			/* expire_work is queued or running */
	struct lvs_timers *timers;
	struct lvs_syn_filter __rcu *syn_filter;	/* while there is a flood; conn/syn_filter.h */
	struct lvs_syn_store *syn_store;	/* from the first service on */

	/* Written by every new connection, or by every one in a flood. */
	atomic_t n_conns ____cacheline_aligned;	/* in the table or about to be; templates, too */
	atomic_t drop_count;		/* for defense.drop_rate */
	u32 next_rival;			/* these two: lvs_fullest_wheel() */
	u8 fullest[LVS_WHEEL_KINDS];
	struct lvs_pressure pressure;

	/* conn/expire.c and syn_filter.c */
	u32 missing_before;		/* pressure.delayed and .cut_short, half a second ago */
	u32 has_lost_address;		/* since the last lvs_conn_shut_gates() */
	u32 pools_swept;		/* jiffies */
	u32 flooded;			/* lvs_expire_now() when there was last a flood */
	struct delayed_work expire_work;
	work_func_t expire_cpu;		/* lvs_expire_cpu_work */
	struct lvs_health_limits health;

	/* table/probe.c; only the work uses the last two */
	struct delayed_work probe_work;
	struct list_head probed_links;
	u32 last_probe_round;		/* jiffies */

	struct mutex sync_lock;		/* daemon start and stop; order: sync_lock, RTNL, @lock */
	struct lvs_sync_counters synced;
	struct mutex lock;		/* all configuration */
	u32 n_daemons;
	u32 servers_added;		/* ever; new source addresses count, too */
	bool dying;
	u64 genid;			/* grows with every change; [config] */
	lvs_changed_fn *changed;	/* lvs_event_changed */
	lvs_failed_fn *failed;		/* lvs_event_failed */
	struct xarray service_ids;	/* id -> service, in order of creation */
	u32 next_service_id;
	struct lvs_htable dests;	/* every dest in a service, by service and key */
	struct lvs_htable real;		/* the same dests by address, for replies */
	struct lvs_htable trash_keys;	/* dests in the trash, by former service and key */
	struct list_head trash;
	struct lvs_counts zero;		/* totals at the last ZERO */
	struct delayed_work trash_work;
	struct delayed_work resize_work;
	struct delayed_work nodest_work;	/* expire_nodest_conn */
	struct delayed_work defense_work;	/* defence and scheduler ticks */
	unsigned long next_tick;
	struct nf_hook_ops hooks[LVS_FAMILIES][LVS_HOOKS];	/* by lvs_hooks_init() */
	nf_hookfn *fast_hook, *fast_post;	/* the hooks of the fast path */
	bool nfct[LVS_FAMILIES];	/* conntrack is held for this family */
	struct nf_hook_ops claim[LVS_FAMILIES];	/* by lvs_claim_init() */
	bool claims[LVS_FAMILIES];	/* that hook is registered */
	atomic_t no_cport_conns;	/* connections that a helper expects */
	atomic_t helped[LVS_HELPER_PORTS];	/* connections with a helper, by its port */
	void *genl_priv, *sysctl_priv;	/* private to ctl/ext_events.c and ctl/sysctl.c */
};

lvs_assert_apart(struct lvs_netns, syn_store, n_conns);

extern unsigned int lvs_netns_id;
extern unsigned int lvs_conn_tab_bits;	/* log2 of the most buckets in a connection table */
extern struct workqueue_struct *lvs_wq;

static inline struct lvs_netns *lvs_netns(const struct net *net)
{
	return net_generic(net, lvs_netns_id);
}

static __always_inline bool lvs_sync_is_master(const struct lvs_netns *ns)
{
	return unlikely(rcu_access_pointer(ns->sync[LVS_SYNC_MASTER]));
}

static inline u32 lvs_conn_max(const struct lvs_netns *ns)
{
	return (u32)READ_ONCE(ns->sysctl.conn_max) ?: (u32)READ_ONCE(ns->sysctl.conn_max_hard);
}

static inline enum lvs_family lvs_family(int af)
{
	return af == AF_INET6 ? LVS_V6 : LVS_V4;
}

/* Counts a change of the configuration, and reports it. */
static inline void lvs_changed(struct lvs_netns *ns, enum lvs_event what,
			       const struct lvs_service *svc, const struct lvs_dest *dest)
{
	lockdep_assert_held(&ns->lock);

	ns->genid++;
	if (what == LVS_EV_DEST_ADDED)
		smp_store_release(&ns->servers_added, ns->servers_added + 1);	/* pairs with lvs_peer_receive() */
	ns->changed(ns, what, svc, dest);
}

#endif
