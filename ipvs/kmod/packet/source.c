// SPDX-License-Identifier: GPL-2.0
/* A new connection takes a free port of any source address.  If there is none, it takes a spare one (conn/ports.h). */
#include <net/inet6_hashtables.h>
#include <net/inet_hashtables.h>
#include <net/ipv6.h>
#include <net/route.h>
#include <net/udp.h>

#include "conn/conn.h"
#include "conn/create.h"
#include "conn/nfct.h"
#include "conn/udp_ports.h"
#include "packet/source.h"
#include "table/route.h"
#include "table/service.h"

enum {
	LVS_SOURCE_TRIES = 16,		/* ports, for each address and each way to find one */
	LVS_SOURCE_GRACE = HZ / 4,	/* TCP keeps a spare port so long after a packet: an answer may be on its way */
};

static bool lvs_share_udp;
module_param_named(share_udp, lvs_share_udp, bool, 0644);
MODULE_PARM_DESC(share_udp, "active directors share the source address for UDP, too; an answer can then reach another client");

struct lvs_port_pool *lvs_source_pool(const struct lvs_conn *cp, const __be32 *source, bool is_low)
{
	const struct lvs_server *server = &cp->dest->server;
	struct lvs_port_key key = { .server = server->addr, .port = server->port, .af = cp->af, .proto = cp->proto };

	lvs_assert_packet();

	key.is_low = is_low;
	memcpy(&key.source, source, lvs_addr_size(cp->af));
	return lvs_port_pool_get(&cp->ns->conns, &key, (u32)jiffies);
}

/* The socket that would get the packets from the server, with a reference; or NULL. */
static struct sock *lvs_source_socket(const struct lvs_conn *cp, const struct lvs_port_key *key, __be16 port)
{
	const struct dst_entry *dst = lvs_route_dest(cp->dest, NULL);
	int device = dst ? dst->dev->ifindex : 0;
	struct net *net = cp->ns->net;

	if (cp->af == AF_INET && cp->proto == IPPROTO_TCP)
		return inet_lookup(lvs_tcp_table(net), NULL, 0, key->server.ip, cp->dport, key->source.ip, port, device);
	if (cp->af == AF_INET)
		return udp4_lib_lookup(net, key->server.ip, cp->dport, key->source.ip, port, device);
	if (cp->proto == IPPROTO_TCP)
		return inet6_lookup(lvs_tcp_table(net), NULL, 0, &key->server.in6, cp->dport, &key->source.in6, port, device);
	return udp6_lib_lookup(net, &key->server.in6, cp->dport, &key->source.in6, port, device);
}

bool lvs_source_is_in_use(const struct lvs_conn *cp, const struct lvs_port_pool *pool, u16 port)
{
	const struct lvs_svc_key service = { .af = cp->af, .proto = cp->proto, .port = htons(port), .addr = pool->key.source };
	struct sock *sk = lvs_source_socket(cp, &pool->key, htons(port));

	lvs_assert_packet();

	if (!sk)
		return lvs_service_find(cp->ns, &service);
	sock_gen_put(sk);
	return true;
}

/* The conntrack entry of a socket outlives the socket, and would collide with that of @cp. */
static bool lvs_source_is_tracked(const struct lvs_conn *cp, const struct lvs_port_key *key, u16 port)
{
	return READ_ONCE(cp->flags) & IP_VS_CONN_F_NFCT &&
	       lvs_nfct_has_entry(cp->ns->net, &(struct lvs_pkt){ .af = cp->af, .proto = cp->proto, .saddr = key->server,
								  .daddr = key->source, .sport = cp->dport, .dport = htons(port) });
}

/* @port is taken for @cp.  False: it is released again. */
static bool lvs_source_use(struct lvs_conn *cp, struct lvs_port_pool *pool, u16 port)
{
	if (likely(!lvs_source_is_in_use(cp, pool, port) && !lvs_source_is_tracked(cp, &pool->key, port)))
		return lvs_conn_set_source(cp, pool, port);
	lvs_port_pass_over(pool, port);
	return false;
}

