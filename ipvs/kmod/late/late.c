// SPDX-License-Identifier: GPL-2.0
/*
 * Late binding: the module answers the client's SYN, and a worker chooses the server by the first
 * bytes.  handshake.h has the steps, and uapi/lvsd_ipvs.h the messages.
 *
 * Until its server has answered, a connection is a waiter in a separate table.  The key is the client's
 * address and port, so the server's SYN-ACK finds the waiter, too.  Then the waiter becomes a
 * connection with NAT and a shift (lib/tcp_segment.h).  A packet that has neither a waiter nor a connection
 * goes to the socket that listens on the virtual address.  So that socket serves all clients while
 * there is no worker or the table is full.  divert.c lets its program use the client's address, too.
 *
 * With full NAT the server answers to a source port.  So the waiter has its connection from the verdict on, but
 * only with the entry for answers.  It is published when the server has answered.
 *
 * Packets are built under the bucket's lock and sent after unlocking, because a firewall may answer at
 * once.
 */
#include <linux/netfilter_ipv4.h>
#include <linux/netfilter_ipv6.h>
#include <net/netfilter/nf_conntrack.h>

#include "conn/conn.h"
#include "conn/create.h"
#include "late/divert.h"
#include "late/handshake.h"
#include "late/hooks.h"
#include "late/late.h"
#include "lib/bytes.h"
#include "packet/ipsec.h"
#include "packet/mangle.h"
#include "packet/retry.h"
#include "packet/segment.h"
#include "packet/source.h"
#include "table/dest.h"
#include "table/health.h"
#include "table/route.h"
#include "table/service.h"
#include "table/stats.h"

enum {
	LVS_LATE_BUCKETS = 4096,
	LVS_LATE_WAITERS = 16384,
	LVS_LATE_HALF_OPEN = 2048,	/* half-open waiters; beyond that, SYN cookies are used */
	LVS_LATE_PERIOD = 30 * HZ,	/* a SYN cookie is valid for two periods */
	LVS_LATE_WORKERS = 64,
};

struct lvs_waiter {
	struct hlist_node node;
	u32 born;			/* jiffies */
	bool is_greeted;		/* counted in late->greeted */
	struct lvsd_ipvs_question q;	/* has both ends */
	struct lvsd_ipvs_end server;	/* the chosen server; with wait.is_mine, the virtual address */
	struct lvs_conn *fullnat;	/* the connection to the chosen server, if that has full NAT */
	struct lvs_handshake wait;
};

struct lvs_late_bucket {
	spinlock_t lock;
	struct hlist_head waiters;
};

struct lvs_late {
	struct lvs_netns *ns;
	struct lvs_hash_key key;
	lvs_ask_fn *ask;
	atomic_t waiters, greeted, held, serial;
	u64 cookies_until;		/* jiffies */
	u32 n_workers;			/* both are written under ns->lock */
	u32 workers[LVS_LATE_WORKERS];	/* their netlink ports */
	struct delayed_work sweep;
	struct lvs_late_bucket buckets[LVS_LATE_BUCKETS];
};

/* NULL: the namespace has never had a worker. */
static struct lvs_late *lvs_late_of(const struct lvs_netns *ns)
{
	/* Pairs with the release of ns->late. */
	return smp_load_acquire(&ns->late);
}

/* The state of one operation on a locked bucket. */
struct lvs_turn {
	struct lvs_late *late;
	struct lvs_late_bucket *bucket;
	struct sk_buff_head out;
	struct lvs_conn *bound;
	struct dst_entry *routes[2];	/* to the client and to this host, each with a reference */
	u8 af;
};

/* ------------------------------------------------------------------ waiters -- */

static const __be32 *lvs_end_words(const struct lvsd_ipvs_end *end)
{
	return (__force const __be32 *)end->addr;
}

static struct lvsd_ipvs_end lvs_end_at(u8 af, const __be32 *addr, __be16 port)
{
	struct lvsd_ipvs_end end = { .port = port };

	memcpy(end.addr, addr, lvs_addr_size(af));
	return end;
}

static struct lvsd_ipvs_end lvs_end_of(const struct lvs_pkt *p, bool source)
{
	return source ? lvs_end_at(p->af, p->saddr.ip6, p->sport) : lvs_end_at(p->af, p->daddr.ip6, p->dport);
}

static bool lvs_end_same(u8 af, const struct lvsd_ipvs_end *a, const struct lvsd_ipvs_end *b)
{
	return a->port == b->port && lvs_same_addr(af, lvs_end_words(a), lvs_end_words(b));
}

static void lvs_turn_begin(struct lvs_turn *t, struct lvs_late *late, u8 af, const struct lvsd_ipvs_end *client)
	__acquires(&t->bucket->lock)
{
	t->late = late;
	t->af = af;
	t->bound = NULL;
	t->routes[0] = t->routes[1] = NULL;
	t->bucket = &late->buckets[lvs_hash_addr(&late->key, af, client->addr, (__force u16)client->port) %
				   LVS_LATE_BUCKETS];
	__skb_queue_head_init(&t->out);
	spin_lock(&t->bucket->lock);
}

