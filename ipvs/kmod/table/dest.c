// SPDX-License-Identifier: GPL-2.0
/* Dests: a service's servers, their trash, their thresholds. */
#include <net/addrconf.h>
#include <net/route.h>

#include "table/dest.h"
#include "table/family.h"
#include "table/route.h"
#include "table/stats.h"

/* ------------------------------------------------------- keys and tables -- */

struct lvs_dest_want {
	u32 svc_id;
	const struct lvs_dest_key *key;
};

static u32 lvs_addr_hash(const struct lvs_netns *ns, const union nf_inet_addr *a, u64 rest)
{
	u64 w[3] = { lvs_pair64(a->all[0], a->all[1]), lvs_pair64(a->all[2], a->all[3]), rest };

	return lvs_hash_words(&ns->key, w, 3);
}

static u32 lvs_dest_hash(const struct lvs_netns *ns, const struct lvs_dest_want *w)
{
	return lvs_addr_hash(ns, &w->key->addr,
			     lvs_pair64(w->svc_id, (u32)w->key->af << 16 |
					(__force u16)w->key->port));
}

static bool lvs_dest_has_key(const struct lvs_dest *dest, const struct lvs_dest_key *key)
{
	const struct lvs_server *s = &dest->server;

	return s->af == key->af && s->port == key->port &&
	       !memcmp(&s->addr, &key->addr, sizeof(key->addr));
}

/* A dest that names no family has that of its service. */
static struct lvs_dest_key lvs_dest_key_in(u16 svc_af, const struct lvs_dest_key *given)
{
	struct lvs_dest_key key = *given;

	if (!key.af)
		key.af = svc_af;
	return key;
}

struct lvs_dest *lvs_dest_find(struct lvs_service *svc, const struct lvs_dest_key *given)
{
	struct lvs_dest_key key = lvs_dest_key_in(svc->key.af, given);
	struct lvs_dest_want w = { .svc_id = svc->id, .key = &key };
	const struct lvs_buckets *b;
	struct lvs_dest *found = NULL;
	struct lvs_node *n;
	u32 hash;

	lvs_assert_rcu_or_config(svc->ns);

	hash = lvs_dest_hash(svc->ns, &w);
	rcu_read_lock();
	for (n = lvs_htable_first(&svc->ns->dests, hash, &b); n; n = lvs_htable_next(n, hash, &b)) {
		struct lvs_dest *dest = container_of(n, struct lvs_dest, node);

		if (dest->svc_id == svc->id && lvs_dest_has_key(dest, &key)) {
			found = dest;
			break;
		}
	}
	rcu_read_unlock();
	return found;
}

struct lvs_dest *lvs_dest_counterpart(struct lvs_service *svc, struct lvs_dest *dest)
{
	struct lvs_dest_key key = { .af = dest->server.af, .port = dest->server.port, .addr = dest->server.addr };
	struct lvs_dest *found;

	lvs_assert_rcu();

	if (dest->svc_id == svc->id)
		return dest;
	found = lvs_dest_find(svc, &key);
	if (found || key.port != dest->svc_key.port)
		return found;
	key.port = svc->key.port;
	return lvs_dest_find(svc, &key);
}

struct lvs_dest *lvs_dest_next(struct lvs_service *svc, u32 *id)
{
	struct lvs_server *s;

	lvs_assert_rcu_or_config(svc->ns);

	list_for_each_entry_rcu(s, &svc->pool.servers, list, lockdep_is_held(&svc->ns->lock)) {
		if (s->id < *id) {
			*id = s->id;
			return lvs_dest_of(s);
		}
	}
	return NULL;
}

static u32 lvs_real_hash(const struct lvs_netns *ns, u16 af, u8 proto, const __be32 *addr,
			 __be16 port)
{
	return lvs_hash_addr(&ns->key, af, (__force const u32 *)addr,
			     (u32)proto << 16 | (__force u16)port);
}

/* The port under which ns->real has @dest.  0: it answers from many ports. */
static __be16 lvs_real_port(const struct lvs_dest *dest)
{
	return lvs_dest_follows_range(dest) ? 0 : dest->server.port;
}

