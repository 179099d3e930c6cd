/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Functions that the files of the data plane share.  The control plane (lvs_genl,
 * lvs_proc, lvs_sysctl, lvs_event) and the schedulers do not need them.
 * netns_ipvs.h explains the groups [config], [rcu] and [packet].
 */
#ifndef LVS_TABLE_PRIVATE_H
#define LVS_TABLE_PRIVATE_H

#include <net/ip6_fib.h>
#include <net/route.h>

#include "table/netns_ipvs.h"
#include "uapi/lvsd_ipvs.h"

/* -------- netns.c */
int lvs_netns_register(void);
void lvs_netns_unregister(void);
extern struct workqueue_struct *lvs_wq;

/* -------- packet/nf_hooks.c: the hooks that lvs_family_get() registers */
void lvs_hooks_init(struct lvs_netns *ns);

/* -------- family.c; [config] One more service of @family, or one less. */
int lvs_family_get(struct lvs_netns *ns, enum lvs_family family);
void lvs_family_put(struct lvs_netns *ns, enum lvs_family family);

/* [config] Counts a change of the configuration, and reports it. */
static inline void lvs_changed(struct lvs_netns *ns, enum lvs_event what,
			       const struct lvs_service *svc, const struct lvs_dest *dest)
{
	ns->genid++;
	if (what == LVS_EV_DEST_ADDED)
		smp_store_release(&ns->servers_added, ns->servers_added + 1);
	ns->changed(ns, what, svc, dest);
}

/* -------- service.c */
struct lvs_service *lvs_service_for(struct lvs_netns *ns, u16 af, u32 fwmark, u16 proto,
				    const __be32 *addr, __be16 port);	/* [packet] */

/* [config] Allocates the expiry lists; call it before the first connection. */
int lvs_due_begin(struct lvs_netns *ns);
/* [config] Is there a server of another family than its service? */
bool lvs_any_mixed(struct lvs_netns *ns);

/* -------- pe.c; [config] May load the engine's module.  NULL: there is no such engine. */
const struct lvs_pe *lvs_pe_get(const char *name);
void lvs_pe_put(const struct lvs_pe *pe);	/* accepts NULL */

/* -------- dest.c */
int lvs_dest_cache_init(void);
void lvs_dest_cache_exit(void);
int lvs_dest_tables_init(struct lvs_netns *ns);
void lvs_dest_tables_free(struct lvs_netns *ns);
/* [config] Moves @dest from @svc to the trash.  With @tell, notifies the scheduler. */
void lvs_dest_unlink(struct lvs_service *svc, struct lvs_dest *dest, bool tell);
void lvs_trash_run(struct work_struct *work);
void lvs_trash_flush(struct lvs_netns *ns);	/* when no connection is left */
/* [rcu] Is (addr, port) a NAT'ed server of ours? */
bool lvs_real_exists(struct lvs_netns *ns, u16 af, u8 proto, const __be32 *addr, __be16 port);
/* Set or clear one of LVS_SERVER_*; true when it changed.  Any context. */
bool lvs_server_flag(struct lvs_server *s, u32 flag, bool on);
/* [packet] Counts a failed connection, and reports it to listeners. */
void lvs_dest_failed(struct lvs_dest *dest, enum lvs_failure why);
/* [packet] @dest has answered a client. */
static inline void lvs_dest_answers(struct lvs_dest *dest)
{
	WRITE_ONCE(dest->health.heard, (u32)jiffies);
	if (unlikely(atomic_read(&dest->health.streak)))
		atomic_set(&dest->health.streak, 0);
	if (unlikely(READ_ONCE(dest->server.flags) & LVS_SERVER_SILENT))
		lvs_server_flag(&dest->server, LVS_SERVER_SILENT, false);
}

/* [rcu] Like lvs_real_exists(), but returns the server, and only if its service has a persistence engine. */
struct lvs_dest *lvs_real_of_engine(struct lvs_netns *ns, u16 af, u8 proto, const __be32 *addr,
				    __be16 port);
