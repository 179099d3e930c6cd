/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The objects of the module, with their locking and lifetime.
 *
 *   lvs_netns --owns--> lvs_service --owns--> lvs_dest <--holds-- lvs_conn
 *                                                ^-- trash (no service left)
 *
 * Locking.  Packets run under rcu_read_lock() alone and write nothing shared
 * while a connection's state is unchanged.  All configuration of a
 * namespace is serialised by ns->lock, a mutex; namespaces never share a lock.
 * Functions below are in three groups, marked in front of each:
 *   [config]  Must be called with ns->lock held; may sleep.
 *   [rcu]     Must be called under rcu_read_lock() or with ns->lock held.
 *   [packet]  Must be called under rcu_read_lock() with bottom halves off.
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
#include <net/net_namespace.h>
#include <net/netns/generic.h>

#include "packet/retry_policy.h"
#include "conn/conn_table.h"
#include "lib/hash.h"
#include "helper/app.h"
#include "lib/kernel.h"
#include "lib/keys.h"
#include "lib/parse.h"
#include "table/pe.h"
#include "lib/estimator.h"
#include "lib/rewrite.h"
#include "sched/sched.h"
#include "lib/state.h"
#include "lib/htable.h"

#define LVS_VERSION "lvsd-0.1.0"

extern int lvs_module_present;
/* For xt_ipvs.ko; @info is its struct xt_ipvs_mtinfo. */
bool lvs_match(struct net *net, const struct sk_buff *skb, u8 af, const void *info);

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
/* [config] Called after each change, with ns->genid already incremented.  @svc and @dest are NULL
 * if they do not apply. */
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
	atomic_t drop_count;
};

/* Counters of the limit and of floods, since the namespace began. */
struct lvs_pressure {
	atomic_long_t refused;		/* new connections, for want of room or memory */
	atomic_long_t displaced;	/* connections evicted */
	atomic_long_t cut_short;	/* half-open connections evicted */
	atomic_long_t delayed;		/* SYNs and INITs dropped by the flood guard */
};

enum lvs_sync_role { LVS_SYNC_BACKUP, LVS_SYNC_MASTER, LVS_SYNC_ROLES };

/* Counters of the synchronisation daemons, since the namespace began. */
struct lvs_synced {
	atomic_long_t told, lost;	/* our records: sent; could not be sent */
	atomic_long_t heard;		/* records received and applied */
	atomic_long_t unknown;		/* records received but unusable: e.g. unknown server */
	atomic_long_t foreign, broken;	/* datagrams: another id or version; malformed */
	atomic_long_t forged, old;	/* datagrams: not from a peer; duplicate */
};

enum lvs_family { LVS_V4, LVS_V6, LVS_FAMILIES };

enum { LVS_HOOKS = 3 };	/* per family */

struct lvs_netns {
	/* Read by every packet; written by configuration only. */
	struct lvs_fast *fast;		/* from the first service on; NULL: no memory for it */
	struct lvs_conns conns;
	struct lvs_tab services;
	struct lvs_hash_key key;
	u32 n_services[LVS_FAMILIES];	/* hooks are registered while it is not 0 */
	u32 n_fwmark, n_port0, n_ftp;	/* services of these kinds; 0 saves a lookup */
	u32 n_pe;			/* with a persistence engine */
	u32 timeout[LVS_ROWS][LVS_MAX_STATES];	/* jiffies */
	struct lvs_sysctl sysctl;
	struct lvs_defense defense;
	struct lvs_cpu_stats __percpu *stats;	/* from the first service on */
	struct net *net;
	struct lvs_late *late;		/* from the first worker on */
	struct lvs_sync __rcu *sync[LVS_SYNC_ROLES];	/* sync/sync.h; NULL: not running */
	struct lvs_peers __rcu *peers;	/* likewise; NULL: the daemons use multicast only */