static bool lvs_real_is(const struct lvs_dest *dest, u16 af, u8 proto, const __be32 *addr, __be16 port)
{
	return dest->server.af == af && lvs_real_port(dest) == port && dest->proto == proto &&
	       !memcmp(&dest->server.addr, addr, lvs_addr_size(af));
}

static bool lvs_dest_has_engine(const struct lvs_dest *d)
{
	const struct lvs_service *svc = rcu_dereference(d->svc);

	return svc && rcu_access_pointer(svc->pe);
}

/* Without @source: has @dest plain NAT?  Else: do active directors share this source address of it? */
static bool lvs_dest_answers_to(const struct lvs_dest *dest, const __be32 *source)
{
	if (!source)
		return !rcu_access_pointer(dest->sources);
	return lvs_sources_have(rcu_dereference(dest->sources), (u8)dest->server.af, source) && lvs_dest_is_all_active(dest);
}

static struct lvs_dest *lvs_real_find(struct lvs_netns *ns, u16 af, u8 proto, const __be32 *addr,
				      __be16 port, bool engine, const __be32 *source)
{
	u32 hash = lvs_real_hash(ns, af, proto, addr, port);
	const struct lvs_buckets *b;
	struct lvs_node *n;

	for (n = lvs_htable_first(&ns->real, hash, &b); n; n = lvs_htable_next(n, hash, &b)) {
		struct lvs_dest *d = container_of(n, struct lvs_dest, real);

		if (lvs_real_is(d, af, proto, addr, port) && lvs_dest_answers_to(d, source) &&
		    (!engine || lvs_dest_has_engine(d)))
			return d;
	}
	return NULL;
}

bool lvs_real_exists(struct lvs_netns *ns, u16 af, u8 proto, const __be32 *addr, __be16 port)
{
	lvs_assert_rcu_or_config(ns);

	return lvs_real_find(ns, af, proto, addr, port, false, NULL);
}

struct lvs_dest *lvs_real_find_with_pe(struct lvs_netns *ns, u16 af, u8 proto, const __be32 *addr,
				       __be16 port)
{
	lvs_assert_rcu_or_config(ns);

	return lvs_real_find(ns, af, proto, addr, port, true, NULL);
}

bool lvs_real_answers_all_active(struct lvs_netns *ns, const struct lvs_pkt *p)
{
	lvs_assert_rcu();

	return lvs_real_find(ns, p->af, p->proto, p->saddr.ip6, p->sport, false, p->daddr.ip6) ||
	       lvs_real_find(ns, p->af, p->proto, p->saddr.ip6, 0, false, p->daddr.ip6);
}

static bool lvs_dest_may_send_first(const struct lvs_dest *dest, __be16 sport)
{
	const struct lvs_service *svc = rcu_dereference(dest->svc);

	if (!svc || !(READ_ONCE(svc->flags) & LVSD_IPVS_SVC_F_SERVER_FIRST) || !svc->key.port)
		return false;
	return lvs_dest_follows_range(dest) ? lvs_dest_has_vport(dest, sport) : dest->server.port == sport;
}

/* @filed: the port under which ns->real has the server. */
static struct lvs_dest *lvs_real_find_sender_at(struct lvs_netns *ns, u16 af, u8 proto, const __be32 *addr, __be16 port,
						__be16 filed)
{
	u32 hash = lvs_real_hash(ns, af, proto, addr, filed);
	const struct lvs_buckets *b;
	struct lvs_node *n;

	for (n = lvs_htable_first(&ns->real, hash, &b); n; n = lvs_htable_next(n, hash, &b)) {
		struct lvs_dest *d = container_of(n, struct lvs_dest, real);

		if (lvs_real_is(d, af, proto, addr, filed) && lvs_dest_may_send_first(d, port))
			return d;
	}
	return NULL;
}

struct lvs_dest *lvs_real_find_sender(struct lvs_netns *ns, u16 af, u8 proto, const __be32 *addr, __be16 port)
{
	lvs_assert_rcu();

	return lvs_real_find_sender_at(ns, af, proto, addr, port, port) ?: lvs_real_find_sender_at(ns, af, proto, addr, port, 0);
}