/* [packet] Updates the thresholds and the scheduler after a connection count of @dest has changed. */
void lvs_dest_counts(struct lvs_dest *dest, bool active, bool total);

/* -------- stats.c */
static inline u32 lvs_epoch(void)
{
	return (u32)(jiffies / (LVS_EPOCH_SECONDS * HZ));
}
/* [config] Allocates the namespace's counters before the first service.  May return -ENOMEM. */
int lvs_stats_begin(struct lvs_netns *ns);
void lvs_raw_dest(const struct lvs_dest *dest, struct lvs_counts *sum);

/* [packet] The counters of this CPU, advanced to @epoch. */
static __always_inline struct lvs_counts *lvs_counts_here(struct lvs_cpu_stats __percpu *stats,
							  u32 epoch)
{
	struct lvs_cpu_stats *st = this_cpu_ptr(stats);

	if (unlikely(st->epoch != epoch))
		lvs_rate_fold(st, epoch);
	return &st->now;
}

static __always_inline bool lvs_dest_counts_packets(const struct lvs_dest *dest)
{
	return dest && (READ_ONCE(dest->server.flags) & LVS_SERVER_AVAILABLE);
}

/* Each event is counted for its server and for the namespace. */
static __always_inline void lvs_count_conn(struct lvs_dest *dest)
{
	u32 epoch = lvs_epoch();

	if (unlikely(!lvs_dest_counts_packets(dest)))
		return;
	lvs_counts_here(dest->stats, epoch)->conns++;
	lvs_counts_here(dest->ns->stats, epoch)->conns++;
}

static __always_inline void lvs_add_in(struct lvs_counts *c, u32 bytes)
{
	c->inpkts++;
	c->inbytes += bytes;
}

static __always_inline void lvs_count_in(struct lvs_dest *dest, u32 bytes)
{
	u32 epoch = lvs_epoch();

	if (unlikely(!lvs_dest_counts_packets(dest)))
		return;
	lvs_add_in(lvs_counts_here(dest->stats, epoch), bytes);
	lvs_add_in(lvs_counts_here(dest->ns->stats, epoch), bytes);
}

static __always_inline void lvs_add_out(struct lvs_counts *c, u32 bytes)
{
	c->outpkts++;
	c->outbytes += bytes;
}

static __always_inline void lvs_count_out(struct lvs_dest *dest, u32 bytes)
{
	u32 epoch = lvs_epoch();

	if (unlikely(!lvs_dest_counts_packets(dest)))
		return;
	lvs_add_out(lvs_counts_here(dest->stats, epoch), bytes);
	lvs_add_out(lvs_counts_here(dest->ns->stats, epoch), bytes);
}

/* -------- conn/conn.c */
int lvs_conn_caches_init(void);
void lvs_conn_caches_exit(void);
int lvs_conn_net_init(struct lvs_netns *ns);
void lvs_conn_net_exit(struct lvs_netns *ns);

/* [packet] Finds the connection of a request, and stores the hash in *@hash. */
static __always_inline struct lvs_conn *
lvs_conn_find_hash(struct lvs_netns *ns, u8 af, u8 proto, const __be32 *saddr, __be16 sport,
		   const __be32 *daddr, __be16 dport, u32 *hash)
{
	return lvs_conns_request(&ns->conns, af, proto, saddr, sport, daddr, dport, hash);
}

static inline struct lvs_conn *lvs_conn_find_in(struct lvs_netns *ns, u8 af, u8 proto,
						const __be32 *saddr, __be16 sport,
						const __be32 *daddr, __be16 dport)
{
	u32 hash;

	return lvs_conn_find_hash(ns, af, proto, saddr, sport, daddr, dport, &hash);
}