static void lvs_turn_end(struct lvs_turn *t)
	__releases(&t->bucket->lock)
{
	struct sk_buff *skb;

	spin_unlock(&t->bucket->lock);
	/* Synchronise the connection to other directors before the server can answer. */
	if (t->bound && lvs_sync_is_master(t->late->ns))
		t->late->ns->sync_ops->changed(t->bound, LVS_TCP_SYN_RECV, LVS_TCP_ESTABLISHED);
	while ((skb = __skb_dequeue(&t->out)))
		lvs_segment_send(t->late->ns->net, t->af, skb);
	dst_release(t->routes[0]);
	dst_release(t->routes[1]);
}

/*
 * @other is the virtual address and port, or with @is_server the chosen server.  A client has at most
 * one waiter for each late service and port, so it cannot make a chain long.
 */
static struct lvs_waiter *lvs_waiter_find(const struct lvs_turn *t, const struct lvsd_ipvs_end *client,
					  const struct lvsd_ipvs_end *other, bool is_server)
{
	struct lvs_waiter *w;

	hlist_for_each_entry(w, &t->bucket->waiters, node)
		if (w->q.af == t->af && lvs_end_same(t->af, &w->q.client, client) &&
		    (!is_server || w->wait.stage == LVS_STAGE_CONNECTING) &&
		    lvs_end_same(t->af, is_server ? &w->server : &w->q.service, other))
			return w;
	return NULL;
}

/* Inserts a copy of @draft.  NULL: the table is full, or there is no memory. */
static struct lvs_waiter *lvs_waiter_add(struct lvs_turn *t, const struct lvs_waiter *draft)
{
	struct lvs_late *late = t->late;
	struct lvs_waiter *w = NULL;

	if (atomic_read(&late->waiters) < LVS_LATE_WAITERS)
		w = kmemdup(draft, sizeof(*draft), GFP_ATOMIC | __GFP_NOWARN);
	if (!w)
		return NULL;
	w->born = (u32)jiffies;
	w->is_greeted = true;
	w->q.serial = (u32)atomic_inc_return(&late->serial);
	hlist_add_head(&w->node, &t->bucket->waiters);
	atomic_inc(&late->greeted);
	atomic_inc(&late->waiters);
	if (!delayed_work_pending(&late->sweep))
		queue_delayed_work(lvs_wq, &late->sweep, HZ);
	return w;
}

/* The client's end, as the chosen server sees it. */
static struct lvsd_ipvs_end lvs_waiter_source(const struct lvs_waiter *w)
{
	return w->fullnat ? lvs_end_at(w->fullnat->af, lvs_conn_source(w->fullnat), w->fullnat->sport) : w->q.client;
}

static void lvs_waiter_release_port(struct lvs_waiter *w)
{
	if (!w->fullnat)
		return;
	rcu_read_lock();
	local_bh_disable();
	lvs_conn_discard(w->fullnat);
	local_bh_enable();
	rcu_read_unlock();
	w->fullnat = NULL;
}

static void lvs_waiter_free(struct lvs_late *late, struct lvs_waiter *w)
{
	lvs_waiter_release_port(w);
	hlist_del(&w->node);
	atomic_sub(w->is_greeted, &late->greeted);
	atomic_dec(&late->waiters);
	lvs_handshake_end(&w->wait, &late->held);
	kfree(w);
}

/* ------------------------------------------------------------------ packets -- */

static u32 lvs_late_mss(const struct dst_entry *dst, u8 af)
{
	return dst_mtu(dst) - LVS_TCP_HEADER - (af == AF_INET ? sizeof(struct iphdr) : sizeof(struct ipv6hdr));
}

/* Returns the size of the packet, or 0 without a route or memory; that is treated like packet loss. */
static u32 lvs_late_send(struct lvs_turn *t, struct dst_entry *dst, const struct lvsd_ipvs_end *from,
			 const struct lvsd_ipvs_end *to, const struct lvs_segment *s, const u8 *data)
{
	struct sk_buff *skb = dst ? lvs_segment_skb(t->af, lvs_end_words(from), from->port, lvs_end_words(to), to->port, s, data) : NULL;

	if (!skb)
		return 0;
	/* A route of IPsec may be released before the turn ends. */
	if (dst_xfrm(dst))
		skb_dst_set(skb, dst_clone(dst));
	else
		skb_dst_set_noref(skb, dst);
	__skb_queue_tail(&t->out, skb);
	return skb->len;
}

/* The route from the virtual address to the client or to itself; NULL: none.  It is valid until lvs_turn_end(). */
static struct dst_entry *lvs_late_route(struct lvs_turn *t, const struct lvs_waiter *w, bool is_local)
{
	const struct lvsd_ipvs_end *to = is_local ? &w->q.service : &w->q.client;

	if (!t->routes[is_local])
		t->routes[is_local] = lvs_route_from(t->late->ns->net, t->af, IPPROTO_TCP, lvs_end_words(&w->q.service),
						     w->q.service.port, lvs_end_words(to), to->port, 0);
	return t->routes[is_local];
}