/* Only servers behind NAT send their replies through the director. */
static void lvs_real_set(struct lvs_dest *dest, bool in)
{
	const struct lvs_server *s = &dest->server;

	if (in == dest->in_real)
		return;
	dest->in_real = in;
	if (in)
		lvs_htable_insert(&dest->ns->real, &dest->real,
				  lvs_real_hash(dest->ns, s->af, dest->proto, s->addr.ip6, lvs_real_port(dest)),
				  NULL, NULL);
	else
		lvs_htable_remove(&dest->ns->real, &dest->real);
}

void lvs_dest_set_range(struct lvs_dest *dest, u16 last_port)
{
	bool is_real = dest->in_real;

	lockdep_assert_held(&dest->ns->lock);

	if (last_port == dest->last_port)
		return;
	lvs_real_set(dest, false);
	WRITE_ONCE(dest->last_port, last_port);
	lvs_real_set(dest, is_real);

	/* lvsd has judged the firewall only for the former ports. */
	WRITE_ONCE(dest->permit_serial, 0);
	/* Records that did not fit before may fit now. */
	smp_store_release(&dest->ns->servers_added, dest->ns->servers_added + 1);
}

int lvs_dest_tables_init(struct lvs_netns *ns)
{
	int err;

	INIT_LIST_HEAD(&ns->trash);
	err = lvs_htable_init(&ns->dests, 3, 24);
	if (err)
		return err;
	err = lvs_htable_init(&ns->real, 3, 24);
	if (err)
		goto free_dests;
	err = lvs_htable_init(&ns->trash_keys, 3, 24);
	if (!err)
		return 0;
	lvs_htable_free(&ns->real);
free_dests:
	lvs_htable_free(&ns->dests);
	return err;
}

void lvs_dest_tables_free(struct lvs_netns *ns)
{
	lvs_htable_free(&ns->trash_keys);
	lvs_htable_free(&ns->real);
	lvs_htable_free(&ns->dests);
}

/* ------------------------------------------------------------ thresholds -- */

bool lvs_server_flag(struct lvs_server *s, u32 flag, bool on)
{
	u32 old = READ_ONCE(s->flags), new;

	do {
		new = on ? old | flag : old & ~flag;
		if (new == old)
			return false;
	} while (!try_cmpxchg(&s->flags, &old, new));
	return true;
}

/* True when OVERLOAD changed. */
static bool lvs_dest_compare_thresholds(struct lvs_dest *dest)
{
	struct lvs_server *s = &dest->server;
	u32 upper = READ_ONCE(dest->u_threshold), lower = READ_ONCE(dest->l_threshold);
	u32 total = (u32)max(atomic_read(&s->total) - atomic_read(&dest->unconfirmed), 0);

	if (!upper)
		return lvs_server_flag(s, LVS_SERVER_OVERLOAD, false);
	if (total >= upper)
		return lvs_server_flag(s, LVS_SERVER_OVERLOAD, true);
	/* No lower threshold: three quarters of the upper one. */
	if (lower ? total < lower : (u64)total * 4 < (u64)upper * 3)
		return lvs_server_flag(s, LVS_SERVER_OVERLOAD, false);
	return false;
}

/*
 * True when OVERLOAD changed.  While this CPU sets the flag, another one may end the last connection or
 * raise the threshold, and find the flag still clear.  No new connection would ever clear it.  So
 * compare again after a change: with the barriers here and in cmpxchg, one CPU sees what the other did.
 */
static bool lvs_dest_threshold(struct lvs_dest *dest)
{
	/* Orders the caller's change of the counts before the comparison. */
	smp_mb();
	if (!lvs_dest_compare_thresholds(dest))
		return false;
	lvs_dest_compare_thresholds(dest);
	return true;
}

void lvs_dest_counts(struct lvs_dest *dest, bool active, bool total)
{
	struct lvs_service *svc;

	lvs_assert_packet();

	if (total && (READ_ONCE(dest->u_threshold) ||
		      READ_ONCE(dest->server.flags) & LVS_SERVER_OVERLOAD) &&
	    lvs_dest_threshold(dest))
		active = true;
	svc = rcu_dereference(dest->svc);
	if (svc)
		lvs_sched_counts(&svc->pool, &dest->server, active, total);
}