	/* conn/expire.c */
	atomic_t n_conns;		/* in the table or about to be; templates, too */
	u32 next_victim;
	bool ageing;			/* age_work is queued or running */
	u8 due_bits;
	struct lvs_due *due;		/* 1 << due_bits of them, from the first service or daemon on */
	struct lvs_guard __rcu *guard;	/* while there is a flood; conn/syn_filter.h */
	struct lvs_pressure pressure;
	u32 missing_before;		/* pressure.delayed and .cut_short, half a second ago */
	u32 flooded;			/* tick of conn/expire.c when there was last a flood */
	struct delayed_work age_work;
	struct lvs_chances *chances;	/* from the first service on */
	struct lvs_health_limits health;

	struct mutex sync_lock;		/* daemon start and stop; order: sync_lock, RTNL, @lock */
	struct lvs_synced synced;
	struct mutex lock;		/* all configuration */
	u32 n_daemons;
	u32 servers_added;		/* ever */
	bool dying;
	u64 genid;			/* grows with every change; [config] */
	lvs_changed_fn *changed;	/* lvs_event_changed */
	lvs_failed_fn *failed;		/* lvs_event_failed */
	struct xarray service_ids;	/* id -> service, in order of creation */
	u32 next_service_id;
	struct lvs_tab dests;		/* every dest in a service, by service and key */
	struct lvs_tab real;		/* the same dests by address, for replies */
	struct lvs_tab trash_keys;	/* dests in the trash, by former service and key */
	struct list_head trash;
	struct lvs_counts zero;		/* totals at the last ZERO */
	struct delayed_work trash_work;
	struct delayed_work resize_work;
	struct delayed_work nodest_work;	/* expire_nodest_conn */
	struct delayed_work second_work;	/* defence and scheduler ticks */
	unsigned long next_tick;
	struct nf_hook_ops hooks[LVS_FAMILIES][LVS_HOOKS];	/* by lvs_hooks_init() */
	nf_hookfn *fast_hook, *fast_post;	/* hooks of the fast path; likewise */
	bool nfct[LVS_FAMILIES];	/* conntrack is held for this family */
	atomic_t no_cport_conns;	/* connections that a helper expects */
	atomic_t helped[LVS_HELPER_PORTS];	/* connections with a helper, by its port */
	void *genl_priv, *sysctl_priv;	/* private to ctl/ext.c and ctl/sysctl.c */
};

extern unsigned int lvs_netns_id;
extern unsigned int lvs_conn_tab_bits;	/* log2 of the most buckets in a connection table */

static inline struct lvs_netns *lvs_netns(const struct net *net)
{
	return net_generic(net, lvs_netns_id);
}

static inline u32 lvs_conn_max(const struct lvs_netns *ns)
{
	return (u32)READ_ONCE(ns->sysctl.conn_max) ?: (u32)READ_ONCE(ns->sysctl.conn_max_hard);
}

static inline enum lvs_family lvs_family(int af)
{
	return af == AF_INET6 ? LVS_V6 : LVS_V4;
}

/* -------------------------------------------------------------- service -- */

struct lvs_service {
	struct lvs_node node;		/* ns->services */
	struct lvs_svc_key key;
	u32 flags;			/* IP_VS_SVC_F_* with HASHED; READ_ONCE */
	u32 timeout;			/* jiffies */
	u32 netmask;			/* IPv4: the be32 mask; IPv6: prefix length */
	struct lvs_pool pool;
	const struct lvs_pe __rcu *pe;	/* NULL: persistence is by address */
	struct lvs_netns *ns;
	u32 id;
	u32 next_dest_id;
	struct lvs_counts retained;	/* counters of removed dests; modular arithmetic */
	struct lvs_counts zero;
	struct lvs_stats_block *cells;	/* counters for dests that are about to be added */
	u32 coming;			/* the number of these dests */
	struct lvs_sched_inst *ending;	/* the scheduler, while the service is being freed */
	struct rcu_work free_work;
};

