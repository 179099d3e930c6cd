// SPDX-License-Identifier: GPL-2.0
/* Packets without a connection: finds the service and chooses a server. */
#include <net/route.h>

#include "conn/conn.h"
#include "conn/create.h"
#include "conn/nfct.h"
#include "conn/syn_filter.h"
#include "helper/hooks.h"
#include "packet/drop.h"
#include "packet/new_conn.h"
#include "packet/output.h"
#include "packet/retry.h"
#include "packet/segment.h"
#include "packet/source.h"
#include "table/dest.h"
#include "table/health.h"
#include "table/route.h"
#include "table/service.h"
#include "table/stats.h"

enum { LVS_TEMPLATE_TRIES = 3 };

/* ------------------------------------------------------ may it begin a flow -- */

/* 1: the packet may begin a connection.  0: leave it to the stack.  Negative: it is malformed; drop it. */
static int lvs_may_begin(const struct lvs_ctx *x)
{
	const struct lvs_pkt *pkt = &x->pkt;
	enum lvs_sctp_event ev;
	const u8 *flags;
	u8 copy[20];

	if (x->quoted)
		return 1;
	switch (pkt->proto) {
	case IPPROTO_TCP:
		flags = lvs_peek(x->skb, pkt->l4, sizeof(copy), copy);
		if (!flags)
			return -EINVAL;
		flags += 13;
		return !(*flags & 0x04) &&
		       (*flags & 0x02 || READ_ONCE(x->ns->sysctl.sloppy_tcp));
	case IPPROTO_SCTP:
		if (!lvs_sctp_opening(x->skb, pkt->l4, &ev))
			return -EINVAL;
		return ev == LVS_SCTP_EV_INIT ||
		       (READ_ONCE(x->ns->sysctl.sloppy_sctp) && ev != LVS_SCTP_EV_ABORT);
	default:
		return pkt->l4 + sizeof(struct udphdr) <= x->skb->len ? 1 : -EINVAL;
	}
}

/* drop_packet: drops one in defense.drop_rate of the packets that would begin a connection. */
static bool lvs_drop_new(struct lvs_netns *ns)
{
	u32 rate = READ_ONCE(ns->defense.drop_rate);

	return rate && (u32)(atomic_inc_return(&ns->drop_count) - 1) % rate == 0;
}

/* ------------------------------------------------------- without persistence -- */

static void lvs_pick_of(const struct lvs_ctx *x, struct lvs_pick *p)
{
	p->af = x->pkt.af;
	p->proto = x->pkt.proto;
	p->sport = x->pkt.sport;
	p->dport = x->pkt.dport;
	p->saddr = x->pkt.saddr;
	p->daddr = x->pkt.daddr;
	if (x->pkt.af == AF_INET) {
		memset(&p->saddr.ip6[1], 0, 12);
		memset(&p->daddr.ip6[1], 0, 12);
	}
	p->flags = x->quoted ? LVS_PICK_INVERSE : 0;
	p->now = jiffies;
}

/*
 * A doubt steers new flows.  But a hash also finds the server of a flow in use: one that comes from
 * another director, or has no entry because of one-packet scheduling.
 */
static bool lvs_is_avoided(const struct lvs_service *svc, struct lvs_dest *dest)
{
	return lvs_sched_hashes(&svc->pool) ? lvs_dest_is_dead(dest) : lvs_dest_is_silent(dest);
}

/* Replaces @first if it has already failed this connection or looks dead. */
static noinline struct lvs_server *lvs_choose_fallback(const struct lvs_ctx *x,
						       struct lvs_service *svc,
						       const struct lvs_pick *p,
						       struct lvs_server *first)
{
	struct lvs_server *s = first, *avoided = NULL;
	struct lvs_tried tried;

	lvs_retry_tried(x, &tried);
	while (!s || lvs_was_tried(&tried, s) || lvs_is_avoided(svc, lvs_dest_of(s))) {
		if (s && !lvs_was_tried(&tried, s)) {
			if (tried.n == LVS_TRIED_MAX)
				break;
			tried.id[tried.n++] = s->id;
			avoided = avoided ?: s;
		}
		s = lvs_sched_fallback(&svc->pool, p, &tried);
		if (!s)
			return avoided ?: first;
	}
	return s;
}