/* ---------------------------------------------------------------- health -- */

void lvs_dest_acquit(struct lvs_dest *dest)
{
	lockdep_assert_held(&dest->ns->lock);

	lvs_server_flag(&dest->server, LVS_SERVER_SILENT, false);
	WRITE_ONCE(dest->health.outage.missed, 0);
	WRITE_ONCE(dest->health.outage.step, 0);
	WRITE_ONCE(dest->health.is_suspect, false);
}

/* ---------------------------------------------------------------- checks -- */

static bool lvs_source_is_unicast(u16 af, const __be32 *addr)
{
	const struct in6_addr *addr6 = (const struct in6_addr *)addr;

	if (af == AF_INET)
		return !ipv4_is_zeronet(*addr) && !ipv4_is_multicast(*addr) && !ipv4_is_lbcast(*addr);
	return !ipv6_addr_any(addr6) && !ipv6_addr_is_multicast(addr6) && !ipv6_addr_v4mapped(addr6);
}

/* A service with a firewall mark has any protocol. */
static int lvs_dest_check_sources(const struct lvs_svc_key *svc, const struct lvs_dest_cfg *cfg)
{
	u32 size = lvs_addr_size(svc->af), at;

	if (!cfg->sources_size)
		return cfg->proxy ? -EINVAL : 0;
	if ((cfg->fwd & IP_VS_CONN_F_FWD_MASK) != IP_VS_CONN_F_MASQ || cfg->sources_size % size ||
	    cfg->sources_size > LVSD_IPVS_MAX_SOURCES * size)
		return -EINVAL;
	for (at = 0; at < cfg->sources_size; at += size)
		if (!lvs_source_is_unicast(svc->af, cfg->sources + at / sizeof(__be32)))
			return -EINVAL;
	return svc->fwmark || svc->proto == IPPROTO_TCP || (svc->proto == IPPROTO_UDP && !cfg->proxy) ? 0 : -EINVAL;
}

static int lvs_dest_check(const struct lvs_netns *ns, const struct lvs_svc_key *svc, const struct lvs_dest_key *key,
			  const struct lvs_dest_cfg *cfg)
{
	if (key->af != AF_INET && key->af != AF_INET6)
		return -EAFNOSUPPORT;
	if (key->af != svc->af &&
	    (ns->n_daemons || (cfg->fwd & IP_VS_CONN_F_FWD_MASK) != IP_VS_CONN_F_TUNNEL))
		return -EINVAL;
	if (cfg->weight < 0)
		return -ERANGE;
	if (cfg->l_threshold > cfg->u_threshold)
		return -ERANGE;
	if (cfg->u_threshold > INT_MAX)
		return -EINVAL;
	if (cfg->tun_type == IP_VS_CONN_F_TUNNEL_TYPE_GUE && !cfg->tun_port)
		return -EINVAL;
	return lvs_dest_check_sources(svc, cfg);
}

static int lvs_dest_check_addr(struct net *net, const struct lvs_dest_key *key)
{
	int type;

	if (key->af == AF_INET) {
		type = inet_addr_type(net, key->addr.ip);
		return type == RTN_LOCAL || type == RTN_UNICAST ? 0 : -EINVAL;
	}
#if IS_ENABLED(CONFIG_IPV6)
	type = ipv6_addr_type(&key->addr.in6);
	if ((type & IPV6_ADDR_UNICAST) && !(type & IPV6_ADDR_LINKLOCAL))
		return 0;
	if (ipv6_chk_addr(net, &key->addr.in6, NULL, 0))
		return 0;
#endif
	return -EINVAL;
}

int lvs_dest_validate(struct lvs_netns *ns, struct lvs_service *svc, const struct lvs_svc_key *svc_key,
		   const struct lvs_dest_key *given, const struct lvs_dest_cfg *cfg)
{
	struct lvs_dest_key key = lvs_dest_key_in(svc_key->af, given);
	int err;

	lockdep_assert_held(&ns->lock);

	err = lvs_dest_check(ns, svc_key, &key, cfg);
	if (err || (svc && lvs_dest_find(svc, &key)))
		return err;
	return lvs_dest_check_addr(ns->net, &key);
}