static void lvs_late_to_client(struct lvs_turn *t, const struct lvs_waiter *w, struct lvs_segment s)
{
	lvs_late_send(t, lvs_late_route(t, w, false), &w->q.service, &w->q.client, &s, NULL);
}

static void lvs_late_send_synack(struct lvs_turn *t, const struct lvs_waiter *w)
{
	struct dst_entry *dst = lvs_late_route(t, w, false);
	struct lvs_segment s = lvs_handshake_synack(&w->wait, dst ? (u16)min_t(u32, dst_metric_advmss(dst), U16_MAX) : 0);

	lvs_late_send(t, dst, &w->q.service, &w->q.client, &s, NULL);
}

/* ------------------------------------------------------------------ servers -- */

static struct lvs_service *lvs_late_service(struct lvs_netns *ns, u8 af, const struct lvsd_ipvs_end *end)
{
	struct lvs_service *svc = lvs_service_for(ns, af, 0, IPPROTO_TCP, lvs_end_words(end), end->port);

	return svc && READ_ONCE(svc->flags) & LVSD_IPVS_SVC_F_LATE ? svc : NULL;
}

/* The chosen server.  NULL: it is the local socket, or the service has no such server with NAT. */
static struct lvs_dest *lvs_late_dest(const struct lvs_turn *t, const struct lvs_waiter *w)
{
	struct lvs_service *svc = w->wait.is_mine ? NULL : lvs_late_service(t->late->ns, t->af, &w->q.service);
	struct lvs_dest_key key = { .af = t->af, .port = w->server.port };
	struct lvs_dest *dest;

	memcpy(&key.addr, w->server.addr, t->af == AF_INET ? sizeof(__be32) : sizeof(key.addr));
	dest = svc ? lvs_dest_find(svc, &key) : NULL;
	return dest && READ_ONCE(dest->conn_flags) == IP_VS_CONN_F_MASQ ? dest : NULL;
}

/* The route to that server, or NULL.  Call lvs_ipsec_put() for it. */
static struct dst_entry *lvs_late_server_route(struct lvs_turn *t, const struct lvs_waiter *w, struct lvs_dest *dest)
{
	const struct lvsd_ipvs_end source = lvs_waiter_source(w);
	struct lvs_pkt flow = { .af = t->af, .proto = IPPROTO_TCP, .sport = source.port, .dport = w->server.port };
	struct dst_entry *dst;

	if (w->wait.is_mine) {
		dst = lvs_late_route(t, w, true);
		if (!dst || !lvs_dst_is_local(dst, t->af))
			return NULL;
		return dst_xfrm(dst) ? dst_clone(dst) : dst;	/* the turn keeps its own reference */
	}
	if (!dest)
		return NULL;

	memcpy(&flow.saddr, source.addr, sizeof(flow.saddr));
	flow.daddr = dest->server.addr;
	dst = lvs_route_flow(dest, &flow);
	if (!dst || lvs_dst_is_local(dst, t->af))
		return NULL;
	return lvs_ipsec_route(dest, dst, &flow, 0);
}

static bool lvs_late_to_server(struct lvs_turn *t, const struct lvs_waiter *w, const struct lvs_segment *s)
{
	const struct lvsd_ipvs_end source = lvs_waiter_source(w);
	struct dst_entry *dst = lvs_late_server_route(t, w, lvs_late_dest(t, w));
	bool is_sent = lvs_late_send(t, dst, &source, &w->server, s, NULL);

	lvs_ipsec_put(dst);
	return is_sent;
}

static bool lvs_late_connect(struct lvs_turn *t, const struct lvs_waiter *w)
{
	struct lvs_segment s = lvs_handshake_syn(&w->wait);

	return lvs_late_to_server(t, w, &s);
}

static void lvs_late_reset(struct lvs_turn *t, const struct lvs_waiter *w, u32 seq)
{
	lvs_late_to_server(t, w, &(struct lvs_segment){ .flags = LVS_TCP_RST, .seq = seq });
}

static void lvs_late_reopen(struct lvs_turn *t, const struct lvs_waiter *w, const struct lvs_segment *foreign)
{
	const struct lvs_segment syn = lvs_segment_reopen(foreign);

	lvs_late_reset(t, w, foreign->ack);
	lvs_late_to_server(t, w, &syn);
}

static void lvs_late_connect_local(struct lvs_turn *t, struct lvs_waiter *w)
{
	lvs_waiter_release_port(w);
	w->server = w->q.service;
	lvs_handshake_choose(&w->wait, true, (u32)jiffies);
	lvs_late_connect(t, w);
}

/* Each retransmission goes to the next worker. */
static void lvs_late_ask(struct lvs_turn *t, struct lvs_waiter *w)
{
	struct lvs_late *late = t->late;
	u32 n = READ_ONCE(late->n_workers);

	if (!n || late->ask(late->ns, READ_ONCE(late->workers[(w->q.serial + w->wait.repeats) % n]), &w->q,
			    w->wait.bytes, w->wait.have))
		lvs_late_connect_local(t, w);
}