static struct lvs_server *lvs_choose(const struct lvs_ctx *x, struct lvs_service *svc,
				     const struct lvs_pick *p)
{
	struct lvs_server *s = lvs_sched_pick(&svc->pool, p);

	if (!lvs_retries(x->ns, svc) ||
	    likely(!x->moved && (!s || !lvs_dest_is_silent(lvs_dest_of(s)))))
		return s;
	return lvs_choose_fallback(x, svc, p, s);
}

u32 lvs_conn_flags(const struct lvs_service *svc, const struct lvs_dest *dest, u8 proto)
{
	u32 flags = READ_ONCE(dest->conn_flags);

	if (READ_ONCE(svc->flags) & IP_VS_SVC_F_ONEPACKET && proto == IPPROTO_UDP)
		flags |= IP_VS_CONN_F_ONE_PACKET;
	if (unlikely(READ_ONCE(svc->flags) & LVSD_IPVS_SVC_F_SYNC_LASTING) && proto == IPPROTO_TCP &&
	    flags & IP_VS_CONN_F_NOOUTPUT && READ_ONCE(svc->ns->sysctl.sloppy_tcp))
		flags |= LVS_CONN_YOUNG;
	return flags | lvs_nfct_wanted(svc->ns);
}

/* The hash of the connection of @x's packet. */
static u32 lvs_hash_here(const struct lvs_ctx *x)
{
	if (likely(!x->quoted))
		return x->hash;
	return lvs_conn_table_hash(&x->ns->conns, x->pkt.af, x->pkt.proto, x->pkt.saddr.ip6,
				   x->pkt.sport, x->pkt.daddr.ip6, x->pkt.dport);
}

/* If another CPU has inserted the connection first, this packet must still update its state. */
static struct lvs_conn *lvs_publish_here(struct lvs_ctx *x, struct lvs_conn *cp)
{
	struct lvs_conn *there = lvs_conn_publish(cp, lvs_hash_here(x));

	x->begun = there == cp && !x->quoted;
	return there;
}

/* The server knows a connection with full NAT only by its port.  So only a SYN or a datagram can begin one. */
static int lvs_may_begin_fullnat(const struct lvs_ctx *x, const struct lvs_sources *sources, struct lvs_segment *syn)
{
	u32 i;

	if (x->pkt.proto == IPPROTO_UDP && !x->quoted)
		return 0;
	if (x->pkt.proto == IPPROTO_TCP && !x->quoted && lvs_segment_read(x->skb, x->pkt.l4, x->pkt.end, syn) &&
	    (syn->flags & (LVS_TCP_SYN | LVS_TCP_ACK)) == LVS_TCP_SYN)
		return 0;
	for (i = 0; i < sources->size; i += lvs_addr_size(x->pkt.af))
		if (lvs_addr_is_local(x->ns->net, x->pkt.af, sources->words + i / sizeof(__be32)))
			return -ECONNREFUSED;
	return -EADDRNOTAVAIL;
}

/*
 * One-packet scheduling with full NAT needs an entry for the answers.  It has a hash of its own for each server, so a
 * datagram finds it only after it was scheduled.  Sets x->hash, and returns the entry if there is one.
 */
static struct lvs_conn *lvs_one_packet_flow(struct lvs_ctx *x, const struct lvs_conn_spec *s)
{
	const u64 words[] = { x->hash, (unsigned long)s->dest };
	struct lvs_conn *cp;

	x->hash = lvs_hash_words(&x->ns->conns.key, words, ARRAY_SIZE(words)) & ~LVS_HASH_REPLY;
	cp = lvs_conn_table_by_hash(&x->ns->conns, s, x->hash);
	if (!cp)
		return NULL;
	if (!lvs_addr_is_local(x->ns->net, cp->af, lvs_conn_seen_addr(cp))) {
		lvs_conn_kill(cp);
		return NULL;
	}
	lvs_count_conn(s->dest);
	return cp;
}