/* Finds the connection of a reply. */
static __always_inline struct lvs_conn *
lvs_conn_find_out(struct lvs_netns *ns, u8 af, u8 proto, const __be32 *saddr, __be16 sport,
		  const __be32 *daddr, __be16 dport)
{
	if (!lvs_conns_may_answer(&ns->conns, sport))
		return NULL;
	return lvs_conns_answer(&ns->conns, af, proto, saddr, sport, daddr, dport);
}

/* [packet] Allocates a connection that is not in the table yet.  NULL: conn_max is reached, or there is
 * no memory. */
struct lvs_conn *lvs_conn_new(struct lvs_netns *ns, const struct lvs_conn_spec *s);
/* [packet] Inserts @cp into the table (@hash: lvs_conns_hash()).  If another CPU has inserted the same
 * connection, destroys @cp and returns that one. */
struct lvs_conn *lvs_conn_publish(struct lvs_conn *cp, u32 hash);
struct lvs_conn *lvs_template_publish(struct lvs_conn *tmpl);
/* [packet] Removes @cp now.  False: another caller is removing it.  @cp must not control other connections. */
bool lvs_conn_kill(struct lvs_conn *cp);
/* [packet] Destroys a connection that was never published. */
void lvs_conn_discard(struct lvs_conn *cp);
/* [packet] Adds a controlled connection to @tmpl.  False: @tmpl is being removed. */
bool lvs_control_get(struct lvs_conn *tmpl, u32 timeout);
void lvs_control_put(struct lvs_conn *tmpl);
enum { LVS_CONTROL_WAIT = 60 };		/* seconds; extends a template that still has connections */
enum { LVS_LASTUSE_STEP = HZ / 8 };	/* lastuse is written no more often */
/* [packet] Updates the state and lastuse of @cp for a packet. */
struct lvs_ctx;
void lvs_conn_packet(const struct lvs_ctx *x, struct lvs_conn *cp, enum lvs_dir dir);
/* [packet] Applies the state from another director's record.  @timeout: jiffies from @lastuse on. */
void lvs_conn_heard(struct lvs_conn *cp, u8 state, u32 timeout, u32 lastuse);
/* [packet] Clears LVS_CONN_UNCONFIRMED: this director forwards the connection now. */
void lvs_conn_confirm(struct lvs_conn *cp);
/* Only the mark of a packet shows that an unconfirmed connection belongs to its firewall-mark service. */
static inline bool lvs_conn_lacks_mark(const struct lvs_conn *cp, u32 mark)
{
	return unlikely(READ_ONCE(cp->flags) & LVS_CONN_UNCONFIRMED) && cp->dest->svc_key.fwmark &&
	       cp->dest->svc_key.fwmark != mark;
}

void lvs_nodest_run(struct work_struct *work);

/* -------- sync/master.c; [packet] Only while a master daemon runs.  The state of @cp has changed. */
void lvs_sync_changed(struct lvs_conn *cp, u8 old, u8 state);
/* @cp is in use.  Called at most a few times a second. */
void lvs_sync_used(struct lvs_conn *cp);
/* @tmpl is in use.  Sends its record if the last one is old enough. */
void lvs_sync_template_used(struct lvs_conn *tmpl);
/* A helper has changed the length of a reply, which has not left yet. */
void lvs_sync_spliced(struct lvs_conn *cp);
static __always_inline bool lvs_sync_wants(const struct lvs_netns *ns)
{
	return unlikely(rcu_access_pointer(ns->sync[LVS_SYNC_MASTER]));
}

/* -------- sync/daemon.c */
void lvs_sync_net_exit(struct lvs_netns *ns);

/* -------- conn/conn.c for conn/expire.c */
void lvs_conn_free(struct lvs_conn *cp);
/* [packet] The expiry time of @cp has come: removes it, unless it was used meanwhile. */
void lvs_conn_age(struct lvs_conn *cp);
/* Evicts @cp, if possible, to make room for another connection.  True: it was evicted. */
bool lvs_conn_yield(struct lvs_conn *cp);

