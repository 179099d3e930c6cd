// SPDX-License-Identifier: GPL-2.0
/*
 * A backup makes connections from the records of a master.
 *
 * Anybody on the network can send multicast, so wire.c validates each datagram.  A record can
 * only name a server of a local service, and gets the forwarding method of that server.  conn_max
 * counts these connections, too.  Records for unknown servers or ports are counted and dropped.  sync.h
 * says what a record without authentication may do.
 */
#include <linux/net.h>
#include <net/sock.h>

#include "conn/conn.h"
#include "conn/create.h"
#include "conn/nfct.h"
#include "helper/helper.h"
#include "helper/hooks.h"
#include "helper/pe_key.h"
#include "late/late.h"
#include "packet/fullnat.h"
#include "packet/new_conn.h"
#include "packet/relay.h"
#include "packet/source.h"
#include "sync/receive.h"
#include "sync/socket.h"
#include "sync/sync.h"
#include "sync/wire.h"
#include "table/dest.h"
#include "table/route.h"
#include "table/service.h"

enum {
	LVS_RX_RECORDS = 16,		/* while bottom halves are off */
	LVS_RX_DELAY = 2 * HZ,		/* the longest assumed delay of a record of version 1 */
	LVS_RX_TIMEOUT = 180,		/* s, if the record has none */
};

/* ------------------------------------------------------------------ servers -- */

/* A template for all ports does not store the server's port. */
static struct lvs_dest *lvs_rx_dest_by_addr(struct lvs_service *svc, const struct lvs_sync_record *r)
{
	struct lvs_server *s;

	list_for_each_entry_rcu(s, &svc->pool.servers, list)
		if (s->af == r->af && !memcmp(&s->addr, &r->daddr, sizeof(s->addr)))
			return lvs_dest_of(s);
	return NULL;
}

/* A server with port 0 uses the port of the service. */
static struct lvs_dest *lvs_rx_dest_of(struct lvs_service *svc, const struct lvs_sync_record *r)
{
	struct lvs_dest_key key = { .af = r->af, .port = r->dport, .addr = r->daddr };
	struct lvs_dest *dest;

	if (!r->dport)
		return lvs_rx_dest_by_addr(svc, r);
	dest = lvs_dest_find(svc, &key);
	if (dest)
		return dest;
	/* A range and FTP's data connections go to other ports of the server. */
	key.port = svc->key.port;
	dest = key.port ? lvs_dest_find(svc, &key) : NULL;
	if (dest)
		return dest;
	key.port = 0;
	return lvs_dest_find(svc, &key);
}

static struct lvs_service *lvs_rx_service(struct lvs_netns *ns, const struct lvs_sync_record *r)
{
	struct lvs_service *svc = lvs_service_for(ns, r->af, r->fwmark, r->proto, r->vaddr.ip6, r->vport);

	if (svc || !(r->flags & IP_VS_CONN_F_TEMPLATE) || r->vport)
		return svc;
	return lvs_service_for(ns, r->af, 0, r->proto, r->vaddr.ip6, htons(21));
}

static __always_inline bool lvs_rx_is_dest(const struct lvs_dest *dest, const struct lvs_sync_record *r)
{
	const struct lvs_svc_key *key = &dest->svc_key;

	if (dest->server.port != r->dport || key->af != r->af || key->fwmark != r->fwmark ||
	    !lvs_same_addr(r->af, dest->server.addr.ip6, r->daddr.ip6))
		return false;
	return r->fwmark ||
	       (key->port == r->vport && key->proto == r->proto && lvs_same_addr(r->af, key->addr.ip6, r->vaddr.ip6));
}

static __always_inline bool lvs_rx_is_there(const struct lvs_dest *dest)
{
	return dest && READ_ONCE(dest->server.flags) & LVS_SERVER_AVAILABLE;
}