static noinline struct lvs_conn *lvs_begin_fullnat(struct lvs_ctx *x, struct lvs_service *svc, struct lvs_conn_spec *s,
						   const struct lvs_sources *sources)
{
	struct lvs_segment syn = {};
	int err = lvs_may_begin_fullnat(x, sources, &syn);
	const struct lvs_gate gate = lvs_gate_new(&syn);
	struct lvs_conn *cp = ERR_PTR(err);

	if (!err && s->flags & IP_VS_CONN_F_ONE_PACKET)
		cp = lvs_one_packet_flow(x, s);
	if (cp) {
		if (s->control)
			lvs_control_put(s->control);
		return cp;
	}
	/* The server may just be getting another method. */
	s->flags = (s->flags & (IP_VS_CONN_F_ONE_PACKET | IP_VS_CONN_F_NFCT)) | IP_VS_CONN_F_MASQ | LVS_CONN_FULLNAT;
	if (s->proto == IPPROTO_TCP && sources->proxy)
		s->flags |= LVS_CONN_PROXY | LVS_CONN_HEADER_DUE;
	/* Each server gets a flow, but conntrack would have one entry for all of them. */
	if (s->flags & IP_VS_CONN_F_ONE_PACKET)
		s->flags &= ~IP_VS_CONN_F_NFCT;
	s->proxy = sources->proxy;
	s->gate = &gate;
	s->helper = 0;
	cp = lvs_source_conn_new(x->ns, s, sources->words, sources->n, x->hash);
	if (IS_ERR(cp))
		return cp;
	lvs_count_conn(s->dest);
	lvs_conn_packet(x, cp, LVS_DIR_IN);
	lvs_retry_begin(x, cp, svc);
	/* Nothing remembers which servers have refused such a datagram, so it is not sent again. */
	if (s->flags & IP_VS_CONN_F_ONE_PACKET)
		cp->flags |= LVS_CONN_PINNED;
	return lvs_publish_here(x, cp);
}

/*
 * Creates the connection of @x's packet to @dest, sets its first state and inserts it; or returns an
 * error.  In the functions below, NULL means that there is no server.
 */
static struct lvs_conn *lvs_begin(struct lvs_ctx *x, struct lvs_service *svc,
				  struct lvs_dest *dest, __be16 dport, struct lvs_conn *control)
{
	struct lvs_conn_spec s = {
		.af = x->pkt.af, .proto = x->pkt.proto,
		.cport = x->pkt.sport, .vport = x->pkt.dport, .dport = dport,
		.caddr = x->pkt.saddr.ip6, .vaddr = x->pkt.daddr.ip6,
		.dest = dest, .flags = lvs_conn_flags(svc, dest, x->pkt.proto),
		.timeout = 3 * HZ, .control = control,
		.helper = lvs_helper_wants(&x->pkt, dest),
	};
	const struct lvs_sources *sources = rcu_dereference(dest->sources);
	struct lvs_conn *cp;

	/* After a retry, other directors cannot find the server by hashing. */
	if (unlikely(x->moved))
		s.flags &= ~LVS_CONN_YOUNG;
	/* UDP has only one state. */
	if (x->pkt.proto == IPPROTO_UDP && !x->quoted)
		s.timeout = lvs_state_timeout(x->ns, dest, IPPROTO_UDP, LVS_UDP_NORMAL);
	if (unlikely(sources))
		return lvs_begin_fullnat(x, svc, &s, sources);
	cp = lvs_conn_new(x->ns, &s);
	if (!cp) {
		if (control)
			lvs_control_put(control);
		return ERR_PTR(-ENOMEM);
	}
	lvs_count_conn(dest);
	if (s.flags & IP_VS_CONN_F_ONE_PACKET)
		return cp;
	if (!x->quoted)
		lvs_conn_packet(x, cp, LVS_DIR_IN);
	lvs_retry_begin(x, cp, svc);
	return lvs_publish_here(x, cp);
}

/* Server @s has no port left for full NAT: tries other servers. */
static noinline struct lvs_conn *lvs_begin_elsewhere(struct lvs_ctx *x, struct lvs_service *svc, const struct lvs_pick *p,
						     struct lvs_server *s)
{
	struct lvs_conn *cp = ERR_PTR(-EADDRINUSE);
	struct lvs_tried tried;