static void lvs_late_refuse(struct lvs_turn *t, struct lvs_waiter *w)
{
	lvs_late_to_client(t, w, (struct lvs_segment){ .flags = LVS_TCP_RST, .seq = w->wait.isn + 1 });
	lvs_waiter_free(t->late, w);
}

static void lvs_late_failed(struct lvs_turn *t, struct lvs_waiter *w, enum lvs_failure why)
{
	struct lvs_dest *dest = lvs_late_dest(t, w);

	if (w->wait.is_mine) {
		lvs_late_refuse(t, w);
		return;
	}
	if (why == LVS_UNANSWERED)
		lvs_late_reset(t, w, w->wait.syn.seq + 1);
	lvs_waiter_release_port(w);
	if (dest) {
		lvs_dest_failed(dest, why);
		atomic_inc(&dest->health.moved);
	}
	if (w->q.n_failed == LVSD_IPVS_LATE_FAILED) {
		lvs_late_connect_local(t, w);
		return;
	}
	w->server.reason = (u16)(LVSD_IPVS_REASON_REFUSED + why);
	w->q.failed[w->q.n_failed++] = w->server;
	w->q.serial = (u32)atomic_inc_return(&t->late->serial);
	lvs_handshake_open(&w->wait, (u32)jiffies);
	lvs_late_ask(t, w);
}

static struct lvs_conn_spec lvs_late_spec(const struct lvs_turn *t, const struct lvs_waiter *w, struct lvs_dest *dest,
					  const struct lvs_shift *shift)
{
	return (struct lvs_conn_spec){
		.af = t->af, .proto = IPPROTO_TCP,
		.cport = w->q.client.port, .vport = w->q.service.port, .dport = w->server.port,
		.caddr = lvs_end_words(&w->q.client), .vaddr = lvs_end_words(&w->q.service),
		.dest = dest, .flags = dest ? IP_VS_CONN_F_MASQ : IP_VS_CONN_F_LOCALNODE, .shift = shift,
	};
}

static struct lvs_conn *lvs_late_conn(struct lvs_turn *t, struct lvs_waiter *w, struct lvs_dest *dest,
				      const struct lvs_shift *shift)
{
	struct lvs_netns *ns = t->late->ns;
	const struct lvs_conn_spec s = lvs_late_spec(t, w, dest, shift);
	u8 state = w->wait.fin ? LVS_TCP_CLOSE_WAIT : LVS_TCP_ESTABLISHED;
	struct lvs_conn *cp = w->fullnat ?: lvs_conn_new(ns, &s);

	if (!cp)
		return NULL;
	w->fullnat = NULL;
	*lvs_conn_shift(cp) = *shift;
	lvs_conn_apply_state(cp, state, lvs_state_timeout(ns, dest, IPPROTO_TCP, state), (u32)jiffies);
	if (lvs_conn_publish(cp, lvs_conn_table_hash(&ns->conns, s.af, s.proto, s.caddr, s.cport, s.vaddr, s.vport)) != cp)
		return NULL;
	return cp;
}

/* Creates the connection and sends the held data, which also completes the server's handshake. */
static void lvs_late_bind(struct lvs_turn *t, struct lvs_waiter *w, const struct lvs_segment *answer)
{
	struct lvs_shift shift = lvs_handshake_shift(&w->wait, answer);
	struct lvs_dest *dest = lvs_late_dest(t, w);
	struct dst_entry *dst = lvs_late_server_route(t, w, dest);
	const struct lvsd_ipvs_end source = lvs_waiter_source(w);
	struct lvs_segment s;
	u32 at = 0;
	bool fits = dst && (!dest || lvs_handshake_accepts(&w->wait, answer, lvs_late_mss(dst, t->af)));

	t->bound = fits ? lvs_late_conn(t, w, dest, &shift) : NULL;
	if (!t->bound) {
		lvs_ipsec_put(dst);
		lvs_late_reset(t, w, answer->ack);
		if (fits || w->wait.is_mine)
			lvs_late_refuse(t, w);
		else
			lvs_late_connect_local(t, w);
		return;
	}
	if (dest)
		lvs_dest_mark_alive(dest);
	lvs_count_conn(dest);
	do {
		s = lvs_handshake_data(&w->wait, answer, at, lvs_late_mss(dst, t->af));
		lvs_count_in(dest, lvs_late_send(t, dst, &source, &w->server, &s, w->wait.bytes + at));
		at += s.len;
	} while (at < w->wait.have);
	lvs_ipsec_put(dst);
	lvs_waiter_free(t->late, w);
}