/* [rcu] NULL when absent. */
struct lvs_service *lvs_service_find(struct lvs_netns *ns, const struct lvs_svc_key *key);
/* [config] Errors: -EEXIST, -ENOENT (scheduler, PE), -EINVAL (IPv6 prefix), -ENOMEM, -ENOPROTOOPT
 * (the module is being unloaded), or an error of the scheduler. */
int lvs_service_add(struct lvs_netns *ns, const struct lvs_svc_key *key,
		    const struct lvs_svc_cfg *cfg, struct lvs_service **out);
/* [config] The same errors except -EEXIST.  A failure leaves the service unchanged. */
int lvs_service_edit(struct lvs_service *svc, const struct lvs_svc_cfg *cfg);
/* [config] Its persistence engine; "" if it has none. */
const char *lvs_service_pe(const struct lvs_service *svc);
/* [config] Validates @cfg as add and edit do, and changes nothing. */
int lvs_service_validate(u16 af, const struct lvs_svc_cfg *cfg);
/* [config] @svc must not be used afterwards. */
void lvs_service_del(struct lvs_service *svc);
/* [config] Deletes all services. */
void lvs_flush(struct lvs_netns *ns);
/* [rcu] The first service with an id >= *id, in order of creation; *id becomes
 * the id to go on with.  Survives any change in between.  NULL at the end. */
struct lvs_service *lvs_service_next(struct lvs_netns *ns, u32 *id);

/* ----------------------------------------------------------------- dest -- */

/* The route to a server, as of the last lookup. */
struct lvs_route {
	struct dst_entry *dst;
	u32 cookie;
	u32 mtu;			/* IPv4: dst_mtu(), as long as dst_check() agrees */
	union nf_inet_addr saddr;	/* our source address, for tunnels */
	struct rcu_head rcu;
};

/* How a server treats new connections. */
struct lvs_health {
	atomic_t refused, unanswered, moved;	/* since it was added for the first time */
	atomic_t streak;		/* failures since it last answered */
	u32 heard;			/* jiffies when it last answered */
	u32 looked, asked;		/* jiffies; see lvs_dest_is_silent() */
	u32 confirmed;			/* jiffies when its next hop was last known to be reachable */
	u32 reprobes;			/* repeated probes since then */
	struct lvs_outage outage;	/* written under route_lock */
	u32 told;			/* jiffies when ns->failed was called; 0: never */
};

struct lvs_dest {
	struct lvs_server server;	/* key, weight, counts: the scheduler's view */
	struct lvs_cpu_stats __percpu *stats;
	struct lvs_route __rcu *route;
	struct lvs_service __rcu *svc;	/* NULL in the trash */
	struct lvs_netns *ns;
	u32 conn_flags;			/* IP_VS_CONN_F_*: method, NOOUTPUT; READ_ONCE */
	u32 u_threshold, l_threshold;
	u8 tun_type;
	u8 proto;			/* the service's protocol */
	bool in_real;
	__be16 tun_port;
	u16 tun_flags;
	atomic_t persistent;		/* templates; with server.total, the reference count */
	atomic_t unconfirmed;		/* connections in server.total with LVS_CONN_UNCONFIRMED */
	spinlock_t route_lock;
	struct lvs_node node;		/* ns->dests, or ns->trash_keys */
	struct lvs_node real;		/* ns->real */
	struct lvs_counts zero;
	struct lvs_health health;
	struct lvs_stats_block *cells;	/* the block that contains @stats */
	struct lvs_svc_key svc_key;	/* to recognise it in the trash */
	u32 svc_id;
	unsigned long idle_since;	/* jiffies; 0 while connections hold it */
	unsigned long left;		/* RCU grace period state when it was removed */
	union {
		struct list_head trash;
		struct rcu_head rcu;	/* after it has left the trash */
	};
};

static inline struct lvs_dest *lvs_dest_of(struct lvs_server *s)
{
	return container_of(s, struct lvs_dest, server);
}

/* [rcu] */
struct lvs_dest *lvs_dest_find(struct lvs_service *svc, const struct lvs_dest_key *key);
/* [config] Checks in stock's order: -EAFNOSUPPORT, -EINVAL (family against
 * service and method or while a daemon runs, threshold, GUE port 0), -ERANGE (weight, thresholds),
 * -EEXIST, -EINVAL (address not unicast or local), -ENOMEM, the scheduler's. */