/* A template of another service would lead that service's clients to @dest. */
static bool lvs_rx_is_template_of(const struct lvs_svc_key *key, const struct lvs_sync_record *r)
{
	if (key->fwmark)
		return r->proto == IPPROTO_IP && !r->vport && r->vaddr.ip == htonl(key->fwmark);
	return r->vport == key->port || (!r->vport && key->port == htons(21));
}

/* Could the service of @dest have sent a client to the port that @r names? */
static noinline bool lvs_rx_fits(const struct lvs_sync_rx *h, const struct lvs_dest *dest, const struct lvs_sync_record *r)
{
	const struct lvs_service *svc = rcu_dereference(dest->svc);
	const struct lvs_svc_key *key = &dest->svc_key;

	if (r->flags & IP_VS_CONN_F_TEMPLATE)
		return lvs_rx_is_template_of(key, r);
	if ((key->fwmark || lvs_dest_has_vport(dest, r->vport)) && r->dport == lvs_dest_port_for(dest, r->vport))
		return true;
	/* A persistent service that takes other ports leaves them as they are. */
	if (!lvs_dest_has_vport(dest, r->vport) && r->dport == r->vport && svc && READ_ONCE(svc->flags) & IP_VS_SVC_F_PERSISTENT)
		return true;
	/* Only the director that has read an FTP session knows the ports of its data connections. */
	return h->is_authentic && r->proto == IPPROTO_TCP && rcu_access_pointer(lvs_helper);
}

/* A connection may be older than the settings of its server.  But only a peer with the key may say so. */
static noinline bool lvs_rx_fits_sources(const struct lvs_sync_rx *h, const struct lvs_dest *dest, const struct lvs_sync_record *r)
{
	const struct lvs_sources *s = rcu_dereference(dest->sources);

	if (h->is_authentic || r->flags & IP_VS_CONN_F_TEMPLATE)
		return true;
	if (!s || !r->has_source || r->source.proxy != (r->proto == IPPROTO_TCP ? s->proxy : 0))
		return false;
	return lvs_sources_have(s, r->af, r->source.addr.ip6);
}

/*
 * Finds the server of @r.  A small cache helps, because the records of a datagram name few servers.
 * NULL: the service has no such server or port; an error: there is no such service.
 */
static __always_inline struct lvs_dest *lvs_rx_dest(struct lvs_sync_rx *h, const struct lvs_sync_record *r)
{
	u32 mix = ntohl(r->daddr.ip ^ r->daddr.ip6[3]) + ntohs(r->dport) + 11 * ntohl(r->vaddr.ip ^ r->vaddr.ip6[3]);
	struct lvs_dest **known = &h->dests[mix % ARRAY_SIZE(h->dests)];
	bool is_cached = *known && lvs_rx_is_dest(*known, r);
	struct lvs_service *svc;

	if (unlikely(!is_cached)) {
		svc = lvs_rx_service(h->ns, r);
		if (!svc)
			return ERR_PTR(-ENOENT);
		*known = lvs_rx_dest_of(svc, r);
	}
	/* A shift and a source need NAT, because the server's replies must pass through here. */
	if (unlikely(r->has_shift || r->has_source) && *known && READ_ONCE((*known)->conn_flags) != IP_VS_CONN_F_MASQ)
		return NULL;
	if (!lvs_rx_is_there(*known))
		return NULL;
	if (unlikely(r->has_source || rcu_access_pointer((*known)->sources)) && !lvs_rx_fits_sources(h, *known, r))
		return NULL;
	/* A hit in the cache has compared the ports. */
	if (likely(is_cached && r->dport && !(r->flags & IP_VS_CONN_F_TEMPLATE)))
		return *known;
	return lvs_rx_fits(h, *known, r) ? *known : NULL;
}

/* -------------------------------------------------------------- connections -- */

