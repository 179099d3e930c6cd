// SPDX-License-Identifier: GPL-2.0
/* Sends connection records to the peers.  See sync.h. */
#include <net/ip.h>
#include <net/ip6_checksum.h>
#include <net/udp.h>

#include "conn/udp_ports.h"
#include "sync/conn_record.h"
#include "sync/peer_send.h"
#include "sync/record.h"
#include "sync/stream.h"
#include "table/objects.h"
#include "table/route.h"

enum {
	LVS_SEND_BURST = 16,		/* datagrams to one peer, while bottom halves are off */
	LVS_SEND_HOPS = 64,
	LVS_HURRY_SPAN = HZ / 8,	/* in each interval of this length... */
	LVS_HURRY_MOST = 128,		/* ...this many new connections get their own datagram */
	LVS_BULK_STEPS = 256,		/* through the table, while bottom halves are off */
};

/* ---------------------------------------------------------------- datagrams -- */

/* Sending on a socket may sleep, and the packet path must not.  So we build the headers ourselves. */
static void lvs_send_udp(struct sk_buff *skb)
{
	struct udphdr *udp = skb_push(skb, sizeof(*udp));

	skb_reset_transport_header(skb);
	udp->source = udp->dest = htons(LVS_SYNC_PORT);
	udp->len = htons((u16)skb->len);
	udp->check = 0;
	skb->ignore_df = 1;
	skb->ipvs_property = 1;
}

static void lvs_send4(const struct lvs_peers *g, struct sk_buff *skb, __be32 to)
{
	struct flowi4 fl4 = { .flowi4_oif = g->ifindex, .flowi4_proto = IPPROTO_UDP, .saddr = g->own.ip, .daddr = to,
			      .fl4_sport = htons(LVS_SYNC_PORT), .fl4_dport = htons(LVS_SYNC_PORT) };
	struct rtable *rt = ip_route_output_key(g->ns->net, &fl4);
	struct iphdr *ip;

	if (IS_ERR(rt)) {
		kfree_skb_reason(skb, SKB_DROP_REASON_IP_OUTNOROUTES);
		return;
	}
	skb_dst_set(skb, &rt->dst);
	udp_set_csum(false, skb, g->own.ip, to, (int)skb->len);
	ip = skb_push(skb, sizeof(*ip));
	skb_reset_network_header(skb);
	*ip = (struct iphdr){ .version = 4, .ihl = 5, .ttl = LVS_SEND_HOPS, .protocol = IPPROTO_UDP };
	ip->saddr = g->own.ip;
	ip->daddr = to;
	ip_select_ident(g->ns->net, skb, NULL);
	ip_local_out(g->ns->net, NULL, skb);
}

static void lvs_send6(const struct lvs_peers *g, struct sk_buff *skb, const struct in6_addr *to)
{
#if IS_ENABLED(CONFIG_IPV6)
	struct flowi6 fl6 = { .flowi6_oif = g->ifindex, .flowi6_proto = IPPROTO_UDP, .saddr = g->own.in6, .daddr = *to,
			      .fl6_sport = htons(LVS_SYNC_PORT), .fl6_dport = htons(LVS_SYNC_PORT) };
	struct dst_entry *dst = lvs_route_flow6(g->ns->net, &fl6);
	struct ipv6hdr *ip;

	skb_dst_set(skb, dst);
	if (dst) {
		udp6_set_csum(false, skb, &g->own.in6, to, (int)skb->len);
		ip = skb_push(skb, sizeof(*ip));
		skb_reset_network_header(skb);
		*ip = (struct ipv6hdr){ .version = 6, .nexthdr = IPPROTO_UDP, .hop_limit = LVS_SEND_HOPS };
		ip->saddr = g->own.in6;
		ip->daddr = *to;
		ip6_local_out(g->ns->net, NULL, skb);
		return;
	}
#endif
	kfree_skb_reason(skb, SKB_DROP_REASON_IP_OUTNOROUTES);
}

