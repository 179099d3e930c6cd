// SPDX-License-Identifier: GPL-2.0
/* Manages the peers of a director, and receives their datagrams.  See sync.h. */
#include <crypto/algapi.h>
#include <linux/net.h>
#include <net/sock.h>

#include "sync/peer_relay.h"
#include "sync/peer_send.h"
#include "sync/peers.h"
#include "sync/receive.h"
#include "sync/record.h"
#include "sync/socket.h"
#include "sync/stream.h"
#include "sync/sync.h"

/* ---------------------------------------------------------------- receiving -- */

static void lvs_peers_count(struct lvs_sync_counters *n, enum lvs_stream_got got)
{
	switch (got) {
	case LVS_STREAM_GOOD:
		break;
	case LVS_STREAM_BROKEN:
		atomic_long_inc(&n->broken);
		break;
	case LVS_STREAM_FOREIGN:
		atomic_long_inc(&n->foreign);
		break;
	case LVS_STREAM_FORGED:
		atomic_long_inc(&n->forged);
		break;
	case LVS_STREAM_OLD:
		atomic_long_inc(&n->old);
		break;
	}
}

/* Gives @p to the stream, and applies the records of all batches that are now in order. */
static void lvs_peer_receive(struct lvs_peers *g, struct lvs_peer *peer, struct lvs_sync_batch *p)
{
	/* Pairs with lvs_changed(): the servers of this count are visible. */
	u32 servers = smp_load_acquire(&g->ns->servers_added);
	u64 now;

	spin_lock_bh(&g->lock);
	now = get_jiffies_64();
	lvs_peers_count(&g->ns->synced, lvs_stream_receive(&peer->stream, lvs_peers_now(now), p));
	while ((p = lvs_stream_take(&peer->stream, lvs_peers_now(now)))) {
		struct lvs_sync_rx h = { .ns = g->ns, .is_authentic = g->keys.is_secret, .now = (u32)now };

		spin_unlock_bh(&g->lock);
		lvs_sync_receive_batch(&h, p, lvs_peers_now(now) - p->made);
		if (p->kind & LVS_SYNC_BATCH_FIRST)
			peer->there = peer->here = 0;
		if (p->kind) {
			peer->there += h.there;
			peer->here += h.here;
		}
		lvs_sync_batch_put(p);
		spin_lock_bh(&g->lock);
		if (h.unknown)
			lvs_stream_missed(&peer->stream, servers);
	}
	lvs_peers_unlock(g);
}

/* False: no datagram waits. */
static bool lvs_peers_receive(struct lvs_peers *g)
{
	struct sockaddr_storage from = {};
	struct msghdr msg = { .msg_name = &from };
	enum { BATCH = LVS_SYNC_BATCH_HEAD + LVS_SYNC_BATCH_BODY };
	struct kvec vec[2] = { { .iov_len = BATCH } };
	enum lvs_stream_got got = LVS_STREAM_FORGED;
	union nf_inet_addr source;
	struct lvs_sync_batch *p;
	struct lvs_peer *peer;
	int len;

	lockdep_assert_held(&g->busy);

	if (skb_queue_empty_lockless(&g->sock->sk->sk_receive_queue) &&
	    skb_queue_empty_lockless(&udp_sk(g->sock->sk)->reader_queue))
		return false;
	p = lvs_sync_batch_new(0);
	if (!p)
		return false;
	vec[0].iov_base = (u8 *)p + offsetof(struct lvs_sync_batch, head);
	/* Only a relayed packet can be longer than a batch. */
	if (g->datagram)
		vec[1] = (struct kvec){ g->datagram + BATCH, LVS_RELAY_LONGEST - BATCH };
	len = kernel_recvmsg(g->sock, &msg, vec, ARRAY_SIZE(vec), BATCH + vec[1].iov_len, MSG_DONTWAIT | MSG_TRUNC);
	lvs_sync_source(&from, &source);
	peer = lvs_peer_find(g, &source);
	if (len > 0 && peer && g->datagram && *(u8 *)p->head == LVS_RELAY_VERSION) {
		memcpy(g->datagram, vec[0].iov_base, min_t(u32, len, BATCH));
		lvs_sync_batch_put(p);
		lvs_peers_count(&g->ns->synced, lvs_peers_relay_receive(g, peer, g->datagram, (u32)len));
		return true;
	}
	if (len >= 0 && peer)
		got = lvs_stream_check(&peer->stream.keys, p, (u32)len);
	if (got == LVS_STREAM_GOOD) {
		lvs_peer_receive(g, peer, p);
		return true;
	}
	if (len >= 0)
		lvs_peers_count(&g->ns->synced, got);
	lvs_sync_batch_put(p);
	return len != -EAGAIN;
}