/* @s is the segment that caused @step. */
static void lvs_late_step(struct lvs_turn *t, struct lvs_waiter *w, enum lvs_handshake_step step, const struct lvs_segment *s)
{
	switch (step) {
	case LVS_DO_END:
		if (w->wait.stage == LVS_STAGE_CONNECTING)
			lvs_late_reset(t, w, w->wait.syn.seq + 1);
		lvs_waiter_free(t->late, w);
		break;
	case LVS_DO_SYNACK:
		lvs_late_send_synack(t, w);
		break;
	case LVS_DO_CHALLENGE:
		lvs_late_to_client(t, w, lvs_handshake_challenge(&w->wait));
		break;
	case LVS_DO_ASK:
		lvs_late_ask(t, w);
		break;
	case LVS_DO_LOCAL:
		lvs_late_connect_local(t, w);
		break;
	case LVS_DO_REOPEN:
		lvs_late_reopen(t, w, s);
		break;
	case LVS_DO_RESET:
		lvs_late_reset(t, w, s->ack);
		fallthrough;
	case LVS_DO_CONNECT:
		lvs_late_connect(t, w);
		break;
	case LVS_DO_UNANSWERED:
	case LVS_DO_REFUSED:
		lvs_late_failed(t, w, step == LVS_DO_REFUSED ? LVS_REFUSED : LVS_UNANSWERED);
		break;
	case LVS_DO_BIND:
		lvs_late_bind(t, w, s);
		break;
	case LVS_DO_NONE:
	case LVS_DO_PASS:
		break;
	}
}

/* ------------------------------------------------------------------- expiry -- */

/* Frees a waiter that is no longer in its bucket.  The client gets a reset if its handshake is complete. */
static void lvs_late_abort(struct lvs_late *late, struct lvs_waiter *w)
{
	struct lvs_turn t;

	rcu_read_lock();
	local_bh_disable();
	lvs_turn_begin(&t, late, (u8)w->q.af, &w->q.client);
	if (w->wait.stage == LVS_STAGE_CONNECTING)
		lvs_late_reset(&t, w, w->wait.syn.seq + 1);
	if (w->wait.stage == LVS_STAGE_SYNACK_SENT)
		lvs_waiter_free(late, w);
	else
		lvs_late_refuse(&t, w);
	lvs_turn_end(&t);
	local_bh_enable();
	rcu_read_unlock();
}

static void lvs_late_expire(struct lvs_late *late, struct lvs_late_bucket *b, bool is_short)
{
	struct hlist_node *next;
	struct lvs_waiter *w;
	HLIST_HEAD(expired);

	spin_lock_bh(&b->lock);
	hlist_for_each_entry_safe(w, next, &b->waiters, node) {
		if (!lvs_handshake_has_expired(&w->wait, w->born, (u32)jiffies, is_short))
			continue;
		hlist_del(&w->node);
		hlist_add_head(&w->node, &expired);
	}
	spin_unlock_bh(&b->lock);
	hlist_for_each_entry_safe(w, next, &expired, node)
		lvs_late_abort(late, w);
	cond_resched();
}

static void lvs_late_sweep(struct work_struct *work)
{
	struct lvs_late *late = container_of(to_delayed_work(work), struct lvs_late, sweep);
	bool is_short = atomic_read(&late->waiters) > LVS_LATE_WAITERS / 2 || atomic_read(&late->held) > LVS_HOLD_ALL / 2;
	struct lvs_late_bucket *b;

	/* A namespace that is ending has no routes for resets.  lvs_late_end() frees its waiters. */
	if (!maybe_get_net(late->ns->net))
		return;
	for (b = late->buckets; b < late->buckets + LVS_LATE_BUCKETS && atomic_read(&late->waiters); b++)
		if (!hlist_empty(&b->waiters))
			lvs_late_expire(late, b, is_short);
	if (atomic_read(&late->waiters))
		queue_delayed_work(lvs_wq, &late->sweep, HZ);
	put_net(late->ns->net);
}

/* ------------------------------------------------------------------ clients -- */

static u32 lvs_late_flow(const struct lvs_late *late, const struct lvs_waiter *w)
{
	u32 client = lvs_hash_addr(&late->key, w->q.af, w->q.client.addr, (__force u16)w->q.client.port);

	return lvs_hash_addr(&late->key, w->q.af, w->q.service.addr, client ^ (__force u16)w->q.service.port);
}

static u32 lvs_late_period(void)
{
	return (u32)div_u64(get_jiffies_64(), LVS_LATE_PERIOD);
}

/* False: the socket on this host gets the SYN.  Sequence numbers are those of RFC 6528. */
static bool lvs_late_begin(struct lvs_turn *t, struct lvs_waiter *draft, struct lvs_segment syn)
{
	struct lvs_late *late = t->late;
	u32 flow;

	if (!READ_ONCE(late->n_workers) || atomic_read(&late->waiters) >= LVS_LATE_WAITERS - LVS_LATE_HALF_OPEN)
		return false;
	/* The local socket may get the connection, so grant only what it accepts. */
	syn.sack = syn.sack && READ_ONCE(late->ns->net->ipv4.sysctl_tcp_sack);
	syn.has_ts = syn.has_ts && READ_ONCE(late->ns->net->ipv4.sysctl_tcp_timestamps);
	flow = lvs_late_flow(late, draft);
	if (atomic_read(&late->greeted) >= LVS_LATE_HALF_OPEN) {
		WRITE_ONCE(late->cookies_until, get_jiffies_64() + 2 * LVS_LATE_PERIOD);
		lvs_cookie_make(&draft->wait, &syn, &late->key, flow, lvs_late_period());
	} else {
		lvs_handshake_begin(&draft->wait, &syn, flow + (u32)(ktime_get_ns() >> 6),
				    lvs_hash_words(&late->key, &(u64){ ~(u64)flow }, 1) + jiffies_to_msecs(jiffies));
		if (!lvs_waiter_add(t, draft))
			return false;
	}
	lvs_late_send_synack(t, draft);
	return true;
}