/* Has this director just forwarded packets of @cp?  Then a record may be out of date. */
static bool lvs_rx_is_busy(const struct lvs_conn *cp, u32 idle)
{
	return lvs_conn_is_own(cp) && idle < LVS_RX_DELAY && lvs_conn_kind(cp) != LVS_WHEEL_CLOSED;
}

/*
 * Would this director forward the next packet of @cp, which it has confirmed?  It would as long as it has
 * the virtual address.  The packets of a firewall mark need no local address, so that is assumed.  A socket
 * of this host needs none either.
 */
static noinline bool lvs_rx_is_forwarded(const struct lvs_conn *cp)
{
	return !cp->dest || cp->dest->svc_key.fwmark || lvs_conn_is_clash(cp) ||
	       lvs_addr_is_local(cp->ns->net, cp->af, lvs_conn_addr(cp, LVS_VIRTUAL));
}

/* The headers of a request of the connection of @r. */
static struct lvs_pkt lvs_rx_request(const struct lvs_sync_record *r)
{
	return (struct lvs_pkt){
		.af = r->af, .proto = r->proto, .saddr = r->caddr, .daddr = r->vaddr, .sport = r->cport, .dport = r->vport,
	};
}

/* A client of late binding has no entry in the table until its server has answered. */
static noinline bool lvs_rx_is_waiting(struct lvs_netns *ns, const struct lvs_sync_record *r)
{
	const struct lvs_pkt request = lvs_rx_request(r);

	return lvs_late_waits(ns, &request);
}

/* A silent connection causes no records.  Its template must not expire here meanwhile, or a failover would split the session. */
static noinline struct lvs_conn *lvs_rx_join_session(const struct lvs_sync_record *r, struct lvs_dest *dest)
{
	const struct lvs_pkt request = lvs_rx_request(r);

	return r->flags & IP_VS_CONN_F_TEMPLATE ? NULL : lvs_session_join(&request, dest, IP_VS_CONN_F_SYNC);
}

/*
 * Accepts sequence offsets that are slightly @late, because the client's acknowledgement may have
 * arrived here first.  A record without offsets clears ours only if a new connection has begun from the
 * same port.
 */
static noinline void lvs_rx_seq(struct lvs_conn *cp, const struct lvs_sync_record *r, u32 idle, u32 late)
{
	if (!lvs_conn_has_helper(cp) || late >= LVS_RX_DELAY)
		return;
	if (r->has_seq)
		lvs_helper_restore(cp, &r->out);
	else if (!late && !lvs_rx_is_busy(cp, idle) &&
		 (r->state == LVS_TCP_SYN_RECV || (r->state == LVS_TCP_ESTABLISHED && cp->state != LVS_TCP_ESTABLISHED)))
		lvs_helper_restore(cp, NULL);
}

/* A record of version 1 has no age.  May it give @cp another server? */
static bool lvs_rx_replaces(const struct lvs_conn *cp, const struct lvs_sync_record *r, u32 idle)
{
	if (lvs_rx_is_busy(cp, idle))
		return false;
	/* An inactive record may report the end of an earlier connection that was already replaced here. */
	return !(r->flags & IP_VS_CONN_F_INACTIVE) || r->flags & IP_VS_CONN_F_TEMPLATE || r->proto == IPPROTO_UDP;
}

static noinline u32 lvs_rx_persistence(const struct lvs_dest *dest)
{
	const struct lvs_service *svc = rcu_dereference(dest->svc);

	return max_t(u32, svc ? READ_ONCE(svc->timeout) : 0, LVS_CONTROL_WAIT * HZ);
}

/* The timeout of @r in jiffies: at most the local one, with the margin that a sender adds. */
static __always_inline u32 lvs_rx_timeout(const struct lvs_sync_record *r, const struct lvs_dest *dest)
{
	u32 own = unlikely(r->flags & IP_VS_CONN_F_TEMPLATE) ? lvs_rx_persistence(dest) :
		  lvs_state_timeout(dest->ns, dest, r->proto, r->state);

	return min_t(u32, (min_t(u32, r->timeout, LVS_MAX_TIMEOUT) ?: LVS_RX_TIMEOUT) * HZ,
		     min_t(u32, own + lvs_sync_margin(own), S32_MAX));
}