	lvs_retry_tried(x, &tried);
	while (cp == ERR_PTR(-EADDRINUSE) && tried.n < LVS_TRIED_MAX) {
		tried.id[tried.n++] = s->id;
		s = lvs_sched_fallback(&svc->pool, p, &tried);
		if (!s)
			break;
		cp = lvs_begin(x, svc, lvs_dest_of(s), lvs_dest_port_for(lvs_dest_of(s), x->pkt.dport), NULL);
	}
	return cp;
}

static struct lvs_conn *lvs_schedule_plain(struct lvs_ctx *x, struct lvs_service *svc)
{
	struct lvs_server *s;
	struct lvs_conn *cp;
	struct lvs_pick p;

	if (!svc->key.fwmark && !lvs_port_is_in(&svc->key, READ_ONCE(svc->last_port), x->pkt.dport)) {
		if (!svc->key.port)
			net_err_ratelimited("IPVS: port zero works in persistent services only\n");
		return NULL;
	}
	lvs_pick_of(x, &p);
	s = lvs_choose(x, svc, &p);
	if (!s)
		return NULL;
	cp = lvs_begin(x, svc, lvs_dest_of(s), lvs_dest_port_for(lvs_dest_of(s), x->pkt.dport), NULL);
	return unlikely(cp == ERR_PTR(-EADDRINUSE)) && lvs_retries(x->ns, svc) ? lvs_begin_elsewhere(x, svc, &p, s) : cp;
}

/* ---------------------------------------------------------- with persistence -- */

void lvs_apply_netmask(union nf_inet_addr *to, const union nf_inet_addr *from, u16 af, u32 netmask)
{
	memset(to, 0, sizeof(*to));
	if (af == AF_INET)
		to->ip = from->ip & (__force __be32)netmask;
#if IS_ENABLED(CONFIG_IPV6)
	else
		ipv6_addr_prefix(&to->in6, &from->in6, (int)min(netmask, 128u));
#endif
}

/* The dest in @svc of the server that has the session @tmpl of @owner; or NULL.  That server may have lost the port of @owner. */
static struct lvs_dest *lvs_session_dest(struct lvs_service *svc, const struct lvs_service *owner, const struct lvs_conn *tmpl)
{
	struct lvs_dest *dest = tmpl->dest && owner != svc ? lvs_dest_counterpart(svc, tmpl->dest) : tmpl->dest;

	return dest && READ_ONCE(dest->server.flags) & LVS_SERVER_AVAILABLE ? dest : NULL;
}

/* May a session send @x's connection to @dest, which may be NULL? */
static bool lvs_session_may_use(const struct lvs_ctx *x, const struct lvs_service *svc, struct lvs_dest *dest)
{
	const struct lvs_netns *ns = x->ns;
	struct lvs_tried tried;

	if (!dest)
		return false;
	/* If the server has failed, replace the template, so that the client's connections move together. */
	if (lvs_retries(ns, svc) && unlikely(x->moved || lvs_dest_is_silent(dest))) {
		lvs_retry_tried(x, &tried);
		if (lvs_was_tried(&tried, &dest->server) || lvs_dest_is_dead(dest))
			return false;
	}
	return !READ_ONCE(ns->sysctl.expire_quiescent_template) ||
	       READ_ONCE(dest->server.weight) != 0;
}

/* The key of a template of @svc for the client that has sent @pkt, to this service or to one that shares its sessions. */
static void lvs_template_spec(const struct lvs_pkt *pkt, const struct lvs_service *svc,
			      struct lvs_conn_spec *s, union nf_inet_addr *client,
			      union nf_inet_addr *virt)
{
	memset(s, 0, sizeof(*s));
	lvs_apply_netmask(client, &pkt->saddr, pkt->af, READ_ONCE(svc->netmask));
	*virt = svc->key.addr;
	s->af = pkt->af;
	s->caddr = client->ip6;
	s->vaddr = virt->ip6;
	s->flags = IP_VS_CONN_F_TEMPLATE;
	s->timeout = READ_ONCE(svc->timeout);
	if (svc->key.fwmark) {
		memset(virt, 0, sizeof(*virt));
		virt->ip = htonl(svc->key.fwmark);
		s->proto = IPPROTO_IP;
	} else {
		s->proto = (u8)svc->key.proto;
		/* One template for all ports: port 0 and FTP. */
		if (svc->key.port != htons(21))
			s->vport = svc->key.port;
	}
}