/* False: the segment is for the socket on this host. */
static bool lvs_late_client(struct lvs_turn *t, struct lvs_ctx *x, struct lvs_waiter *draft,
			    const struct lvs_segment *s, bool is_open)
{
	struct lvs_waiter *w = lvs_waiter_find(t, &draft->q.client, &draft->q.service, false);
	enum lvs_cookie cookie = LVS_COOKIE_BAD;
	const struct lvs_pkt *p = &x->pkt;
	struct lvs_late *late = t->late;
	enum lvs_handshake_step step;

	/* Another CPU may just have created the connection.  The socket would answer with a reset. */
	if (!w && lvs_conn_find_in(x->ns, p->af, p->proto, p->saddr.ip6, p->sport, p->daddr.ip6, p->dport))
		return true;
	if (!w && get_jiffies_64() < READ_ONCE(late->cookies_until))
		cookie = lvs_cookie_check(&draft->wait, s, &late->key, lvs_late_flow(late, draft), lvs_late_period());
	if (cookie == LVS_COOKIE_GOOD)
		w = lvs_waiter_add(t, draft);
	if (w) {
		step = lvs_handshake_client(&w->wait, s, x->skb, p->l4 + s->header, (u32)jiffies, &late->held);
		if (w->is_greeted && w->wait.stage != LVS_STAGE_SYNACK_SENT) {
			w->is_greeted = false;
			atomic_dec(&late->greeted);
		}
		lvs_late_step(t, w, step, s);
		return step != LVS_DO_PASS;
	}
	if ((s->flags & (LVS_TCP_SYN | LVS_TCP_ACK | LVS_TCP_RST | LVS_TCP_FIN)) == LVS_TCP_SYN)
		return is_open && lvs_late_begin(t, draft, *s);
	return cookie != LVS_COOKIE_BAD;
}

/* Also verifies the checksum, because we copy the data and give the copy a new checksum. */
static bool lvs_late_read(struct lvs_ctx *x, struct lvs_segment *s)
{
	if (!lvs_segment_read(x->skb, x->pkt.l4, x->pkt.end, s))
		return false;
	if (skb_csum_unnecessary(x->skb) || x->skb->ip_summed == CHECKSUM_PARTIAL)
		return true;
	return !(x->pkt.af == AF_INET ? nf_ip_checksum : nf_ip6_checksum)(x->skb, x->hook, x->pkt.l4, IPPROTO_TCP);
}

/*
 * Does late binding apply?  Local clients do not need it.  Our answers could not be routed to a
 * link-local client or into a VRF, and they would not be translated back after DNAT.
 */
static bool lvs_late_is_far(const struct lvs_ctx *x)
{
	enum ip_conntrack_info info;
	const struct nf_conn *ct = nf_ct_get(x->skb, &info);

	/* After a hand-over, the local socket would refuse our plain copy of a SYN that IPsec has protected. */
	if (secpath_exists(x->skb))
		return false;
	return !(x->skb->dev->flags & IFF_LOOPBACK) && !netif_is_l3_master(x->skb->dev) && !(ct && ct->status & IPS_NAT_MASK) &&
	       (x->pkt.af == AF_INET || !(ipv6_addr_type(&x->pkt.saddr.in6) & IPV6_ADDR_LINKLOCAL));
}

static bool lvs_late_request(struct lvs_late *late, struct lvs_ctx *x)
{
	struct lvs_waiter draft = { .q = { .af = x->pkt.af, .client = lvs_end_of(&x->pkt, true),
					   .service = lvs_end_of(&x->pkt, false) } };
	struct lvs_service *svc = lvs_late_service(x->ns, x->pkt.af, &draft.q.service);
	struct lvs_segment s;
	struct lvs_turn t;
	bool is_ours;

	if (!svc || !lvs_late_is_far(x) || !lvs_late_read(x, &s))
		return false;
	lvs_turn_begin(&t, late, x->pkt.af, &draft.q.client);
	is_ours = lvs_late_client(&t, x, &draft, &s, !(READ_ONCE(svc->flags) & LVSD_IPVS_SVC_F_LATE_CLOSED));
	lvs_turn_end(&t);
	return is_ours;
}

/* The client's end of a packet from or to a server.  @cp: the connection that full NAT has found for it, or NULL. */
static struct lvsd_ipvs_end lvs_late_client_of(const struct lvs_pkt *p, bool is_source, const struct lvs_conn *cp)
{
	return cp ? lvs_end_at(cp->af, lvs_conn_addr(cp, LVS_CLIENT), cp->cport) : lvs_end_of(p, is_source);
}