/* ------------------------------------------------------------- add, edit -- */

bool lvs_dest_has_sources(const struct lvs_dest *dest, const struct lvs_dest_cfg *cfg)
{
	const struct lvs_sources *s = lvs_dest_sources(dest);

	lockdep_assert_held(&dest->ns->lock);

	if (!s)
		return !cfg->sources_size;
	return s->size == cfg->sources_size && s->proxy == cfg->proxy && !memcmp(s->words, cfg->sources, s->size);
}

/* The allocation is small, and must not fail: a batch undoes its changes by editing. */
static void lvs_dest_set_sources(struct lvs_dest *dest, const struct lvs_dest_cfg *cfg)
{
	struct lvs_sources *old = lvs_dest_sources(dest), *new = NULL;

	if (cfg->sources_size) {
		new = kmalloc(sizeof(*new) + cfg->sources_size, GFP_KERNEL_ACCOUNT | __GFP_NOFAIL);
		new->size = cfg->sources_size;
		new->n = (u8)(cfg->sources_size / lvs_addr_size(dest->server.af));
		new->permitted = 0;
		new->proxy = cfg->proxy;
		memcpy(new->words, cfg->sources, cfg->sources_size);
	}
	rcu_assign_pointer(dest->sources, new);
	if (old)
		kfree_rcu(old, rcu);
	/* Records that did not fit before may fit now. */
	smp_store_release(&dest->ns->servers_added, dest->ns->servers_added + 1);
}

static void lvs_dest_fill(struct lvs_dest *dest, const struct lvs_dest_cfg *cfg)
{
	u32 fwd = cfg->fwd & IP_VS_CONN_F_FWD_MASK;

	if (fwd != IP_VS_CONN_F_MASQ)
		fwd |= IP_VS_CONN_F_NOOUTPUT;
	if (!lvs_dest_has_sources(dest, cfg))
		lvs_dest_set_sources(dest, cfg);
	if (cfg->sources_size)
		lvs_family_claim(dest->ns, dest->server.af == AF_INET ? LVS_V4 : LVS_V6);
	WRITE_ONCE(dest->conn_flags, fwd);
	WRITE_ONCE(dest->idle_timeout, cfg->idle_timeout * HZ);
	WRITE_ONCE(dest->tun_type, cfg->tun_type);
	WRITE_ONCE(dest->tun_port, cfg->tun_port);
	WRITE_ONCE(dest->tun_flags, cfg->tun_flags);
	WRITE_ONCE(dest->server.weight, cfg->weight);
	WRITE_ONCE(dest->u_threshold, cfg->u_threshold);
	WRITE_ONCE(dest->l_threshold, cfg->l_threshold);
	lvs_dest_threshold(dest);
	lvs_real_set(dest, (fwd & IP_VS_CONN_F_FWD_MASK) == IP_VS_CONN_F_MASQ);
	lvs_dest_forget_route(dest);
}

/* kmalloc() would use nearly twice as much memory for each dest. */
static struct kmem_cache *lvs_dest_cache;

int lvs_dest_cache_init(void)
{
	lvs_dest_cache = kmem_cache_create("ip_vs_dest", sizeof(struct lvs_dest), __alignof__(struct lvs_dest),
					   SLAB_ACCOUNT, NULL);
	return lvs_dest_cache ? 0 : -ENOMEM;
}

void lvs_dest_cache_exit(void)
{
	kmem_cache_destroy(lvs_dest_cache);
}

/* The per-CPU counters of dests that were added together: per-CPU allocations are expensive. */
struct lvs_stats_block {
	struct lvs_cpu_stats __percpu *stats;
	refcount_t users;		/* dests, and the service while it adds more */
	u32 n, taken;
};

enum { LVS_CELLS_MAX = 32 };

static struct lvs_stats_block *lvs_stats_block_alloc(u32 n)
{
	struct lvs_stats_block *c = kzalloc(sizeof(*c), GFP_KERNEL_ACCOUNT);

	if (!c)
		return NULL;
	c->stats = __alloc_percpu_gfp(n * sizeof(*c->stats), __alignof__(*c->stats),
				      GFP_KERNEL_ACCOUNT);
	if (!c->stats) {
		kfree(c);
		return NULL;
	}
	refcount_set(&c->users, 1);
	c->n = n;
	return c;
}