struct sk_buff *lvs_peers_alloc(u32 len)
{
	enum { ROOM = LL_MAX_HEADER + sizeof(struct ipv6hdr) + sizeof(struct udphdr) };
	struct sk_buff *skb = alloc_skb(ROOM + len, GFP_ATOMIC | __GFP_NOWARN);

	if (skb)
		skb_reserve(skb, ROOM);
	return skb;
}

void lvs_peers_output(const struct lvs_peers *g, struct sk_buff *skb, const union nf_inet_addr *to)
{
	lvs_assert_packet();

	lvs_send_udp(skb);
	if (g->af == AF_INET)
		lvs_send4(g, skb, to->ip);
	else
		lvs_send6(g, skb, &to->in6);
}

/* A datagram that cannot be built or sent is treated like packet loss. */
static void lvs_send_queue(struct sk_buff_head *out, const struct lvs_peer *peer, const __le64 *head,
			   const struct lvs_sync_batch *p)
{
	struct sk_buff *skb = lvs_peers_alloc(LVS_SYNC_BATCH_HEAD + (p ? p->len : 0));

	if (!skb)
		return;
	skb_put_data(skb, head, LVS_SYNC_BATCH_HEAD);
	if (p)
		skb_put_data(skb, p->body, p->len);
	memcpy(skb->cb, &peer->addr, sizeof(peer->addr));
	__skb_queue_tail(out, skb);
}

static void lvs_send_all(const struct lvs_peers *g, struct sk_buff_head *out)
{
	union nf_inet_addr to;
	struct sk_buff *skb;

	rcu_read_lock();
	while ((skb = __skb_dequeue(out))) {
		memcpy(&to, skb->cb, sizeof(to));
		memset(skb->cb, 0, sizeof(to));
		lvs_peers_output(g, skb, &to);
	}
	rcu_read_unlock();
}

/* All peers get the same batches, so one that lacks full NAT decides for all. */
static void lvs_peers_update_fullnat(struct lvs_peers *g)
{
	bool lacks_fullnat = false;
	u32 i;

	lockdep_assert_held(&g->lock);

	for (i = 0; i < g->n; i++)
		lacks_fullnat |= g->of[i]->stream.in.lacks_fullnat;
	if (lacks_fullnat != g->lacks_fullnat)
		WRITE_ONCE(g->lacks_fullnat, lacks_fullnat);
}

void lvs_peers_unlock(struct lvs_peers *g)
	__releases(&g->lock)
{
	u32 now = lvs_peers_now(get_jiffies_64()), wait = LVS_STREAM_ALIVE, i, n;
	__le64 head[LVS_SYNC_BATCH_HEAD / 8];
	const struct lvs_sync_batch *p;
	struct sk_buff_head out;

	__skb_queue_head_init(&out);
	for (i = 0; i < g->n; i++) {
		struct lvs_stream *s = &g->of[i]->stream;

		for (n = 0; n < LVS_SEND_BURST && lvs_stream_next(s, now, head, &p); n++)
			lvs_send_queue(&out, g->of[i], head, p);
		wait = min(wait, lvs_stream_wait(s, now));
	}
	lvs_peers_update_fullnat(g);
	if (g->n && !g->closing)
		timer_reduce(&g->timer, jiffies + msecs_to_jiffies(wait));
	spin_unlock(&g->lock);
	lvs_send_all(g, &out);
	local_bh_enable();
}

/* --------------------------------------------------------------------- news -- */

/* Queues the sealed batch @p for all peers, and drops the caller's reference. */
static void lvs_peers_push(struct lvs_peers *g, struct lvs_sync_batch *p)
{
	u32 most = (u32)min_t(unsigned long, READ_ONCE(g->ns->sysctl.sync_qlen_max), LVS_STREAM_QUEUE), i;
	bool sent = false;

	lockdep_assert_held(&g->lock);

	for (i = 0; i < g->n; i++) {
		int err = lvs_stream_push(&g->of[i]->stream, p, most);

		sent |= !err;
		if (err == -ENOBUFS)
			atomic_long_add(p->count, &g->ns->synced.lost);
	}
	if (sent)
		atomic_long_add(p->count, &g->ns->synced.sent);
	lvs_sync_batch_put(p);
}