static void lvs_peers_work(struct work_struct *work)
{
	struct lvs_peers *g = container_of(work, struct lvs_peers, work);
	bool more = true;
	u32 turn, i;

	mutex_lock(&g->busy);
	for (turn = 0; more && turn < LVS_RX_DATAGRAMS; turn++) {
		more = lvs_peers_receive(g);
		for (i = 0; i < g->n; i++)
			more |= lvs_peers_bulk_sync(g, g->of[i]);
		cond_resched();
	}
	mutex_unlock(&g->busy);
	if (more)
		queue_work(lvs_wq, &g->work);
}

static void lvs_peers_ready(struct sock *sk)
{
	struct lvs_peers *g;

	read_lock_bh(&sk->sk_callback_lock);
	g = sk->sk_user_data;
	if (g)
		queue_work(lvs_wq, &g->work);
	read_unlock_bh(&sk->sk_callback_lock);
}

/* ------------------------------------------------------------ begin and end -- */

static struct lvs_peers *lvs_peers_of(const struct lvs_netns *ns)
{
	return rcu_dereference_protected(ns->peers, lockdep_is_held(&ns->sync_lock));
}

static void lvs_peer_free(struct lvs_peer *peer)
{
	kvfree_sensitive(peer, sizeof(*peer));
}

/* Must be called when no packet can find @g any more. */
static void lvs_peers_close(struct lvs_peers *g)
{
	u32 i;

	if (g->sock)
		lvs_sync_listen(g->sock, NULL, NULL);
	spin_lock_bh(&g->lock);
	g->closing = true;
	spin_unlock_bh(&g->lock);
	lvs_peers_flush(g, 0);
	timer_delete_sync(&g->timer);
	cancel_work_sync(&g->work);
	if (g->sock)
		sock_release(g->sock);
	for (i = 0; i < g->n; i++) {
		lvs_stream_end(&g->of[i]->stream);
		lvs_peer_free(g->of[i]);
	}
	kvfree(g->datagram);
	kfree_sensitive(g);
}

/* Replaces the current peers with @new. */
static void lvs_peers_replace(struct lvs_netns *ns, struct lvs_peers *new)
{
	struct lvs_peers *old = lvs_peers_of(ns);

	rcu_assign_pointer(ns->peers, new);
	if (!old)
		return;
	synchronize_rcu();
	lvs_peers_close(old);
}

void lvs_peers_stop(struct lvs_netns *ns)
{
	lockdep_assert_held(&ns->sync_lock);

	lvs_peers_replace(ns, NULL);
	WRITE_ONCE(ns->conns.share.all, 0);
}

static int lvs_peers_bind(struct lvs_peers *g)
{
	struct sockaddr_storage own;
	int len = lvs_sync_sockaddr(&own, g->af, &g->own, LVS_SYNC_PORT, g->ifindex);
	struct socket *sock;
	int err = sock_create_kern(g->ns->net, g->af, SOCK_DGRAM, IPPROTO_UDP, &sock);

	if (err)
		return err;
	sock_set_rcvbuf(sock->sk, LVS_SYNC_RCVBUF);
	err = sock_bindtoindex(sock->sk, g->ifindex, true) ?: kernel_bind(sock, (void *)&own, len);
	if (err) {
		sock_release(sock);
		return err;
	}
	g->sock = sock;
	lvs_sync_listen(sock, lvs_peers_ready, g);
	return 0;
}