static void lvs_stats_block_put(struct lvs_stats_block *c)
{
	if (!c || !refcount_dec_and_test(&c->users))
		return;
	free_percpu(c->stats);
	kfree(c);
}

void lvs_dests_reserve(struct lvs_service *svc, u32 n)
{
	lockdep_assert_held(&svc->ns->lock);

	svc->coming = n;
	lvs_stats_block_put(svc->cells);
	svc->cells = NULL;
}

/* Gives @dest the next counters of the service's block, or of a new block. */
static bool lvs_stats_block_take(struct lvs_service *svc, struct lvs_dest *dest)
{
	struct lvs_stats_block *c = svc->cells;

	if (!c || c->taken == c->n) {
		c = lvs_stats_block_alloc(clamp_t(u32, svc->coming, 1, LVS_CELLS_MAX));
		if (!c)
			return false;
		lvs_stats_block_put(svc->cells);
		svc->cells = c;
	}
	refcount_inc(&c->users);
	dest->cells = c;
	dest->stats = c->stats + c->taken++;
	if (svc->coming)
		svc->coming--;
	if (!svc->coming)
		lvs_dests_reserve(svc, 0);
	return true;
}

static struct lvs_dest *lvs_dest_alloc(struct lvs_service *svc, const struct lvs_dest_key *key)
{
	struct lvs_dest *dest = kmem_cache_zalloc(lvs_dest_cache, GFP_KERNEL);

	if (!dest)
		return NULL;
	if (!lvs_stats_block_take(svc, dest)) {
		kmem_cache_free(lvs_dest_cache, dest);
		return NULL;
	}
	dest->ns = svc->ns;
	dest->proto = svc->key.fwmark ? IPPROTO_TCP : (u8)svc->key.proto;
	dest->server.af = key->af;
	dest->server.port = key->port;
	dest->server.addr = key->addr;
	dest->svc_key = svc->key;
	spin_lock_init(&dest->route_lock);
	INIT_LIST_HEAD(&dest->trash);
	return dest;
}

static void lvs_dest_free_rcu(struct rcu_head *head)
{
	struct lvs_dest *dest = container_of(head, struct lvs_dest, rcu);

	lvs_sched_server_free(&dest->server);
	lvs_dest_forget_route(dest);
	lvs_stats_block_put(dest->cells);
	kfree(rcu_dereference_protected(dest->sources, true));
	kmem_cache_free(lvs_dest_cache, dest);
}

static void lvs_dest_free(struct lvs_dest *dest)
{
	call_rcu(&dest->rcu, lvs_dest_free_rcu);
}

/* ----------------------------------------------------------------- trash -- */

static u32 lvs_trash_hash(const struct lvs_netns *ns, const struct lvs_dest_key *key,
			  const struct lvs_svc_key *svc)
{
	return lvs_addr_hash(ns, &key->addr,
			     lvs_pair64(svc->fwmark ^ (u32)svc->af << 16 ^ svc->proto,
					(__force u16)key->port ^ svc->addr.all[3] ^
					svc->addr.all[0] ^ (u32)(__force u16)svc->port << 16));
}

static void lvs_trash_remove(struct lvs_dest *dest)
{
	lvs_htable_remove(&dest->ns->trash_keys, &dest->node);
	list_del_init(&dest->trash);
}

/* Takes the former dest of this server and service out of the trash.  NULL: there is none. */
static struct lvs_dest *lvs_trash_take(struct lvs_service *svc, const struct lvs_dest_key *key)
{
	struct lvs_netns *ns = svc->ns;
	u32 hash = lvs_trash_hash(ns, key, &svc->key);
	struct lvs_dest *found = NULL;
	const struct lvs_buckets *b;
	struct lvs_node *n;