/* -------- conn/expire.c */
void lvs_age_end(struct lvs_netns *ns);		/* after the last connection */
void lvs_age_run(struct work_struct *work);
/* [packet] Reserves room for one connection with these @flags.  False: it is refused. */
bool lvs_room_get(struct lvs_netns *ns, u32 flags);
static inline void lvs_room_put(struct lvs_netns *ns)
{
	atomic_dec(&ns->n_conns);
}
/* Must be called with cp->lock held.  The first puts @cp into the list for its expiry time.  The second
 * moves it, but only if it now expires sooner or is of another kind. */
void lvs_age_file(struct lvs_conn *cp);
void lvs_age_refile(struct lvs_conn *cp);
/* Must be called with cp->lock held: was it used since it was filed? */
bool lvs_age_is_late(const struct lvs_conn *cp);
void lvs_age_remove(struct lvs_conn *cp);
/* The number of connections that can be evicted: closed and half-open ones. */
u32 lvs_age_spare(const struct lvs_netns *ns);
/* [packet] Evicts @n such connections.  False: there are no more. */
bool lvs_age_shed(struct lvs_netns *ns, u32 n);
/* [packet] True: there is a flood, so drop this SYN; the client must send it again. */
bool lvs_guard_stops(struct lvs_netns *ns, u32 hash);
/* [packet] Calls lvs_conn_free() after an RCU grace period. */
void lvs_conn_free_rcu(struct lvs_conn *cp);
void lvs_conn_rcu_batches_init(void);
void lvs_conn_rcu_batches_exit(void);	/* when no namespace is left */

/* -------- route.c; [packet] */
void lvs_dest_forget_route(struct lvs_dest *dest);	/* any context */
/* The route to @dest; no reference is taken.  NULL: none.  If @saddr is not NULL, it gets the source
 * address of the route. */
struct dst_entry *lvs_route_ask(struct lvs_dest *dest, union nf_inet_addr *saddr);
static __always_inline struct dst_entry *lvs_route_dest(struct lvs_dest *dest,
							union nf_inet_addr *saddr)
{
	struct lvs_route *rt = rcu_dereference(dest->route);

	if (unlikely(!rt || !dst_check(rt->dst, rt->cookie)))
		return lvs_route_ask(dest, saddr);
	if (saddr)
		*saddr = rt->saddr;
	return rt->dst;
}

/* Checks whether ARP or neighbour discovery fails for @dest or its gateway.  If @dest has not answered
 * a client for a while, this probes the neighbour: twice a second, and more often while it is silent.
 * Without second chance no server is probed or silent. */
void lvs_dest_look(struct lvs_dest *dest);
static __always_inline bool lvs_dest_is_silent(struct lvs_dest *dest)
{
	if (unlikely((u32)jiffies - READ_ONCE(dest->health.heard) >= LVS_CHANCE_QUIET))
		lvs_dest_look(dest);
	return READ_ONCE(dest->server.flags) & LVS_SERVER_SILENT;
}

/* Has @dest been silent for so long that flows in use must leave it?  Only calls of this function gather the proof. */
bool lvs_dest_is_dead(struct lvs_dest *dest);

/* A route to anywhere, with a reference; NULL: none. */
struct dst_entry *lvs_route_to(struct net *net, u16 af, const union nf_inet_addr *daddr,
			       union nf_inet_addr *saddr);
/* Does the route of @skb depend only on its destination (no multipath)?  Ignores policy rules. */
bool lvs_has_one_path(struct net *net, struct sk_buff *skb, const struct lvs_pkt *pkt);
static __always_inline bool lvs_dst_is_local(const struct dst_entry *dst, u16 af)
{
	if (af == AF_INET)
		return container_of(dst, struct rtable, dst)->rt_flags & RTCF_LOCAL;
#if IS_ENABLED(CONFIG_IPV6)
	return container_of(dst, struct rt6_info, dst)->rt6i_flags & RTF_LOCAL;
#else
	return false;
#endif
}
int lvs_route_init(void);
void lvs_route_exit(void);