/* Creates and inserts the template of @spec for @dest; or returns an error. */
static struct lvs_conn *lvs_template_add(struct lvs_conn_spec *spec, struct lvs_dest *dest)
{
	struct lvs_conn *tmpl;

	spec->dest = dest;
	spec->dport = spec->vport ? dest->server.port ?: spec->vport : 0;
	spec->flags |= READ_ONCE(dest->conn_flags) & IP_VS_CONN_F_FWD_MASK;
	tmpl = lvs_conn_new(dest->ns, spec);
	return tmpl ? lvs_template_publish(tmpl) : ERR_PTR(-ENOMEM);
}

/* Could @svc give a new session to the server of @owned, which is a dest of the service that has its sessions? */
static bool lvs_takes_session(const struct lvs_ctx *x, struct lvs_service *svc, struct lvs_dest *owned)
{
	struct lvs_dest *dest = lvs_dest_counterpart(svc, owned);

	return lvs_session_may_use(x, svc, dest) && lvs_server_eligible(&dest->server) && !lvs_dest_is_silent(dest);
}

/* Lets @owner choose among its servers that @svc can use, too. */
static noinline struct lvs_server *lvs_choose_shared(const struct lvs_ctx *x, struct lvs_service *svc,
						     struct lvs_service *owner, const struct lvs_pick *p)
{
	struct lvs_server *s = lvs_sched_pick(&owner->pool, p);
	struct lvs_tried passed = {};

	while (s && !lvs_takes_session(x, svc, lvs_dest_of(s))) {
		if (passed.n == LVS_TRIED_MAX)
			return NULL;
		passed.id[passed.n++] = s->id;
		s = lvs_sched_fallback(&owner->pool, p, &passed);
	}
	return s;
}

static struct lvs_server *lvs_choose_for_session(const struct lvs_ctx *x, struct lvs_service *svc, struct lvs_service *owner)
{
	struct lvs_pick p;

	lvs_pick_of(x, &p);
	p.flags |= LVS_PICK_TEMPLATE;
	return owner == svc ? lvs_choose(x, svc, &p) : lvs_choose_shared(x, svc, owner, &p);
}

struct lvs_conn *lvs_session_join(const struct lvs_pkt *request, struct lvs_dest *dest, u32 flags)
{
	struct lvs_service *svc = rcu_dereference(dest->svc), *owner;
	union nf_inet_addr client, virt;
	struct lvs_conn_spec spec;
	struct lvs_dest *owned;
	struct lvs_conn *tmpl;

	lvs_assert_packet();

	/* Only the datagrams themselves have the key of a persistence engine. */
	if (!svc || (request->proto == IPPROTO_UDP && rcu_access_pointer(svc->pe)))
		return NULL;
	owner = lvs_session_owner(svc);
	owned = lvs_dest_counterpart(owner, dest);
	if (!owned)
		return NULL;

	lvs_template_spec(request, owner, &spec, &client, &virt);
	spec.flags |= flags;
	tmpl = lvs_conn_table_find(&dest->ns->conns, &spec) ?: lvs_template_add(&spec, owned);
	return !IS_ERR(tmpl) && tmpl->dest == owned && lvs_control_get(tmpl, spec.timeout) ? tmpl : NULL;
}

/*
 * The template that @owner has for @x's client, with the new connection under its control.  *@dest is its server in @svc.
 * NULL: the two services have no server in common for this connection.
 */
static struct lvs_conn *lvs_template_get(struct lvs_ctx *x, struct lvs_service *svc, struct lvs_service *owner,
					 struct lvs_dest **dest)
{
	union nf_inet_addr client, virt;
	const struct lvs_pe *pe = rcu_dereference(svc->pe);
	struct lvs_conn_spec spec;
	struct lvs_conn *tmpl;
	struct lvs_pe_key call;
	struct lvs_server *s;
	unsigned int tries;

	/* With TCP the server is chosen before any data arrives, so persistence goes by address. */
	if (x->pkt.proto != IPPROTO_UDP)
		pe = NULL;
	if (unlikely(pe) && !lvs_pe_key_find(x, pe, &call))
		return ERR_PTR(-EINVAL);