static bool lvs_late_answer(struct lvs_late *late, struct lvs_ctx *x, const struct lvs_conn *cp)
{
	struct lvsd_ipvs_end server = lvs_end_of(&x->pkt, true), client = lvs_late_client_of(&x->pkt, false, cp);
	struct lvs_segment s;
	struct lvs_waiter *w;
	struct lvs_turn t;

	lvs_turn_begin(&t, late, x->pkt.af, &client);
	w = lvs_waiter_find(&t, &client, &server, true);
	/* A local packet must come from the local socket, and any other from a real server. */
	if (w && w->fullnat == cp && w->wait.is_mine == (x->hook == NF_INET_LOCAL_OUT) && lvs_late_read(x, &s))
		lvs_late_step(&t, w, lvs_handshake_server(&w->wait, &s), &s);
	lvs_turn_end(&t);
	return w;
}

void lvs_late_answered(struct lvs_ctx *x, const struct lvs_conn *cp)
{
	if (READ_ONCE(cp->flags) & LVS_CONN_LATE && READ_ONCE(x->ns->late))
		lvs_late_answer(x->ns->late, x, cp);
}

bool lvs_late_waits(struct lvs_netns *ns, const struct lvs_pkt *request)
{
	struct lvsd_ipvs_end client = lvs_end_of(request, true), service = lvs_end_of(request, false);
	struct lvs_late *late = lvs_late_of(ns);
	struct lvs_turn t;
	bool waits;

	lvs_assert_packet();

	if (!late || request->proto != IPPROTO_TCP)
		return false;
	lvs_turn_begin(&t, late, request->af, &client);
	waits = lvs_waiter_find(&t, &client, &service, false);
	lvs_turn_end(&t);
	return waits;
}

bool lvs_late_consumes(struct lvs_ctx *x)
{
	struct lvs_late *late = lvs_late_of(x->ns);
	bool taken;

	if (!late || x->pkt.proto != IPPROTO_TCP)
		return false;
	if (x->hook == NF_INET_LOCAL_IN)
		taken = lvs_late_request(late, x);
	else
		taken = atomic_read(&late->waiters) > atomic_read(&late->greeted) && lvs_late_answer(late, x, NULL);
	if (taken)
		consume_skb(x->skb);
	return taken;
}

bool lvs_late_unreachable(struct lvs_ctx *x, const struct lvs_pkt *quoted, const struct lvs_conn *cp)
{
	struct lvsd_ipvs_end client = lvs_late_client_of(quoted, true, cp), server = lvs_end_of(quoted, false);
	union nf_inet_addr client_addr;
	struct lvs_late *late = lvs_late_of(x->ns);
	u8 copy[4];
	const u8 *seq = lvs_peek(x->skb, quoted->l4 + 4, sizeof(copy), copy);
	struct lvs_waiter *w;
	struct lvs_turn t;

	if (!late || !seq || quoted->proto != IPPROTO_TCP)
		return false;
	lvs_turn_begin(&t, late, quoted->af, &client);
	w = lvs_waiter_find(&t, &client, &server, true);
	/* The client knows the sequence number, so the error must also have come from the server's side. */
	memcpy(&client_addr, client.addr, sizeof(client_addr));
	if (w && w->fullnat == cp && !w->wait.is_mine && lvs_get32(seq) == w->wait.syn.seq &&
	    lvs_came_from_side_of(x, quoted->af, &quoted->daddr, &client_addr))
		lvs_late_failed(&t, w, LVS_REFUSED);
	lvs_turn_end(&t);
	return w;
}

/*
 * The server repeats its SYN-ACK if the held data was lost.  Drop it: the client retransmits the data.
 * A SYN-ACK for another SYN shows that the server has forgotten this connection.  Then remove the
 * connection, so that a worker sees the client's new one.
 */
bool lvs_late_reply(struct lvs_ctx *x, struct lvs_conn *cp)
{
	struct lvs_segment s;

	if (likely(!(lvs_tcp_flags(x->skb, x->pkt.l4) & LVS_TCP_SYN)))
		return lvs_shift_skb(x->skb, x->pkt.l4, cp, true);
	if (lvs_segment_read(x->skb, x->pkt.l4, x->pkt.end, &s) && s.ack != lvs_conn_shift(cp)->isn + 1)
		lvs_conn_kill(cp);
	return false;
}

/* ------------------------------------------------------------------ workers -- */

static bool lvs_late_is_worker(const struct lvs_late *late, u32 port)
{
	u32 i;

	for (i = 0; i < READ_ONCE(late->n_workers); i++)
		if (READ_ONCE(late->workers[i]) == port)
			return true;
	return false;
}

/*
 * Makes sure that the SYN-ACK of @dest will find this waiter.  With plain NAT, another connection from the client's port to
 * this server would get it.  Late binding sends no PROXY header.
 */