struct dst_entry;
/* The cookie that dst_check() needs for a route. */
u32 lvs_dst_cookie(struct dst_entry *dst, u16 af);

/* -------- the packet being worked on */
struct lvs_ctx {
	struct lvs_netns *ns;
	struct sk_buff *skb;
	unsigned int hook;
	bool quoted;		/* pkt is the packet quoted in an ICMP error, with its ends swapped */
	bool begun;		/* the connection's state already reflects this packet */
	bool fast;		/* on the fast path: the packet skips the IP layer */
	bool travels;		/* tunnelled: it earns a lease if the stack leaves it unchanged */
	u32 idle;		/* approximate jiffies since the connection's last packet */
	bool moved;		/* the connection needs another server; see lvs_retry_tried() */
	u32 hash;		/* hash of the packet as a request; not set if quoted */
	struct lvs_pkt pkt;
};

/* -------- packet/new_conn.c; [packet] NULL: no connection, and *@verdict is the packet's verdict */
struct lvs_conn *lvs_schedule(struct lvs_ctx *x, unsigned int *verdict);
u32 lvs_conn_flags(const struct lvs_service *svc, const struct lvs_dest *dest, u8 proto);
void lvs_mask(union nf_inet_addr *to, const union nf_inet_addr *from, u16 af, u32 netmask);

/* -------- helper/pe_template.c; [packet] Lets @pe find the key of this datagram.  False: there is none. */
bool lvs_call_find(struct lvs_ctx *x, const struct lvs_pe *pe, struct lvs_call *call);
/* The hash of a call's template. */
u32 lvs_call_hash(const struct lvs_netns *ns, const char *text, u32 len);
/* A server sends the first packet of a flow.  True: *@verdict is the packet's verdict. */
bool lvs_call_reply(struct lvs_ctx *x, unsigned int *verdict);

/* -------- packet/retry.c; [packet] */
/* Does second chance apply to @svc?  @svc is NULL for a removed server. */
static inline bool lvs_retries(const struct lvs_netns *ns, const struct lvs_service *svc)
{
	return READ_ONCE(ns->sysctl.conn_retry) &&
	       !(svc && READ_ONCE(svc->flags) & LVSD_IPVS_SVC_F_NO_RETRY);
}

/* @x has the first packet of @cp, which is not in the table yet.  Sets the flags that this packet calls
 * for, and stores a SYN for another server. */
void lvs_retry_begin(const struct lvs_ctx *x, struct lvs_conn *cp, const struct lvs_service *svc);
/* The client of @cp has sent another packet.  Must the connection go to another server? */
enum lvs_retry {
	LVS_RETRY_NO,
	LVS_RETRY_YES,		/* another server gets it: x->moved */
	LVS_RETRY_LATER,	/* the packet was consumed, and will be received again */
};
enum lvs_retry lvs_retry(struct lvs_ctx *x, struct lvs_conn *cp);
/* Lists the servers that have already failed the connection of @x's packet; usually none. */
void lvs_retry_tried(const struct lvs_ctx *x, struct lvs_tried *tried);
/* Has the received packet of @x come from the next hop of the route to @addr?  Its source address does not matter. */
bool lvs_came_by_route_to(const struct lvs_ctx *x, u16 af, const union nf_inet_addr *addr);
/* A packet from the server of @cp, which has not answered before.  True: it is a refusal,
 * and the client must not get it, because another server gets the connection. */
bool lvs_retry_reset(struct lvs_ctx *x, struct lvs_conn *cp);
/* The same for an ICMP error "unreachable" about a packet of @cp. */
bool lvs_retry_unreachable(struct lvs_ctx *x, const struct lvs_quote *q, struct lvs_conn *cp);