static void lvs_peers_push_collected(struct lvs_peers *g)
{
	lockdep_assert_held(&g->lock);

	if (!g->collected)
		return;
	lvs_stream_seal(&g->keys, g->collected);
	lvs_peers_push(g, g->collected);
	g->collected = NULL;
}

/* Queues the full batch of a CPU.  It is sealed before the common lock is taken. */
static void lvs_peers_push_full(struct lvs_peers *g, struct lvs_cpu_batch *own)
{
	lockdep_assert_held(&own->lock);

	lvs_stream_seal(&g->keys, own->filling);
	spin_lock(&g->lock);
	/* It may have earlier records of this CPU. */
	lvs_peers_push_collected(g);
	lvs_peers_push(g, own->filling);
	spin_unlock(&g->lock);
	own->filling = NULL;
}

/* Moves the records of a CPU to g->collected. */
static void lvs_peers_collect(struct lvs_peers *g, struct lvs_cpu_batch *own)
{
	lockdep_assert_held(&own->lock);

	if (!own->filling)
		return;
	spin_lock(&g->lock);
	if (g->collected && lvs_sync_batch_append(g->collected, own->filling)) {
		lvs_sync_batch_put(own->filling);
	} else {
		lvs_peers_push_collected(g);
		g->collected = own->filling;
	}
	spin_unlock(&g->lock);
	own->filling = NULL;
}

void lvs_peers_flush(struct lvs_peers *g, u32 last)
{
	u32 i;

	for (i = 1; i <= lvs_home_cpus(); i++) {
		struct lvs_cpu_batch *own = &g->batches[(last + i) % lvs_home_cpus()];

		spin_lock_bh(&own->lock);
		lvs_peers_collect(g, own);
		spin_unlock_bh(&own->lock);
	}

	spin_lock_bh(&g->lock);
	lvs_peers_push_collected(g);
	lvs_peers_unlock(g);
}

void lvs_peers_tick(struct timer_list *timer)
{
	struct lvs_peers *g = container_of(timer, struct lvs_peers, timer);
	u32 now = lvs_peers_now(get_jiffies_64()), i;

	spin_lock_bh(&g->lock);
	for (i = 0; i < g->n; i++) {
		lvs_stream_request_bulk(&g->of[i]->stream, now, READ_ONCE(g->ns->servers_added));
		if (lvs_stream_bulk_kind(&g->of[i]->stream) && !g->closing)
			queue_work(lvs_wq, &g->work);
	}
	spin_unlock_bh(&g->lock);
	lvs_peers_flush(g, 0);
}

static noinline bool lvs_send_count(struct lvs_peers *g, u32 *count)
{
	unsigned long passed;
	bool hurries;

	spin_lock(&g->lock);
	passed = jiffies - g->hurry_since;
	if (passed >= LVS_HURRY_SPAN) {
		WRITE_ONCE(g->is_busy, g->begun > LVS_HURRY_MOST && passed < 2 * LVS_HURRY_SPAN);
		WRITE_ONCE(g->hurry_since, jiffies);
		WRITE_ONCE(g->begun, 0);
		WRITE_ONCE(g->opened, 0);
	}
	WRITE_ONCE(*count, *count + 1);
	hurries = *count <= LVS_HURRY_MOST && !g->is_busy;
	spin_unlock(&g->lock);
	return hurries;
}

/*
 * Counts a new connection in @count: g->begun or g->opened.  True: there are few, so send its record at once.
 * When there are many, it writes nothing for the rest of the interval.
 */
static __always_inline bool lvs_send_hurries(struct lvs_peers *g, u32 *count)
{
	if (READ_ONCE(*count) > LVS_HURRY_MOST && jiffies - READ_ONCE(g->hurry_since) < LVS_HURRY_SPAN)
		return false;
	return lvs_send_count(g, count);
}