int lvs_dest_add(struct lvs_service *svc, const struct lvs_dest_key *key,
		 const struct lvs_dest_cfg *cfg);
/* [config] the same checks, -ENOENT instead of -EEXIST. */
int lvs_dest_edit(struct lvs_service *svc, const struct lvs_dest_key *key,
		  const struct lvs_dest_cfg *cfg);
/* [config] Returns the error that adding or editing the dest would give, and changes nothing.
 * @svc is NULL if the service, of family @svc_af, does not exist yet. */
int lvs_dest_validate(struct lvs_netns *ns, struct lvs_service *svc, u16 svc_af,
		   const struct lvs_dest_key *key, const struct lvs_dest_cfg *cfg);
/* [config] Adds a dest that has passed lvs_dest_validate() and is not in @svc yet. */
int lvs_dest_add_new(struct lvs_service *svc, const struct lvs_dest_key *key,
		     const struct lvs_dest_cfg *cfg);
/* [config] Announces that @n dests are about to be added to @svc.  0 ends the announcement. */
void lvs_dests_coming(struct lvs_service *svc, u32 n);
/* [config] Sizes the tables at once for this many services, dests and NAT dests.  All 0: no more
 * are expected. */
void lvs_expect(struct lvs_netns *ns, u32 services, u32 dests, u32 nat);
/* [config] -ENOENT. */
int lvs_dest_del(struct lvs_service *svc, const struct lvs_dest_key *key);
/* [rcu] Newest first: the first dest with server.id < *id (start with U32_MAX);
 * *id becomes its id.  NULL at the end. */
struct lvs_dest *lvs_dest_next(struct lvs_service *svc, u32 *id);

/* ---------------------------------------------------------------- stats -- */

struct lvs_stats {
	struct lvs_counts counts;
	struct lvs_rates rates;		/* whole units, rounded as stock does */
};

/* [config]  Live values; the rates are 0 while run_estimation is 0. */
void lvs_dest_stats(struct lvs_dest *dest, struct lvs_stats *out);
void lvs_service_stats(struct lvs_service *svc, struct lvs_stats *out);
void lvs_netns_stats(struct lvs_netns *ns, struct lvs_stats *out);
/* [config] Counters of one CPU, never zeroed. */
void lvs_netns_cpu_counts(struct lvs_netns *ns, int cpu, struct lvs_counts *out);
/* [config] */
void lvs_zero_service(struct lvs_service *svc);		/* and its dests */
void lvs_zero_all(struct lvs_netns *ns);		/* services and totals */

struct lvs_fast_report {
	u32 mode;			/* enum lvsd_ipvs_fast */
	u32 packets;
	const char *blocker;		/* NULL: none; valid while ns->lock is held */
};
/* [config] */
void lvs_fast_report(struct lvs_service *svc, struct lvs_fast_report *out);

/* ------------------------------------------------------------- timeouts -- */

struct lvs_timeouts {
	int tcp, tcp_fin, udp;		/* seconds */
};
/* [config] 0 keeps a value; -EINVAL (nothing changed) if negative or above
 * LVS_MAX_TIMEOUT. */
int lvs_timeouts_set(struct lvs_netns *ns, const struct lvs_timeouts *t);
void lvs_timeouts_get(struct lvs_netns *ns, struct lvs_timeouts *t);

/* [config] Applies a new value of drop_entry, drop_packet, secure_tcp, amemthresh or am_droprate
 * at once.  Switches between modes 1 and 2 in ns->sysctl. */
void lvs_defense_update(struct lvs_netns *ns);
/* [config] conn_lfactor or svc_lfactor was written. */
void lvs_lfactor_update(struct lvs_netns *ns);
/* [config] The conntrack sysctl was written. */
void lvs_nfct_update(struct lvs_netns *ns);