/* -------- late/late.c */
/* [packet] A packet without a connection.  True: late binding has consumed it. */
bool lvs_late_takes(struct lvs_ctx *x);
/* [packet] An ICMP error "unreachable" without a connection.  True: it is about our SYN to a server; drop it. */
bool lvs_late_unreachable(struct lvs_ctx *x, const struct lvs_pkt *quoted);
/* [packet] Shifts a reply of a connection with LVS_CONN_LATE.  False: drop it. */
bool lvs_late_reply(struct lvs_ctx *x, struct lvs_conn *cp);
/* [packet] Does the client of @request wait for its server? */
bool lvs_late_waits(struct lvs_netns *ns, const struct lvs_pkt *request);
void lvs_late_end(struct lvs_netns *ns);	/* when no packet is left */

/* -------- late/divert.c; [packet] */
/* A packet without a connection.  True: it is from or for a transparent socket, and *@verdict is its verdict. */
bool lvs_divert_segment(struct lvs_ctx *x, unsigned int *verdict);
/* An ICMP error without a connection.  True: it is for a transparent socket, and was consumed. */
bool lvs_divert_error(struct lvs_ctx *x, const struct lvs_pkt *quoted);
/* Would a connection or a transparent socket get the segments from @server to @client?  Removes a closed connection. */
bool lvs_divert_collides(struct lvs_netns *ns, u8 af, const __be32 *server, __be16 sport, const __be32 *client,
			 __be16 cport);

/* -------- packet/xmit.c, packet/tunnel.c; [packet] a verdict */
unsigned int lvs_xmit(struct lvs_ctx *x, struct lvs_conn *cp);
unsigned int lvs_xmit_tunnel(struct lvs_ctx *x, struct lvs_conn *cp);
/* Rewrites a reply of a NAT'ed connection in place.  Returns a verdict. */
unsigned int lvs_reply(struct lvs_ctx *x, struct lvs_conn *cp);
void lvs_icmp_unreach(struct lvs_ctx *x);
unsigned int lvs_no_route(struct lvs_ctx *x);
/* Another route for a packet whose source is the virtual address now. */
bool lvs_reroute(struct lvs_ctx *x);
/* The size of the largest packet that fits into a tunnel to @dest, or 0. */
u32 lvs_tunnel_mtu(const struct lvs_dest *dest, u32 path_mtu);
/* Decrements the TTL or hop limit.  False: drop the packet; if the limit ran out, an ICMP error was sent. */
bool lvs_decrement_ttl(struct lvs_ctx *x);
/* True: the packet is too big for @mtu.  An ICMP error was sent; drop the packet. */
bool lvs_too_big_slow(struct lvs_ctx *x, u32 mtu, bool df_matters);
static __always_inline bool lvs_too_big(struct lvs_ctx *x, u32 mtu, bool df_matters)
{
	return unlikely(x->skb->len > mtu) && lvs_too_big_slow(x, mtu, df_matters);
}
unsigned int lvs_send(struct lvs_ctx *x, struct dst_entry *dst);
bool lvs_rewrite_skb(struct sk_buff *skb, const struct lvs_pkt *pkt, const __be32 *addr,
		     __be16 port, struct lvs_delta delta, bool source);
/* No conntrack entry for this packet, unless the connection wants one. */
void lvs_untrack(struct sk_buff *skb, const struct lvs_conn *cp);