/* A record could not be stored, so the peers need a bulk sync. */
static void lvs_send_lost(struct lvs_peers *g)
{
	u32 i;

	atomic_long_inc(&g->ns->synced.lost);
	spin_lock(&g->lock);
	for (i = 0; i < g->n; i++)
		lvs_stream_lost(&g->of[i]->stream);
	spin_unlock(&g->lock);
}

/* Adds a record of any kind, to a new batch if needed.  True: a full batch waits in the streams. */
static noinline bool lvs_send_add(struct lvs_peers *g, struct lvs_cpu_batch *own, const struct lvs_conn *cp)
{
	bool was_full = own->filling;
	struct lvs_sync_record r;

	lockdep_assert_held(&own->lock);

	lvs_record_fill(&r, cp);
	if (r.has_source && READ_ONCE(g->lacks_fullnat))
		return false;
	if (own->filling && lvs_sync_batch_add(own->filling, &r))
		return false;

	if (was_full)
		lvs_peers_push_full(g, own);
	own->filling = lvs_sync_batch_new(lvs_peers_now(get_jiffies_64()));
	if (!own->filling) {
		lvs_send_lost(g);
		return was_full;
	}
	lvs_sync_batch_add(own->filling, &r);
	/* A timer with no delay fires at the next tick.  No packet finds @g once it is closing. */
	timer_reduce(&g->timer, jiffies);
	return was_full;
}

/* The connection is read under the lock, so that its records are in the order of its changes. */
static __always_inline bool lvs_send_record(struct lvs_peers *g, const struct lvs_conn *cp)
{
	enum { LONG = IP_VS_CONN_F_TEMPLATE | LVS_CONN_LATE | LVS_CONN_EXTRA | LVS_CONN_FULLNAT };
	struct lvs_cpu_batch *own = &g->batches[cp->due.cpu];
	struct lvs_sync_record r;
	bool was_full = false;

	spin_lock(&own->lock);
	lvs_record_fill_short(&r, cp);
	if (unlikely(r.af != AF_INET || r.fwmark || READ_ONCE(cp->flags) & LONG || !own->filling ||
		     !lvs_sync_batch_add_short(own->filling, &r)))
		was_full = lvs_send_add(g, own, cp);
	spin_unlock(&own->lock);
	return was_full;
}

void lvs_peers_send(struct lvs_peers *g, const struct lvs_conn *cp, bool is_new)
{
	bool was_full;

	lvs_assert_packet();

	was_full = lvs_send_record(g, cp);
	if (is_new && unlikely(lvs_send_hurries(g, &g->begun))) {
		lvs_peers_flush(g, cp->due.cpu);
	} else if (unlikely(was_full)) {
		spin_lock_bh(&g->lock);
		lvs_peers_unlock(g);
	}
}

/*
 * Sends a record for a SYN, so that the handshake can complete at a peer.  The rate is limited, so a
 * SYN flood causes few datagrams.
 */
void lvs_peers_send_opening(struct lvs_peers *g, const struct lvs_conn *cp)
{
	lvs_assert_packet();

	if (!lvs_send_hurries(g, &g->opened))
		return;
	lvs_send_record(g, cp);
	lvs_peers_flush(g, cp->due.cpu);
}

/* ------------------------------------------------------------------- sweeps -- */