static __always_inline struct lvs_conn_spec lvs_rx_spec(const struct lvs_sync_record *r)
{
	return (struct lvs_conn_spec){
		.af = r->af, .proto = r->proto, .cport = r->cport, .vport = r->vport, .dport = r->dport,
		.caddr = r->caddr.ip6, .vaddr = r->vaddr.ip6,
		.flags = IP_VS_CONN_F_SYNC | (r->flags & IP_VS_CONN_F_TEMPLATE),
	};
}

/* Creates the connection of @r, and sets its state before it is published. */
static __always_inline struct lvs_conn *lvs_rx_new(const struct lvs_sync_rx *h, const struct lvs_sync_record *r,
						   struct lvs_conn_spec *s, u32 lastuse)
{
	struct lvs_conn *cp;

	s->timeout = lvs_rx_timeout(r, s->dest);
	if (!h->is_authentic)
		s->flags |= LVS_CONN_UNCONFIRMED;
	else if (lvs_server_has_sessions(&s->dest->server))
		s->control = lvs_rx_join_session(r, s->dest);
	cp = lvs_conn_new(h->ns, s);
	if (cp)
		lvs_conn_apply_state(cp, r->state, s->timeout, lastuse);
	else if (s->control)
		lvs_control_put(s->control);
	return cp;
}

/* Finds the template of @r; or with @dest, makes it. */
static noinline struct lvs_conn *lvs_rx_template(const struct lvs_sync_rx *h, const struct lvs_sync_record *r,
						 struct lvs_dest *dest, u32 lastuse)
{
	char engine[IP_VS_PENAME_MAXLEN + 1] = "";
	struct lvs_pe_key call = { .engine = engine, .text = r->key, .len = r->key_len };
	struct lvs_conn_spec s = lvs_rx_spec(r);
	struct lvs_conn *cp;

	if (r->key_len) {
		memcpy(engine, r->engine, r->engine_len);
		call.hash = lvs_pe_key_hash(h->ns, r->key, r->key_len);
		s.call = &call;
	}
	if (!dest)
		return lvs_conn_table_find(&h->ns->conns, &s);
	s.dest = dest;
	s.flags |= READ_ONCE(dest->conn_flags) & IP_VS_CONN_F_FWD_MASK;
	cp = lvs_rx_new(h, r, &s, lastuse);
	return cp ? lvs_template_publish(cp) : NULL;
}

static __always_inline struct lvs_conn *lvs_rx_make(const struct lvs_sync_rx *h, const struct lvs_sync_record *r,
						    struct lvs_dest *dest, u32 hash, u32 lastuse)
{
	struct lvs_conn_spec s = lvs_rx_spec(r);
	struct lvs_conn *cp;

	s.dest = dest;
	s.flags |= READ_ONCE(dest->conn_flags) | (r->has_shift ? 0 : lvs_nfct_wanted(h->ns));
	s.shift = r->has_shift ? &r->shift : NULL;
	if (unlikely(rcu_access_pointer(lvs_helper)))
		s.helper = lvs_helper_port(&(struct lvs_pkt){ .af = r->af, .proto = r->proto, .dport = r->vport }, dest);
	cp = lvs_rx_new(h, r, &s, lastuse);
	if (unlikely(r->has_seq) && cp)
		lvs_rx_seq(cp, r, 0, 0);
	return cp ? lvs_conn_publish(cp, hash) : NULL;
}

/* Removes @cp, so that a connection with the same addresses and ports can replace it. */
static bool lvs_rx_remove(struct lvs_conn *cp)
{
	if (!(READ_ONCE(cp->flags) & IP_VS_CONN_F_TEMPLATE))
		return lvs_conn_kill(cp);
	lvs_template_invalidate(cp);
	return true;
}