	rcu_read_lock();
	for (n = lvs_htable_first(&ns->trash_keys, hash, &b); n; n = lvs_htable_next(n, hash, &b)) {
		struct lvs_dest *d = container_of(n, struct lvs_dest, node);

		if (lvs_dest_has_key(d, key) && lvs_same_service(&d->svc_key, &svc->key)) {
			found = d;
			break;
		}
	}
	rcu_read_unlock();
	if (!found)
		return NULL;
	lvs_trash_remove(found);
	/* A scheduler may still be walking its old list under RCU. */
	cond_synchronize_rcu(found->left);
	lvs_sched_server_free(&found->server);
	return found;
}

static void lvs_trash_put(struct lvs_dest *dest)
{
	struct lvs_netns *ns = dest->ns;
	struct lvs_dest_key key = { .af = dest->server.af, .port = dest->server.port,
				    .addr = dest->server.addr };

	dest->idle_since = 0;
	dest->left = get_state_synchronize_rcu();
	list_add_tail(&dest->trash, &ns->trash);
	lvs_htable_insert(&ns->trash_keys, &dest->node, lvs_trash_hash(ns, &key, &dest->svc_key),
			  NULL, NULL);
	if (!ns->dying)
		queue_delayed_work(lvs_wq, &ns->trash_work, LVS_TRASH_SCAN_SECONDS * HZ);
}

static bool lvs_dest_held(const struct lvs_dest *dest)
{
	return atomic_read(&dest->server.total) > 0 || atomic_read(&dest->server.templates) > 0;
}

void lvs_trash_work(struct work_struct *work)
{
	struct lvs_netns *ns = container_of(to_delayed_work(work), struct lvs_netns, trash_work);
	struct lvs_dest *dest, *next;

	mutex_lock(&ns->lock);
	list_for_each_entry_safe(dest, next, &ns->trash, trash) {
		if (lvs_dest_held(dest)) {
			dest->idle_since = 0;
		} else if (!dest->idle_since) {
			dest->idle_since = jiffies ?: 1;
		} else if (time_after_eq(jiffies, dest->idle_since +
					 LVS_TRASH_IDLE_SECONDS * HZ)) {
			lvs_trash_remove(dest);
			lvs_dest_free(dest);
		}
	}
	if (!list_empty(&ns->trash) && !ns->dying)
		queue_delayed_work(lvs_wq, &ns->trash_work, LVS_TRASH_SCAN_SECONDS * HZ);
	mutex_unlock(&ns->lock);
}

void lvs_trash_flush(struct lvs_netns *ns)
{
	struct lvs_dest *dest, *next;

	lockdep_assert_held(&ns->lock);

	list_for_each_entry_safe(dest, next, &ns->trash, trash) {
		lvs_trash_remove(dest);
		lvs_dest_free(dest);
	}
}

/* -------------------------------------------------------- link and unlink -- */

static void lvs_dest_link(struct lvs_service *svc, struct lvs_dest *dest)
{
	struct lvs_netns *ns = svc->ns;
	struct lvs_dest_key key = { .af = dest->server.af, .port = dest->server.port,
				    .addr = dest->server.addr };
	struct lvs_dest_want w = { .svc_id = svc->id, .key = &key };
	struct lvs_counts had = {};

	/* The dest brings its old counters along.  They must not raise the service's sum. */
	lvs_dest_raw_counts(dest, &had);
	lvs_counts_sub(&svc->retained, &had);
	dest->svc_id = svc->id;
	dest->svc_key = svc->key;
	dest->server.id = svc->next_dest_id++;
	lvs_server_flag(&dest->server, LVS_SERVER_SESSIONS, lvs_service_has_sessions(svc));
	lvs_server_flag(&dest->server, LVS_SERVER_AVAILABLE, true);
	lvs_htable_insert(&ns->dests, &dest->node, lvs_dest_hash(ns, &w), NULL, NULL);
	rcu_assign_pointer(dest->svc, svc);
	list_add_rcu(&dest->server.list, &svc->pool.servers);
	WRITE_ONCE(svc->pool.n_servers, svc->pool.n_servers + 1);
}