/* Also adds closed connections, because the peer may have missed their end.  False: the batch is full. */
static bool lvs_bulk_add(const struct lvs_peer *peer, struct lvs_sync_batch *p, struct lvs_conn *cp, u32 now)
{
	u32 flags = READ_ONCE(cp->flags);
	s32 idle = (s32)(now - READ_ONCE(cp->lastuse));
	const struct lvs_service *svc;
	struct lvs_sync_record r;

	if (!lvs_conn_is_syncable(cp) || flags & LVS_CONN_DEAD || lvs_conn_kind(cp) == LVS_WHEEL_HALF_OPEN)
		return true;
	if (flags & LVS_CONN_FULLNAT && peer->stream.in.lacks_fullnat)
		return true;
	/* A query with a copy cannot give way.  So the peer gets only those whose answers it could give to another client. */
	if (lvs_udp_is_query(cp) && (!lvs_udp_patience(cp, now) ||
				     lvs_port_is_in_share(lvs_fullnat(cp)->pool, ntohs(cp->sport), lvs_port_share(&cp->ns->conns))))
		return true;
	if (flags & LVS_CONN_FULLNAT && lvs_conn_is_own(cp) && !READ_ONCE(cp->synced_at))
		WRITE_ONCE(cp->synced_at, lvs_sync_stamp());
	lvs_record_fill(&r, cp);
	r.idle = jiffies_to_msecs((u32)max(idle, 0));
	/* The timeout already includes the margin of the director that sent the record. */
	if (!lvs_conn_is_own(cp))
		r.timeout = READ_ONCE(cp->timeout) / HZ;
	/* A template lives as long as its connections, which the peer does not link to it. */
	svc = flags & IP_VS_CONN_F_TEMPLATE && atomic_read(&cp->n_control) ? rcu_dereference(cp->dest->svc) : NULL;
	if (svc) {
		r.idle = 0;
		r.timeout = max(r.timeout, READ_ONCE(svc->timeout) / HZ);
	}
	return lvs_sync_batch_add(p, &r);
}

/*
 * True: that was the end of the table.
 *
 * A chain may change between two batches.  So a batch has whole chains only, unless one is too long.
 */
static bool lvs_bulk_fill(struct lvs_peers *g, struct lvs_sync_batch *p, struct lvs_peer *peer, u32 now)
{
	struct lvs_htable_cursor *at = &peer->at;
	u32 steps, len = 0, count = 0;
	struct lvs_conn *cp;
	u32 chain = at->bucket;
	bool is_first = true;

	lockdep_assert_held(&g->lock);

	for (steps = 0;; steps++) {
		cp = lvs_conn_table_walk(&g->ns->conns, at);
		if (!cp && !at->more)
			return true;
		if (!cp) {
			steps += LVS_BULK_STEPS / 8;
			if (steps >= LVS_BULK_STEPS)
				return false;
			continue;
		}
		if (at->bucket != chain) {
			is_first = false;
			chain = at->bucket;
			len = p->len;
			count = p->count;
		}
		if (steps >= LVS_BULK_STEPS || !lvs_bulk_add(peer, p, cp, now))
			break;
	}
	if (is_first) {
		at->skip--;
		return false;
	}
	p->len = len;
	p->count = count;
	at->skip = 0;
	return false;
}

bool lvs_peers_bulk_sync(struct lvs_peers *g, struct lvs_peer *peer)
{
	struct lvs_sync_batch *p = NULL;
	u64 now;
	u8 kind;

	lockdep_assert_held(&g->busy);

	spin_lock_bh(&g->lock);
	now = get_jiffies_64();
	kind = lvs_stream_bulk_kind(&peer->stream);
	if (kind)
		p = lvs_sync_batch_new(lvs_peers_now(now));
	if (!p) {
		spin_unlock_bh(&g->lock);
		return false;
	}
	if (kind & LVS_SYNC_BATCH_FIRST)
		memset(&peer->at, 0, sizeof(peer->at));
	rcu_read_lock();
	p->kind = kind | (lvs_bulk_fill(g, p, peer, (u32)now) ? LVS_SYNC_BATCH_LAST : 0);
	rcu_read_unlock();
	lvs_stream_seal(&g->keys, p);
	if ((p->count || p->kind != LVS_SYNC_BATCH_BULK) && !lvs_stream_push(&peer->stream, p, LVS_STREAM_QUEUE))
		atomic_long_add(p->count, &g->ns->synced.sent);
	lvs_sync_batch_put(p);
	lvs_peers_unlock(g);
	return true;
}