static bool lvs_source_take(struct lvs_conn *cp, struct lvs_port_pool *pool)
{
	u32 tries;
	u16 port;

	if (cp->proto == IPPROTO_UDP && lvs_port_is_over_quota(pool, lvs_udp_client(&cp->ns->conns, cp), lvs_port_share(&cp->ns->conns)))
		return false;
	for (tries = 0; tries < LVS_SOURCE_TRIES; tries++) {
		port = lvs_port_take(pool, lvs_port_share(&cp->ns->conns));
		if (!port)
			break;
		if (lvs_source_use(cp, pool, port))
			return true;
	}
	return false;
}

/* Ends the connection that has @port, if it may give way.  Anybody can have sent an unconfirmed one. */
static void lvs_source_evict(struct lvs_netns *ns, const struct lvs_port_pool *pool, u16 port)
{
	struct lvs_conn *cp = lvs_conn_table_by_port(&ns->conns, pool, htons(port));
	u32 flags = cp ? READ_ONCE(cp->flags) : 0;
	enum lvs_wheel_kind kind;

	if (!(flags & IP_VS_CONN_F_HASHED))
		return;
	if (!(flags & LVS_CONN_UNCONFIRMED) &&
	    (!lvs_conn_port_is_spare(cp) || (s32)((u32)jiffies - READ_ONCE(cp->lastuse)) < LVS_SOURCE_GRACE))
		return;
	kind = lvs_conn_kind(cp);
	/* This turns the SYN flood filter on. */
	if (lvs_conn_kill(cp) && kind == LVS_WHEEL_HALF_OPEN)
		atomic_long_inc(&ns->pressure.cut_short);
}

/* After a failover, idle connections may be unconfirmed.  So they give way last: if they fill the pool, a random port finds one. */
static noinline bool lvs_source_reclaim_tcp(struct lvs_conn *cp, struct lvs_port_pool *pool)
{
	union lvs_port_share share = lvs_port_share(&cp->ns->conns), all = {};
	u32 tries;
	u16 port;

	for (tries = 0; tries < 2 * LVS_SOURCE_TRIES; tries++) {
		port = tries < LVS_SOURCE_TRIES ? lvs_port_next_spare(pool, share) : lvs_port_random(pool, share.is_strict ? share : all);
		if (!port) {
			tries = LVS_SOURCE_TRIES - 1;
			continue;
		}
		lvs_source_evict(cp->ns, pool, port);
		if (lvs_port_claim(pool, port, share) && lvs_source_use(cp, pool, port))
			return true;
	}
	return false;
}

static noinline bool lvs_source_reclaim_udp(struct lvs_conn *cp, struct lvs_port_pool *pool)
{
	enum { TRIES = 3 };		/* another CPU, or a socket, may take the port first */
	struct lvs_conn_table *t = &cp->ns->conns;
	struct lvs_conn *spare;
	u32 i;

	for (i = 0; i < TRIES && (spare = lvs_udp_find_spare(t, pool, lvs_udp_client(t, cp), (u32)jiffies)); i++)
		if (lvs_conn_kill(spare) && lvs_port_take_if_free(pool, ntohs(spare->sport)) &&
		    lvs_source_use(cp, pool, ntohs(spare->sport)))
			return true;
	return false;
}

static int lvs_source_choose(struct lvs_conn *cp, const __be32 *sources, u32 n, u32 hash, bool is_low)
{
	struct lvs_port_pool *full[LVSD_IPVS_MAX_SOURCES];
	int err = -EADDRNOTAVAIL;
	u32 n_full = 0, i;

	for (i = 0; i < n; i++) {
		const __be32 *source = sources + (hash + i) % n * lvs_addr_size(cp->af) / sizeof(*sources);
		struct lvs_port_pool *pool;

		if (!lvs_addr_is_local(cp->ns->net, cp->af, source))
			continue;
		pool = lvs_source_pool(cp, source, is_low);
		if (!pool) {
			err = -ENOMEM;
			continue;
		}
		if (likely(lvs_source_take(cp, pool)))
			return 0;
		full[n_full++] = pool;
	}
	for (i = 0; i < n_full; i++)
		if (cp->proto == IPPROTO_UDP ? lvs_source_reclaim_udp(cp, full[i]) : lvs_source_reclaim_tcp(cp, full[i]))
			return 0;
	return n_full ? -EADDRINUSE : err;
}