/* -------------------------------------------------------- synchronisation -- */

/* These may sleep, and must be called without ns->lock.  Start fills in the defaults of *@cfg.
 * -ENODEV: no such interface; -EEXIST; -EINVAL: a server has another family than its service. */
int lvs_sync_start(struct lvs_netns *ns, enum lvs_sync_role role, struct lvs_sync_cfg *cfg);
/* -ESRCH: it does not run. */
int lvs_sync_stop(struct lvs_netns *ns, enum lvs_sync_role role);
/* False: it does not run. */
bool lvs_sync_get(struct lvs_netns *ns, enum lvs_sync_role role, struct lvs_sync_cfg *cfg);
/* -ESRCH: a daemon is not running; errors of bind(2).  Stopping either daemon removes the peers. */
int lvs_peers_set(struct lvs_netns *ns, const struct lvs_peers_cfg *cfg);
void lvs_peers_get(struct lvs_netns *ns, struct lvs_peers_cfg *cfg);

/* ---------------------------------------------------------- late binding -- */

struct lvsd_ipvs_question;
struct lvsd_ipvs_verdict;
/* [packet] Shows the first bytes of a connection to the worker with this netlink port.  0 or an error. */
typedef int lvs_ask_fn(struct lvs_netns *ns, u32 port, const struct lvsd_ipvs_question *q, const u8 *data, u32 len);
/* [config] -ENOSPC, -ENOMEM. */
int lvs_late_join(struct lvs_netns *ns, u32 port, lvs_ask_fn *ask);
/* These two must be called without ns->lock.  @port need not belong to a worker. */
void lvs_late_leave(struct lvs_netns *ns, u32 port);
int lvs_late_verdict(struct lvs_netns *ns, u32 port, const struct lvsd_ipvs_verdict *v);

/* ---------------------------------------------- connection: conn/conn_table.h -- */

/* For listings, [rcu]: copies the address of one end to *@addr and returns its family. */
u16 lvs_conn_end(const struct lvs_conn *cp, enum lvs_end end, union nf_inet_addr *addr);
/* Engine and key of a template that a persistence engine has made; else NULL. */
const char *lvs_conn_call(const struct lvs_conn *cp);
/* Seconds until it expires if nothing more comes. */
u32 lvs_conn_expires(const struct lvs_conn *cp);
/* Returns the next connection of a listing.  Zero the cursor first.  Must be called under
 * rcu_read_lock() in a context that may sleep: it may drop the lock to reschedule. */
struct lvs_conn *lvs_conn_walk(struct lvs_netns *ns, struct lvs_tab_cursor *at);

/* Buckets of the table of connections; 0 while there is no service and none is left. */
u32 lvs_conn_buckets(struct lvs_netns *ns);
/* For listings; may sleep.  The shape is all 0 while the table is unused. */
void lvs_conns_shape(struct lvs_netns *ns, struct lvs_tab_shape *shape);
void lvs_services_shape(struct lvs_netns *ns, struct lvs_tab_shape *shape);

/* For listings, [rcu]: the helper's @n-th port and its connection count.  False: no such port. */
struct lvs_helper_row {
	const char *name;
	u16 port;
	int used;		/* connections */
};
bool lvs_helper_row(struct lvs_netns *ns, u32 n, struct lvs_helper_row *row);

/* ------------------------------------------------- files of the glue code -- */

/* Called by main.c.  An init function that fails undoes its own work. */
int lvs_genl_init(void);
void lvs_genl_exit(void);
int lvs_sockopt_init(void);
void lvs_sockopt_exit(void);
int lvs_proc_net_init(struct lvs_netns *ns);
void lvs_proc_net_exit(struct lvs_netns *ns);
int lvs_sysctl_net_init(struct lvs_netns *ns);
void lvs_sysctl_net_exit(struct lvs_netns *ns);
int lvs_event_init(void);
void lvs_event_exit(void);
lvs_changed_fn lvs_event_changed;
lvs_failed_fn lvs_event_failed;

#endif