/* Without peers, and without a socket. */
static struct lvs_peers *lvs_peers_new(struct lvs_netns *ns, const struct lvs_peers_cfg *cfg, int ifindex)
{
	struct lvs_peers *g = kzalloc(struct_size(g, batches, lvs_home_cpus()), GFP_KERNEL_ACCOUNT);
	u32 cpu;

	if (!g)
		return NULL;
	g->ns = ns;
	g->af = cfg->af;
	g->own = cfg->own;
	g->ifindex = ifindex;
	g->multicast = cfg->multicast;
	g->hurry_since = jiffies;
	memcpy(g->key, cfg->key, sizeof(g->key));
	lvs_stream_keys(&g->keys, cfg->has_key ? cfg->key : NULL, &cfg->own, &cfg->own);
	spin_lock_init(&g->lock);
	for (cpu = 0; cpu < lvs_home_cpus(); cpu++)
		spin_lock_init(&g->batches[cpu].lock);
	mutex_init(&g->busy);
	timer_setup(&g->timer, lvs_peers_tick, 0);
	INIT_WORK(&g->work, lvs_peers_work);
	return g;
}

static struct lvs_peer *lvs_peer_new(const struct lvs_peers_cfg *cfg, const union nf_inet_addr *addr)
{
	struct lvs_peer *peer = kvzalloc(sizeof(*peer), GFP_KERNEL_ACCOUNT);
	struct lvs_stream_keys keys;
	siphash_key_t dice;

	if (!peer)
		return NULL;
	peer->addr = *addr;
	peer->rank = LVS_NO_RANK;
	get_random_bytes(&dice, sizeof(dice));
	lvs_stream_keys(&keys, cfg->has_key ? cfg->key : NULL, &cfg->own, addr);
	lvs_stream_init(&peer->stream, &keys, &dice, lvs_peers_now(get_jiffies_64()));
	memzero_explicit(&keys, sizeof(keys));
	return peer;
}

/* The order of their addresses gives the directors different shares of the ports, without any message. */
static union lvs_port_share lvs_peers_share(const struct lvs_peers_cfg *cfg)
{
	union lvs_port_share share = { .others = (u8)cfg->n };
	u32 i;

	if (cfg->shares)
		return (union lvs_port_share){ .rank = cfg->own_rank, .others = cfg->shares - 1, .is_strict = true };
	for (i = 0; i < cfg->n; i++)
		share.rank += memcmp(&cfg->of[i].addr, &cfg->own, sizeof(cfg->own)) < 0;
	return share;
}

/* Peers that stay keep their sessions. */
static int lvs_peers_change(struct lvs_peers *g, const struct lvs_peers_cfg *cfg)
{
	struct lvs_peer *next[LVS_PEERS_MAX], *gone[LVS_PEERS_MAX];
	u32 n, n_gone = 0, i;

	lockdep_assert_held(&g->busy);

	if (cfg->shares && !g->datagram)
		g->datagram = kvmalloc(LVS_RELAY_LONGEST, GFP_KERNEL_ACCOUNT);
	if (cfg->shares && !g->datagram)
		return -ENOMEM;
	for (n = 0; n < cfg->n; n++) {
		next[n] = lvs_peer_find(g, &cfg->of[n].addr) ?: lvs_peer_new(cfg, &cfg->of[n].addr);
		if (next[n])
			continue;
		while (n--)
			if (!lvs_peer_find(g, &next[n]->addr))
				lvs_peer_free(next[n]);
		return -ENOMEM;
	}
	spin_lock_bh(&g->lock);
	for (i = 0; i < g->n; i++) {
		if (lvs_peers_cfg_has(cfg, &g->of[i]->addr))
			continue;
		lvs_stream_end(&g->of[i]->stream);
		gone[n_gone++] = g->of[i];
	}
	/* A peer that has gone silent may be a second master, so only a new peer changes the shares. */
	if (n > g->n - n_gone || cfg->shares || lvs_port_share(&g->ns->conns).is_strict)
		WRITE_ONCE(g->ns->conns.share.all, lvs_peers_share(cfg).all);
	/* A daemon that has just restarted does not know the ranks yet. */
	for (i = 0; i < n; i++)
		if (cfg->of[i].rank != LVS_NO_RANK)
			next[i]->rank = cfg->of[i].rank;
	memcpy(g->of, next, n * sizeof(*next));
	WRITE_ONCE(g->n, n);
	WRITE_ONCE(g->multicast, cfg->multicast);
	lvs_peers_unlock(g);
	while (n_gone--)
		lvs_peer_free(gone[n_gone]);
	return 0;
}