/* -------- fastpath/ingress.c, fastpath/watch.c: see fastpath/fastpath.h */
/* [config] With the first service, and after the last one. */
void lvs_fast_start(struct lvs_netns *ns);
void lvs_fast_stop(struct lvs_netns *ns);
/* When the namespace ends; free() a grace period later. */
void lvs_fast_end(struct lvs_netns *ns);
void lvs_fast_free(struct lvs_netns *ns);
/* Invalidates all fast paths through @dev, or all of them if @dev is NULL.  Any context. */
void lvs_fast_forget(struct lvs_netns *ns, const struct net_device *dev);
/* [packet] @cp is LVS_CONN_DEAD: no packet finds it by the fast path any more. */
void lvs_fast_forget_conn(struct lvs_conn *cp);
/* Under RTNL: @dev leaves the namespace. */
void lvs_fast_device_gone(struct lvs_netns *ns, const struct net_device *dev);
/* [packet] Sends a finished packet to the next hop of @dst, bypassing the IP layer.  Returns a verdict. */
unsigned int lvs_fast_output(struct sk_buff *skb, struct dst_entry *dst, u8 af);
/* [packet] A packet has passed the whole stack and leaves by @dst. */
void lvs_fast_passed(struct lvs_ctx *x, struct lvs_conn *cp, enum lvs_dir dir, struct dst_entry *dst);
/* [packet] Call these before and after the stack sends a packet with a tunnel header of @size octets. */
void lvs_fast_wrapped(const struct sk_buff *skb, u32 size);
void lvs_fast_sent(void);

/* -------- packet/icmp.c; [packet] a verdict */
unsigned int lvs_icmp(struct lvs_ctx *x);
/* AH and ESP follow the key exchange between the same addresses. */
unsigned int lvs_other_proto(struct lvs_ctx *x);

/* -------- helper/helper.c; [packet] */
/* lvs_helper_port(): the number, from 1 on, of the helper port that a new connection to @dest uses; 0: none. */
extern const struct lvs_helper __rcu *lvs_helper;
u8 lvs_helper_port(const struct lvs_pkt *pkt, const struct lvs_dest *dest);
static __always_inline u8 lvs_helper_wants(const struct lvs_pkt *pkt, const struct lvs_dest *dest)
{
	return unlikely(rcu_access_pointer(lvs_helper)) ? lvs_helper_port(pkt, dest) : 0;
}
/* A packet of @cp, which has LVS_CONN_EXTRA; false: drop it.  Requests before they are sent on,
 * replies after their source was replaced. */
bool lvs_helper_request(struct lvs_ctx *x, struct lvs_conn *cp);
bool lvs_helper_reply(struct lvs_ctx *x, struct lvs_conn *cp);
/* The helper's state of @cp, which must have a helper.  NULL: the helper has read nothing yet. */
static inline struct lvs_talk *lvs_talk_with(const struct lvs_conn *cp)
{
	return smp_load_acquire((struct lvs_talk **)&lvs_extra(cp)->data);
}

/* lvs_talk_hear() for a connection with a helper. */
struct lvs_seq;
void lvs_helper_hear(struct lvs_conn *cp, const struct lvs_seq *sum);
/* The connection that this packet opens, if a helper has expected it. */
struct lvs_conn *lvs_helper_expected(struct lvs_ctx *x, enum lvs_dir dir);

/* -------- conn/nfct.c; [packet] */
u32 lvs_nfct_wanted(const struct lvs_netns *ns);	/* IP_VS_CONN_F_NFCT or 0 */
/* Does @skb belong to a confirmed conntrack entry that @cp relies on? */
bool lvs_nfct_is_old(const struct sk_buff *skb, const struct lvs_conn *cp);
void lvs_nfct_forget(struct lvs_conn *cp);	/* the connection is over */
/* A packet of @cp is about to leave: the reply will come from the server. */
void lvs_nfct_alter(struct sk_buff *skb, const struct lvs_conn *cp);
/* The same for a packet from the server, whose source is the virtual address now. */
void lvs_nfct_alter_reply(struct sk_buff *skb, const struct lvs_conn *cp);
/* Turns off conntrack's TCP window check, because we change the sequence numbers. */
void lvs_nfct_loosen(struct sk_buff *skb);

/* -------- conn/defense.c */
void lvs_second_run(struct work_struct *work);

#endif