enum { LVS_NO_AGE = S32_MAX };
enum lvs_rx_result { LVS_RX_APPLIED, LVS_RX_NO_ROOM, LVS_RX_NO_SERVER, LVS_RX_NO_SERVICE };

/* Must @other, which has the source port of @r, give way?  The director that sent @r may have reclaimed the port. */
static bool lvs_rx_takes_port(const struct lvs_sync_rx *h, const struct lvs_sync_record *r, u32 age, const struct lvs_conn *other)
{
	u32 idle = (u32)max((s32)(h->now - READ_ONCE(other->lastuse)), 0), flags = READ_ONCE(other->flags);

	if (!(flags & IP_VS_CONN_F_HASHED) ||
	    (age == LVS_NO_AGE ? !lvs_rx_replaces(other, r, idle) : lvs_sync_is_stale(age, idle, false)))
		return false;
	if (flags & LVS_CONN_UNCONFIRMED || (h->is_authentic && lvs_conn_port_is_spare(other)))
		return true;
	/* Active directors all have the address, but a copy must follow the owner of the port. */
	if (h->is_authentic && lvs_dest_is_all_active(other->dest) && lvs_relay_is_copy(other))
		return true;
	return !lvs_rx_is_forwarded(other);
}

/* Gives @cp the source of @r.  No record takes the answers away from a socket of this host. */
static bool lvs_rx_set_source(const struct lvs_sync_rx *h, const struct lvs_sync_record *r, u32 age, struct lvs_conn *cp)
{
	struct lvs_port_pool *pool = lvs_source_pool(cp, r->source.addr.ip6, ntohs(r->source.port) < LVS_PORT_FIRST);
	union lvs_port_share share = lvs_port_share(&h->ns->conns);
	u16 port = ntohs(r->source.port);
	struct lvs_conn *other;

	if (!pool || (lvs_addr_is_local(h->ns->net, r->af, r->source.addr.ip6) && lvs_source_is_in_use(cp, pool, port)))
		return false;
	if (!lvs_port_claim(pool, port, share)) {
		other = lvs_conn_table_by_port(&h->ns->conns, pool, r->source.port);
		if (!other || !lvs_rx_takes_port(h, r, age, other) || !lvs_conn_kill(other) || !lvs_port_claim(pool, port, share))
			return false;
	}
	return lvs_conn_set_source(cp, pool, port);
}

static noinline struct lvs_conn *lvs_rx_make_fullnat(const struct lvs_sync_rx *h, const struct lvs_sync_record *r,
						     struct lvs_dest *dest, u32 hash, u32 age)
{
	const struct lvs_gate gate = lvs_gate_of_record(r->source.seq, r->state);
	struct lvs_conn_spec s = lvs_rx_spec(r);
	struct lvs_conn *cp;

	s.dest = dest;
	s.flags |= IP_VS_CONN_F_MASQ | LVS_CONN_FULLNAT | (r->has_shift ? 0 : lvs_nfct_wanted(h->ns)) |
		   (r->source.proxy ? LVS_CONN_PROXY : 0) | (r->source.is_due ? LVS_CONN_HEADER_DUE : 0);
	s.shift = r->has_shift ? &r->shift : NULL;
	s.proxy = r->source.proxy;
	s.gate = &gate;
	cp = lvs_rx_new(h, r, &s, h->now - (age == LVS_NO_AGE ? 0 : age));
	if (!cp)
		return NULL;
	if (lvs_rx_set_source(h, r, age, cp))
		return lvs_conn_publish(cp, hash);
	lvs_conn_discard(cp);
	return NULL;
}

