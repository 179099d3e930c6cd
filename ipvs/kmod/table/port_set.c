// SPDX-License-Identifier: GPL-2.0
#include "table/dest.h"
#include "table/port_set.h"

/* ---------------------------------------------------------------- ranges -- */

/* The ranges of one address share a chain, so only the configuration can make it long. */
static u32 lvs_range_hash(const struct lvs_netns *ns, u16 af, u16 proto, const __be32 *addr)
{
	return lvs_hash_addr(&ns->key, af, (__force const u32 *)addr, proto);
}

struct lvs_service *lvs_range_find(struct lvs_netns *ns, u16 af, u16 proto, const __be32 *addr, __be16 port)
{
	u32 hash = lvs_range_hash(ns, af, proto, addr);
	const struct lvs_buckets *b;
	struct lvs_node *n;

	lvs_assert_rcu();

	for (n = lvs_htable_first(&ns->ranges, hash, &b); n; n = lvs_htable_next(n, hash, &b)) {
		struct lvs_service *svc = container_of(n, struct lvs_service, range);
		const struct lvs_svc_key *key = &svc->key;

		if (key->af == af && key->proto == proto && !memcmp(&key->addr, addr, lvs_addr_size(af)) &&
		    lvs_port_is_in(key, READ_ONCE(svc->last_port), port))
			return svc;
	}
	return NULL;
}

static void lvs_range_set(struct lvs_service *svc, u16 last_port)
{
	const struct lvs_svc_key *key = &svc->key;
	struct lvs_netns *ns = svc->ns;
	bool was_range = svc->last_port;
	struct lvs_server *s;

	if (last_port == svc->last_port)
		return;

	/* The servers come first, because a packet that finds the range asks its server for the port. */
	list_for_each_entry(s, &svc->pool.servers, list)
		lvs_dest_set_range(lvs_dest_of(s), last_port);
	WRITE_ONCE(svc->last_port, last_port);

	if (!last_port)
		lvs_htable_remove(&ns->ranges, &svc->range);
	else if (!was_range)
		lvs_htable_insert(&ns->ranges, &svc->range, lvs_range_hash(ns, key->af, key->proto, key->addr.ip6), NULL, NULL);
	WRITE_ONCE(ns->n_ranges, ns->n_ranges + !!last_port - was_range);
	if (lvs_htable_wants_resize(&ns->ranges))
		lvs_htable_resize(&ns->ranges);
}

/* -------------------------------------------------------------- sessions -- */

static struct lvs_shared_sessions *lvs_sessions_of(const struct lvs_service *svc)
{
	return rcu_dereference_protected(svc->sessions, lockdep_is_held(&svc->ns->lock));
}

const struct lvs_svc_key *lvs_service_sessions(const struct lvs_service *svc)
{
	static const struct lvs_svc_key none;
	const struct lvs_shared_sessions *sessions = lvs_sessions_of(svc);

	lockdep_assert_held(&svc->ns->lock);

	return sessions ? &sessions->key : &none;
}

/* The allocation is small, and must not fail: a batch undoes its changes by editing. */
static void lvs_sessions_set(struct lvs_service *svc, const struct lvs_svc_key *key)
{
	struct lvs_shared_sessions *old = lvs_sessions_of(svc), *new = NULL;

	if (key->af) {
		new = kmalloc(sizeof(*new), GFP_KERNEL_ACCOUNT | __GFP_NOFAIL);
		new->key = *key;
	}
	rcu_assign_pointer(svc->sessions, new);
	if (old)
		kfree_rcu(old, rcu);
}

/* ------------------------------------------------------------------ both -- */

bool lvs_port_set_equals(const struct lvs_service *svc, const struct lvs_svc_cfg *cfg)
{
	lockdep_assert_held(&svc->ns->lock);

	return svc->last_port == cfg->last_port && lvs_same_service(lvs_service_sessions(svc), &cfg->sessions);
}

void lvs_port_set_fill(struct lvs_service *svc, const struct lvs_svc_cfg *cfg)
{
	lockdep_assert_held(&svc->ns->lock);

	lvs_sessions_set(svc, &cfg->sessions);
	lvs_range_set(svc, cfg->last_port);
}

void lvs_port_set_clear(struct lvs_service *svc)
{
	static const struct lvs_svc_cfg none;

	lockdep_assert_held(&svc->ns->lock);

	lvs_port_set_fill(svc, &none);
}