static bool lvs_peers_stay(const struct lvs_peers *g, const struct lvs_peers_cfg *cfg, int ifindex)
{
	return g && g->af == cfg->af && nf_inet_addr_cmp(&g->own, &cfg->own) && g->ifindex == ifindex &&
	       g->keys.is_secret == cfg->has_key && !crypto_memneq(g->key, cfg->key, sizeof(g->key));
}

/* If binding fails, the new setting of multicast still applies. */
static int lvs_peers_apply(struct lvs_netns *ns, const struct lvs_peers_cfg *cfg, int ifindex)
{
	struct lvs_peers *g = lvs_peers_of(ns);
	int err;

	lockdep_assert_held(&ns->sync_lock);

	if (!lvs_peers_stay(g, cfg, ifindex)) {
		g = lvs_peers_new(ns, cfg, ifindex);
		if (!g)
			return -ENOMEM;
		lvs_peers_replace(ns, g);
	}
	mutex_lock(&g->busy);
	err = (g->sock ? 0 : lvs_peers_bind(g)) ?: lvs_peers_change(g, cfg);
	mutex_unlock(&g->busy);
	return err;
}

int lvs_peers_set(struct lvs_netns *ns, const struct lvs_peers_cfg *cfg)
{
	const struct lvs_sync *backup;
	int err = -ESRCH;

	lockdep_assert_not_held(&ns->lock);

	mutex_lock(&ns->sync_lock);
	backup = lvs_sync_of(ns, LVS_SYNC_BACKUP);
	if (!cfg->af) {
		lvs_peers_stop(ns);
		err = 0;
	} else if (backup && lvs_sync_of(ns, LVS_SYNC_MASTER)) {
		err = lvs_peers_apply(ns, cfg, backup->ifindex);
	}
	mutex_unlock(&ns->sync_lock);
	return err;
}

static void lvs_peers_show(struct lvs_peers *g, struct lvs_peers_cfg *cfg)
{
	u32 i;

	cfg->af = g->af;
	cfg->own = g->own;
	cfg->has_key = g->keys.is_secret;
	cfg->multicast = g->multicast;
	cfg->n = g->n;
	for (i = 0; i < g->n; i++) {
		const struct lvs_peer *peer = g->of[i];

		cfg->of[i] = (struct lvs_peer_state){
			.addr = peer->addr, .there = peer->there, .here = peer->here,
			.repeats = peer->stream.repeats, .is_up = peer->stream.theirs,
			.is_whole = lvs_stream_is_whole(&peer->stream, READ_ONCE(g->ns->servers_added)),
		};
	}
}

void lvs_peers_get(struct lvs_netns *ns, struct lvs_peers_cfg *cfg)
{
	struct lvs_peers *g;

	lockdep_assert_not_held(&ns->lock);

	memset(cfg, 0, sizeof(*cfg));
	cfg->multicast = true;
	mutex_lock(&ns->sync_lock);
	g = lvs_peers_of(ns);
	if (g) {
		mutex_lock(&g->busy);
		spin_lock_bh(&g->lock);
		lvs_peers_show(g, cfg);
		spin_unlock_bh(&g->lock);
		mutex_unlock(&g->busy);
	}
	mutex_unlock(&ns->sync_lock);
}