/* A UDP flow from the fixed address of another active director needs no copy.  If it comes here, it begins anew. */
static noinline bool lvs_rx_is_fixed_flow(const struct lvs_sync_rx *h, const struct lvs_sync_record *r, const struct lvs_dest *dest)
{
	return r->proto == IPPROTO_UDP && lvs_service_is_all_active(rcu_dereference(dest->svc)) &&
	       !lvs_addr_is_local(h->ns->net, r->af, r->source.addr.ip6);
}

static noinline bool lvs_rx_has_source(const struct lvs_conn *cp, const struct lvs_sync_record *r)
{
	u32 flags = READ_ONCE(cp->flags);

	if (!(flags & LVS_CONN_FULLNAT) || !r->has_source || cp->sport != r->source.port ||
	    !lvs_same_addr(r->af, lvs_conn_source(cp), r->source.addr.ip6))
		return false;
	if (!(flags & LVS_CONN_PROXY))
		return !r->source.proxy;
	return lvs_conn_proxy(cp)->version == r->source.proxy;
}

/* Another director forwards @cp, so the gate must check the ends again when @cp comes here. */
static noinline void lvs_rx_update_gate(struct lvs_conn *cp, const struct lvs_sync_record *r)
{
	struct lvs_gate *gate = lvs_conn_gate(cp);

	if (READ_ONCE(gate->stage) == LVS_GATE_OPEN && lvs_fullnat_is_here(cp)) {
		/* The replies pass another active director.  Our own records must not have an older number. */
		if (lvs_dest_is_all_active(cp->dest) && (s32)(r->source.seq - READ_ONCE(gate->seq)) > 0) {
			lvs_conn_set_header_due(cp, false);
			WRITE_ONCE(gate->seq, r->source.seq);
		}
		return;
	}
	lvs_conn_shut_gate(cp, r->source.seq, r->state);
	lvs_conn_set_header_due(cp, r->source.is_due);
}

static __always_inline bool lvs_rx_is_same(const struct lvs_conn *cp, const struct lvs_sync_record *r)
{
	if (unlikely(r->has_source || READ_ONCE(cp->flags) & LVS_CONN_FULLNAT) && !lvs_rx_has_source(cp, r))
		return false;
	if (unlikely(READ_ONCE(cp->flags) & LVS_CONN_LATE) ? !r->has_shift || !lvs_shift_same(lvs_conn_shift(cp), &r->shift) :
							     r->has_shift)
		return false;
	return lvs_rx_is_there(cp->dest) && cp->dport == r->dport && cp->daf == r->af &&
	       lvs_same_addr(r->af, lvs_end_addr(cp, r->af, LVS_REAL), r->daddr.ip6);
}