void lvs_dest_unlink(struct lvs_service *svc, struct lvs_dest *dest, bool notify)
{
	struct lvs_counts had = {};

	lockdep_assert_held(&svc->ns->lock);

	list_del_rcu(&dest->server.list);
	WRITE_ONCE(svc->pool.n_servers, svc->pool.n_servers - 1);
	/*
	 * Remove it from the scheduler before marking it unavailable.  In the opposite order, the
	 * scheduler could pick an unavailable server.
	 */
	if (notify)
		lvs_sched_server_removed(&svc->pool, &dest->server);
	lvs_server_flag(&dest->server, LVS_SERVER_AVAILABLE, false);
	RCU_INIT_POINTER(dest->svc, NULL);
	lvs_real_set(dest, false);
	lvs_htable_remove(&svc->ns->dests, &dest->node);
	lvs_dest_raw_counts(dest, &had);
	lvs_counts_add(&svc->retained, &had);
	lvs_dest_acquit(dest);
	lvs_dest_forget_route(dest);
	lvs_trash_put(dest);
	if (READ_ONCE(svc->ns->sysctl.expire_nodest_conn) && lvs_dest_held(dest) && !svc->ns->dying)
		queue_delayed_work(lvs_wq, &svc->ns->nodest_work, 1);
}

static void lvs_dest_tables_fit(struct lvs_netns *ns)
{
	if (lvs_htable_wants_resize(&ns->dests))
		lvs_htable_resize(&ns->dests);
	if (lvs_htable_wants_resize(&ns->real))
		lvs_htable_resize(&ns->real);
	if (lvs_htable_wants_resize(&ns->trash_keys))
		lvs_htable_resize(&ns->trash_keys);
}

int lvs_dest_add_new(struct lvs_service *svc, const struct lvs_dest_key *given,
		     const struct lvs_dest_cfg *cfg)
{
	struct lvs_dest_key key = lvs_dest_key_in(svc->key.af, given);
	struct lvs_dest *dest;
	int err;

	lockdep_assert_held(&svc->ns->lock);

	dest = lvs_trash_take(svc, &key);
	if (!dest)
		dest = lvs_dest_alloc(svc, &key);
	if (!dest)
		return -ENOMEM;
	lvs_dest_set_range(dest, svc->last_port);
	lvs_dest_fill(dest, cfg);
	lvs_dest_link(svc, dest);
	err = lvs_sched_server_added(&svc->pool, &dest->server);
	if (err) {
		lvs_dest_unlink(svc, dest, true);
		return err;
	}
	lvs_dest_tables_fit(svc->ns);
	lvs_changed(svc->ns, LVS_EV_DEST_ADDED, svc, dest);
	return 0;
}

int lvs_dest_add(struct lvs_service *svc, const struct lvs_dest_key *given,
		 const struct lvs_dest_cfg *cfg)
{
	struct lvs_dest_key key = lvs_dest_key_in(svc->key.af, given);
	int err;

	lockdep_assert_held(&svc->ns->lock);

	err = lvs_dest_check(svc->ns, &svc->key, &key, cfg);
	if (err)
		return err;
	if (lvs_dest_find(svc, &key))
		return -EEXIST;
	err = lvs_dest_check_addr(svc->ns->net, &key);
	return err ?: lvs_dest_add_new(svc, &key, cfg);
}

int lvs_dest_edit(struct lvs_service *svc, const struct lvs_dest_key *given,
		  const struct lvs_dest_cfg *cfg)
{
	struct lvs_dest_key key = lvs_dest_key_in(svc->key.af, given);
	struct lvs_dest *dest;
	int err;

	lockdep_assert_held(&svc->ns->lock);

	err = lvs_dest_check(svc->ns, &svc->key, &key, cfg);
	if (err)
		return err;
	dest = lvs_dest_find(svc, &key);
	if (!dest)
		return -ENOENT;
	lvs_dest_fill(dest, cfg);
	lvs_sched_edited(&svc->pool, &dest->server);
	lvs_changed(svc->ns, LVS_EV_DEST_CHANGED, svc, dest);
	return 0;
}

int lvs_dest_del(struct lvs_service *svc, const struct lvs_dest_key *key)
{
	struct lvs_dest *dest = lvs_dest_find(svc, key);

	lockdep_assert_held(&svc->ns->lock);

	if (!dest)
		return -ENOENT;
	lvs_dest_unlink(svc, dest, true);
	lvs_changed(svc->ns, LVS_EV_DEST_REMOVED, svc, dest);
	return 0;
}