static bool lvs_late_reserve(struct lvs_turn *t, struct lvs_waiter *w, struct lvs_dest *dest)
{
	const struct lvs_sources *sources = rcu_dereference(dest->sources);
	/* The connection is published only after both handshakes. */
	const struct lvs_gate open = { .stage = LVS_GATE_OPEN, .seq = w->wait.syn.seq };
	const struct lvs_shift unknown = {};
	struct lvs_conn_spec s = lvs_late_spec(t, w, dest, &unknown);
	struct lvs_conn *cp;

	if (!sources)
		return !lvs_divert_collides(t->late->ns, t->af, lvs_end_words(&w->server), w->server.port, s.caddr, s.cport);
	if (sources->proxy)
		return false;
	s.flags |= LVS_CONN_FULLNAT;
	s.gate = &open;
	cp = lvs_source_conn_new(t->late->ns, &s, sources->words, sources->n, w->q.serial);
	w->fullnat = IS_ERR(cp) ? NULL : cp;
	return w->fullnat;
}

static void lvs_late_apply_verdict(struct lvs_turn *t, struct lvs_waiter *w, const struct lvsd_ipvs_end *server)
{
	struct lvs_dest *dest;

	w->server = *server;
	lvs_handshake_choose(&w->wait, false, (u32)jiffies);
	dest = lvs_late_dest(t, w);
	if (dest && lvs_dest_is_silent(dest))
		lvs_late_failed(t, w, LVS_UNREACHABLE);
	else if (!dest || !lvs_late_reserve(t, w, dest) || !lvs_late_connect(t, w))
		lvs_late_connect_local(t, w);
	else
		lvs_dest_await_answer(dest);
}

int lvs_late_verdict(struct lvs_netns *ns, u32 port, const struct lvsd_ipvs_verdict *v)
{
	struct lvs_late *late = lvs_late_of(ns);
	struct lvs_waiter *w;
	struct lvs_turn t;

	lockdep_assert_not_held(&ns->lock);

	if (!late || !lvs_late_is_worker(late, port))
		return -EPERM;
	if (v->af != AF_INET && v->af != AF_INET6)
		return -EAFNOSUPPORT;
	rcu_read_lock();
	local_bh_disable();
	lvs_turn_begin(&t, late, (u8)v->af, &v->client);
	w = lvs_waiter_find(&t, &v->client, &v->service, false);
	if (w && w->q.serial == v->serial && w->wait.stage == LVS_STAGE_OPEN && w->wait.have)
		lvs_late_apply_verdict(&t, w, &v->server);
	lvs_turn_end(&t);
	local_bh_enable();
	rcu_read_unlock();
	return 0;
}

static struct lvs_late *lvs_late_new(struct lvs_netns *ns, lvs_ask_fn *ask)
{
	struct lvs_late *late = kvzalloc(sizeof(*late), GFP_KERNEL_ACCOUNT);
	u32 i;

	if (!late)
		return NULL;
	late->ns = ns;
	late->ask = ask;
	get_random_bytes(&late->key, sizeof(late->key));
	INIT_DELAYED_WORK(&late->sweep, lvs_late_sweep);
	for (i = 0; i < LVS_LATE_BUCKETS; i++)
		spin_lock_init(&late->buckets[i].lock);
	/* Publishes the initialised state to lvs_late_of(). */
	smp_store_release(&ns->late, late);
	return late;
}

int lvs_late_join(struct lvs_netns *ns, u32 port, lvs_ask_fn *ask)
{
	struct lvs_late *late = ns->late ?: lvs_late_new(ns, ask);

	lockdep_assert_held(&ns->lock);

	if (!late)
		return -ENOMEM;
	if (lvs_late_is_worker(late, port))
		return 0;
	if (late->n_workers == LVS_LATE_WORKERS)
		return -ENOSPC;
	WRITE_ONCE(late->workers[late->n_workers], port);
	/* Publishes the port before the count that covers it. */
	smp_store_release(&late->n_workers, late->n_workers + 1);
	return 0;
}

void lvs_late_leave(struct lvs_netns *ns, u32 port)
{
	struct lvs_late *late = lvs_late_of(ns);
	u32 i;

	lockdep_assert_not_held(&ns->lock);

	if (!late || !lvs_late_is_worker(late, port))
		return;
	mutex_lock(&ns->lock);
	for (i = 0; i < late->n_workers; i++) {
		if (late->workers[i] != port)
			continue;
		WRITE_ONCE(late->workers[i], late->workers[late->n_workers - 1]);
		/* Fills the gap before the count shrinks. */
		smp_store_release(&late->n_workers, late->n_workers - 1);
	}
	mutex_unlock(&ns->lock);
}

void lvs_late_end(struct lvs_netns *ns)
{
	struct hlist_node *next;
	struct lvs_waiter *w;
	u32 i;

	if (!ns->late)
		return;
	cancel_delayed_work_sync(&ns->late->sweep);
	for (i = 0; i < LVS_LATE_BUCKETS; i++)
		hlist_for_each_entry_safe(w, next, &ns->late->buckets[i].waiters, node)
			lvs_waiter_free(ns->late, w);
	kvfree(ns->late);
}