/* Applies a record.  @age is in jiffies, or LVS_NO_AGE. */
static __always_inline enum lvs_rx_result lvs_rx_apply(struct lvs_sync_rx *h, const struct lvs_sync_record *r, u32 age)
{
	u32 hash = 0, idle = 0, lastuse = h->now - (age == LVS_NO_AGE ? 0 : age);
	bool is_template = r->flags & IP_VS_CONN_F_TEMPLATE, same, stale;
	struct lvs_dest *dest;
	struct lvs_conn *cp;

	lvs_assert_packet();

	cp = unlikely(is_template) ? lvs_rx_template(h, r, NULL, 0) :
	     lvs_conn_find_hash(h->ns, r->af, r->proto, r->caddr.ip6, r->cport, r->vaddr.ip6, r->vport, &hash);
	if (cp) {
		same = lvs_rx_is_same(cp, r);
		idle = (u32)max((s32)(h->now - READ_ONCE(cp->lastuse)), 0);
		stale = age != LVS_NO_AGE && lvs_sync_is_stale(age, idle, !same && lvs_conn_is_own(cp));
		/* The records of its connections keep the copy of a template young, so its age proves nothing. */
		if (unlikely(is_template) && !same && h->is_authentic && !lvs_conn_is_own(cp))
			stale = false;
		if (!h->is_authentic && unlikely(!(READ_ONCE(cp->flags) & LVS_CONN_UNCONFIRMED)) &&
		    lvs_rx_is_forwarded(cp)) {
			/* Another active director may have the connection now, and it may come back. */
			if (same && !stale && r->state == READ_ONCE(cp->state) && idle > READ_ONCE(cp->timeout) / 2)
				WRITE_ONCE(cp->lastuse, lastuse);
			return LVS_RX_APPLIED;
		}
		if (unlikely(READ_ONCE(cp->flags) & LVS_CONN_EXTRA) && same)
			lvs_rx_seq(cp, r, idle, stale ? age - idle : 0);
		if (stale)
			return LVS_RX_APPLIED;
		if (likely(same)) {
			if (unlikely(r->has_source) && r->proto == IPPROTO_TCP)
				lvs_rx_update_gate(cp, r);
			lvs_conn_apply_state(cp, r->state, lvs_rx_timeout(r, cp->dest), lastuse);
			return LVS_RX_APPLIED;
		}
	}
	if (!h->is_authentic && unlikely(READ_ONCE(h->ns->late)) && lvs_rx_is_waiting(h->ns, r))
		return LVS_RX_APPLIED;
	dest = lvs_rx_dest(h, r);
	if (IS_ERR(dest))
		return LVS_RX_NO_SERVICE;
	/* A record with an age removes the earlier connection even if its own server is unknown here. */
	if (unlikely(cp) && ((age == LVS_NO_AGE && (!dest || !lvs_rx_replaces(cp, r, idle))) || !lvs_rx_remove(cp)))
		return dest ? LVS_RX_APPLIED : LVS_RX_NO_SERVER;
	if (unlikely(!dest))
		return LVS_RX_NO_SERVER;
	if (unlikely(r->has_source) && lvs_rx_is_fixed_flow(h, r, dest))
		return LVS_RX_APPLIED;
	if (unlikely(r->has_source))
		cp = lvs_rx_make_fullnat(h, r, dest, hash, age);
	else
		cp = unlikely(is_template) ? lvs_rx_template(h, r, dest, lastuse) : lvs_rx_make(h, r, dest, hash, lastuse);
	return cp ? LVS_RX_APPLIED : LVS_RX_NO_ROOM;
}

/* ---------------------------------------------------------------- datagrams -- */

static void lvs_sync_rx_begin(void)
	__acquires(RCU)
{
	rcu_read_lock();
	local_bh_disable();
}

static __always_inline void lvs_sync_rx_count(struct lvs_sync_rx *h, enum lvs_rx_result what)
{
	if (what < LVS_RX_NO_SERVER)
		h->received++;
	else
		h->unknown++;
	if ((h->received + h->unknown) % LVS_RX_RECORDS)
		return;
	local_bh_enable();
	local_bh_disable();
}

/* @more: the last return value of the parser. */
static void lvs_sync_rx_end(const struct lvs_sync_rx *h, int more)
	__releases(RCU)
{
	local_bh_enable();
	rcu_read_unlock();
	atomic_long_add(h->received, &h->ns->synced.received);
	atomic_long_add(h->unknown, &h->ns->synced.unknown);
	if (more < 0)
		atomic_long_inc(&h->ns->synced.broken);
}

static bool lvs_record_is_in_use(const struct lvs_sync_record *r)
{
	return r->flags & IP_VS_CONN_F_TEMPLATE || r->proto == IPPROTO_UDP || lvs_state_active(r->proto, r->state);
}

static __always_inline void lvs_sync_rx_batch(struct lvs_sync_rx *h, const struct lvs_sync_batch *p,
					      const struct lvs_sync_record *r, u32 age)
{
	enum lvs_rx_result what = lvs_rx_apply(h, r, age);

	lvs_sync_rx_count(h, what);
	if (p->kind && lvs_record_is_in_use(r)) {
		h->there += what != LVS_RX_NO_SERVICE;
		h->here += what == LVS_RX_APPLIED;
	}
}