/* Active directors can give out one port twice, and only TCP has a gate that notices it.  See ACTIVE.md. */
static bool lvs_source_must_be_fixed(const struct lvs_conn *cp)
{
	if (likely(!lvs_service_is_all_active(rcu_dereference(cp->dest->svc))) || cp->flags & LVS_CONN_RELATED)
		return false;
	return !lvs_port_share(&cp->ns->conns).is_strict || (cp->proto == IPPROTO_UDP && !READ_ONCE(lvs_share_udp));
}

/* Finds the address from which this host reaches the server.  False: there is no route. */
static noinline bool lvs_source_find_fixed(const struct lvs_conn *cp, union nf_inet_addr *fixed)
{
	struct flowi6 fl6 = { .daddr = cp->dest->server.addr.in6 };
	struct flowi4 fl4 = { .daddr = cp->dest->server.addr.ip };
	struct dst_entry *dst;
	struct rtable *rt;

	if (cp->af == AF_INET6) {
		if (!IS_ENABLED(CONFIG_IPV6) || ip6_dst_lookup(cp->ns->net, NULL, &dst, &fl6))
			return false;
		dst_release(dst);
		fixed->in6 = fl6.saddr;
		return true;
	}
	rt = ip_route_output_key(cp->ns->net, &fl4);
	if (IS_ERR(rt))
		return false;
	ip_rt_put(rt);
	fixed->ip = fl4.saddr;
	return true;
}

struct lvs_conn *lvs_source_conn_new(struct lvs_netns *ns, const struct lvs_conn_spec *s, const __be32 *sources, u32 n, u32 hash)
{
	struct lvs_conn *cp = lvs_conn_new(ns, s);
	union nf_inet_addr fixed;
	int err;

	lvs_assert_packet();

	if (!cp) {
		if (s->control)
			lvs_control_put(s->control);
		return ERR_PTR(-ENOMEM);
	}
	if (lvs_source_must_be_fixed(cp)) {
		n = lvs_source_find_fixed(cp, &fixed) ? 1 : 0;
		sources = fixed.ip6;
	}
	/* NFS needs a privileged port.  NTP and IKE come from one, too, but any other serves them if these few run out. */
	if (unlikely(ntohs(cp->cport) < LVS_PORT_FIRST) && cp->cport && !lvs_source_choose(cp, sources, n, hash, true))
		return cp;
	err = lvs_source_choose(cp, sources, n, hash, false);
	if (likely(!err))
		return cp;
	if (err == -EADDRINUSE)
		atomic_long_inc(&s->dest->no_port);
	else if (err == -ENOMEM)
		atomic_long_inc(&ns->pressure.refused);
	lvs_conn_discard(cp);
	return ERR_PTR(err);
}

/* The socket becomes the client of a connection whose virtual end is the server itself. */
struct lvs_conn *lvs_source_clash(struct lvs_ctx *x)
{
	const struct lvs_pkt *p = &x->pkt;
	const struct lvs_conn *other;
	struct lvs_segment syn = {};
	struct lvs_conn_spec s;
	struct lvs_gate gate;
	struct lvs_conn *cp;

	if (p->proto == IPPROTO_TCP && (lvs_tcp_flags(x->skb, p->l4) & (LVS_TCP_SYN | LVS_TCP_ACK)) != LVS_TCP_SYN)
		return NULL;
	other = lvs_conn_find_out(x->ns, p->af, p->proto, p->daddr.ip6, p->dport, p->saddr.ip6, p->sport);
	if (likely(!other) || !(READ_ONCE(other->flags) & LVS_CONN_FULLNAT))
		return NULL;
	if (p->proto == IPPROTO_TCP && !lvs_segment_read(x->skb, p->l4, p->end, &syn))
		return ERR_PTR(-EINVAL);
	gate = lvs_gate_new(&syn);
	s = (struct lvs_conn_spec){
		.af = p->af, .proto = p->proto, .cport = p->sport, .vport = p->dport, .dport = p->dport,
		.caddr = p->saddr.ip6, .vaddr = p->daddr.ip6, .dest = other->dest, .timeout = 3 * HZ, .gate = &gate,
		.flags = IP_VS_CONN_F_MASQ | LVS_CONN_FULLNAT | LVS_CONN_RELATED | lvs_nfct_wanted(x->ns),
	};
	cp = lvs_source_conn_new(x->ns, &s, p->saddr.ip6, 1, 0);
	return IS_ERR(cp) ? cp : lvs_conn_publish(cp, x->hash);
}