	/* If the template or its server is just being removed, try again with a new one. */
	for (tries = 0; tries < LVS_TEMPLATE_TRIES; tries++) {
		lvs_template_spec(&x->pkt, owner, &spec, &client, &virt);
		spec.call = pe ? &call : NULL;
		tmpl = lvs_conn_table_find(&x->ns->conns, &spec);
		*dest = tmpl ? lvs_session_dest(svc, owner, tmpl) : NULL;

		if (!lvs_session_may_use(x, svc, *dest)) {
			s = lvs_choose_for_session(x, svc, owner);
			/* A port that no server has is no reason to end the session on the other ports. */
			if (tmpl && (s || owner == svc))
				lvs_template_invalidate(tmpl);
			tmpl = s ? lvs_template_add(&spec, lvs_dest_of(s)) : NULL;
			if (IS_ERR_OR_NULL(tmpl))
				return tmpl;
			*dest = lvs_session_dest(svc, owner, tmpl);
		}
		if (*dest && lvs_control_get(tmpl, spec.timeout))
			return tmpl;
	}
	return ERR_PTR(-EAGAIN);
}

static struct lvs_conn *lvs_schedule_persistent(struct lvs_ctx *x, struct lvs_service *svc)
{
	struct lvs_service *owner = lvs_session_owner(svc);
	struct lvs_dest *dest;
	struct lvs_conn *tmpl = lvs_template_get(x, svc, owner, &dest);
	__be16 dport = x->pkt.dport;

	/* A port is served even if the service with its sessions has no server for it. */
	if (!tmpl && owner != svc)
		tmpl = lvs_template_get(x, svc, svc, &dest);
	if (IS_ERR_OR_NULL(tmpl))
		return tmpl;

	/* Short UDP flows and one-packet scheduling cause no records that the template could go with. */
	if (lvs_sync_is_master(x->ns) && x->pkt.proto == IPPROTO_UDP && READ_ONCE(tmpl->packets) > 1)
		x->ns->sync_ops->template_used(tmpl);
	/* A service that takes other ports than its own leaves them as they are. */
	if (lvs_dest_has_vport(dest, dport))
		dport = lvs_dest_port_for(dest, dport);
	return lvs_begin(x, svc, dest, dport, tmpl);
}

/* ----------------------------------------------------------------- no server -- */

static bool lvs_may_bypass(const struct lvs_ctx *x, const struct lvs_service *svc)
{
	if (!READ_ONCE(x->ns->sysctl.cache_bypass) || !svc->key.fwmark)
		return false;
	if (x->pkt.af == AF_INET)
		return inet_addr_type(x->ns->net, x->pkt.daddr.ip) == RTN_UNICAST;
	return ipv6_addr_type(&x->pkt.daddr.in6) & IPV6_ADDR_UNICAST;
}

static struct lvs_conn *lvs_begin_bypass(struct lvs_ctx *x, struct lvs_service *svc)
{
	struct lvs_conn_spec s = {
		.af = x->pkt.af, .proto = x->pkt.proto,
		.cport = x->pkt.sport, .vport = x->pkt.dport,
		.caddr = x->pkt.saddr.ip6, .vaddr = x->pkt.daddr.ip6,
		.flags = IP_VS_CONN_F_BYPASS, .timeout = 3 * HZ,
	};
	struct lvs_conn *cp;

	if (READ_ONCE(svc->flags) & IP_VS_SVC_F_ONEPACKET && x->pkt.proto == IPPROTO_UDP)
		s.flags |= IP_VS_CONN_F_ONE_PACKET;
	cp = lvs_conn_new(x->ns, &s);
	if (!cp || s.flags & IP_VS_CONN_F_ONE_PACKET)
		return cp;
	lvs_conn_packet(x, cp, LVS_DIR_IN);
	return lvs_publish_here(x, cp);
}