/* Limits the result, so that the sum of two fits in an s32. */
static u32 lvs_sync_rx_ticks(u32 ms)
{
	return (u32)min_t(unsigned long, msecs_to_jiffies(ms), S32_MAX / 2);
}

void lvs_sync_receive_batch(struct lvs_sync_rx *h, const struct lvs_sync_batch *p, u32 age)
{
	u32 ticks = lvs_sync_rx_ticks(age), at = 0;
	struct lvs_sync_record usual = {}, r;
	int more;

	lvs_sync_rx_begin();
	do {
		while (lvs_sync_batch_next_tcp(p, &at, &usual))
			lvs_sync_rx_batch(h, p, &usual, ticks);
		more = lvs_sync_batch_next(p, &at, &r);
		if (more > 0)
			lvs_sync_rx_batch(h, p, &r, ticks + lvs_sync_rx_ticks(r.idle));
	} while (more > 0);
	lvs_sync_rx_end(h, more);
}

static void lvs_sync_receive_datagram(struct lvs_sync *s, const u8 *data, u32 len)
{
	struct lvs_sync_rx h = { .ns = s->ns, .now = (u32)jiffies };
	struct lvs_sync_record r;
	struct lvs_sync_reader in;
	int more;

	switch (lvs_sync_open(&in, data, len, (u8)s->cfg.id)) {
	case LVS_SYNC_BAD:
		atomic_long_inc(&s->ns->synced.broken);
		return;
	case LVS_SYNC_FOREIGN:
		atomic_long_inc(&s->ns->synced.foreign);
		return;
	case LVS_SYNC_GOOD:
		break;
	}
	lvs_sync_rx_begin();
	while ((more = lvs_sync_next(&in, &r)) > 0)
		lvs_sync_rx_count(&h, lvs_rx_apply(&h, &r, LVS_NO_AGE));
	h.unknown += in.skipped;
	lvs_sync_rx_end(&h, more);
}

/* Should a multicast datagram from @source be accepted? */
static bool lvs_peer_allowed(struct lvs_netns *ns, u16 af, const union nf_inet_addr *source)
{
	const struct lvs_peer *peer;
	struct lvs_peers *g;
	bool let = true;

	rcu_read_lock();
	g = rcu_dereference(ns->peers);
	if (g) {
		spin_lock_bh(&g->lock);
		peer = af == g->af ? lvs_peer_find(g, source) : NULL;
		let = g->multicast && !(peer && peer->stream.theirs);
		if (!g->multicast)
			atomic_long_inc(&ns->synced.forged);
		spin_unlock_bh(&g->lock);
	}
	rcu_read_unlock();
	return let;
}

void lvs_sync_receive_work(struct work_struct *work)
{
	struct lvs_sync_lane *lane = container_of(to_delayed_work(work), struct lvs_sync_lane, work);
	struct kvec vec = { .iov_base = lane->data, .iov_len = lane->sync->cfg.maxlen };
	unsigned int i;
	int len;

	for (i = 0; i < LVS_RX_DATAGRAMS; i++) {
		struct sockaddr_storage from = {};
		struct msghdr msg = { .msg_name = &from };
		union nf_inet_addr source;

		len = kernel_recvmsg(lane->sock, &msg, &vec, 1, vec.iov_len, MSG_DONTWAIT);
		if (len == -EAGAIN)
			return;
		/* Other errors are of one datagram: its checksum, or an ICMP error. */
		lvs_sync_source(&from, &source);
		if (len >= 0 && lvs_peer_allowed(lane->sync->ns, from.ss_family, &source))
			lvs_sync_receive_datagram(lane->sync, lane->data, (u32)len);
		cond_resched();
	}
	queue_delayed_work(lvs_wq, &lane->work, 0);
}