static struct lvs_conn *lvs_leave(struct lvs_ctx *x, struct lvs_service *svc,
				  unsigned int *verdict)
{
	struct lvs_conn *cp;

	/* No error about an error. */
	if (x->quoted) {
		*verdict = lvs_drop(x, SKB_DROP_REASON_NO_SOCKET);
		return NULL;
	}
	if (lvs_may_bypass(x, svc)) {
		cp = lvs_begin_bypass(x, svc);
		if (!cp)
			*verdict = lvs_drop(x, SKB_DROP_REASON_PROTO_MEM);
		return cp;
	}
	/* Without a server, an FTP service leaves packets for its other ports to the stack. */
	if (svc->key.port == htons(21) && x->pkt.dport != htons(21)) {
		*verdict = NF_ACCEPT;
		return NULL;
	}
	lvs_icmp_unreach(x);
	*verdict = lvs_drop(x, SKB_DROP_REASON_NO_SOCKET);
	return NULL;
}

static enum skb_drop_reason lvs_not_begun_reason(long err)
{
	switch (err) {
	case -ENOMEM:
	case -EADDRINUSE:
		return SKB_DROP_REASON_PROTO_MEM;
	case -EADDRNOTAVAIL:
		return SKB_DROP_REASON_IP_INADDRERRORS;
	default:
		return SKB_DROP_REASON_NO_SOCKET;
	}
}

/* A server exists, but the connection could not be made.  Returns a verdict. */
static noinline unsigned int lvs_not_begun(struct lvs_ctx *x, long err)
{
	/* This host is a backup and a client: the master has the source address, and gets the packet. */
	if (err == -EADDRNOTAVAIL && x->hook == NF_INET_LOCAL_OUT)
		return NF_ACCEPT;
	/* After other errors the client will try again. */
	if (x->quoted || (err != -EADDRINUSE && err != -ECONNREFUSED))
		return lvs_drop(x, lvs_not_begun_reason(err));
	if (x->pkt.proto == IPPROTO_TCP)
		lvs_segment_refuse(x);
	else
		lvs_icmp_unreach(x);
	return lvs_drop(x, lvs_not_begun_reason(err));
}

void lvs_sync_new_flow(const struct lvs_service *svc, struct lvs_conn *cp)
{
	lvs_assert_packet();

	if (cp->proto == IPPROTO_UDP && READ_ONCE(svc->flags) & LVSD_IPVS_SVC_F_SYNC_FLOWS && lvs_sync_is_master(svc->ns))
		svc->ns->sync_ops->send(cp);
}

struct lvs_service *lvs_service_to_begin(const struct lvs_ctx *x, unsigned int *verdict)
{
	struct lvs_service *svc;
	int may = lvs_may_begin(x);

	*verdict = unlikely(may < 0) ? lvs_drop(x, SKB_DROP_REASON_PKT_TOO_SMALL) : NF_ACCEPT;
	if (may <= 0)
		return NULL;
	svc = lvs_service_for(x->ns, x->pkt.af, x->skb->mark, x->pkt.proto, x->pkt.daddr.ip6,
			      x->pkt.dport);
	return svc && likely(!(READ_ONCE(svc->flags) & LVSD_IPVS_SVC_F_LATE)) ? svc : NULL;
}

noinline struct lvs_conn *lvs_schedule_in(struct lvs_ctx *x, struct lvs_service *svc, unsigned int *verdict)
{
	struct lvs_conn *cp;

	if (unlikely(lvs_drop_new(x->ns)) ||
	    (x->pkt.proto != IPPROTO_UDP && !x->quoted && lvs_syn_filter_drops(x->ns, x->hash))) {
		*verdict = lvs_drop(x, SKB_DROP_REASON_PROTO_MEM);
		return NULL;
	}
	/* Do not schedule a data connection that an FTP server has opened from port 20. */
	if (x->pkt.sport == htons(20) && svc->key.port == htons(21))
		return NULL;
	if (READ_ONCE(svc->flags) & IP_VS_SVC_F_PERSISTENT)
		cp = lvs_schedule_persistent(x, svc);
	else
		cp = lvs_schedule_plain(x, svc);
	if (IS_ERR(cp)) {
		*verdict = lvs_not_begun(x, PTR_ERR(cp));
		return NULL;
	}
	if (!cp)
		return lvs_leave(x, svc, verdict);
	lvs_sync_new_flow(svc, cp);
	return cp;
}
