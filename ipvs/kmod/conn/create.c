// SPDX-License-Identifier: GPL-2.0
/* Allocates a connection, fills it in, and counts it for its server. */
#include "conn/conn.h"
#include "conn/create.h"
#include "conn/limit.h"
#include "conn/slab.h"
#include "conn/udp_ports.h"
#include "table/dest.h"

static void lvs_conn_bind(struct lvs_conn *cp, struct lvs_dest *dest)
{
	cp->dest = dest;
	if (!dest)
		return;
	if (cp->flags & IP_VS_CONN_F_TEMPLATE) {
		lvs_dest_count_template(dest, 1);
		return;
	}
	cp->flags |= LVS_CONN_COUNTED;
	lvs_conn_count_unconfirmed(cp, 1);
	atomic_inc(&dest->server.total);
	lvs_dest_counts(dest, false, true);
}

static __always_inline void lvs_conn_set_addr(struct lvs_conn *cp, enum lvs_end end, const __be32 *addr)
{
	__be32 *to = (__be32 *)lvs_conn_addr(cp, end);

	if (likely(cp->af == AF_INET))
		*to = *addr;
	else
		memcpy(to, addr, sizeof(struct in6_addr));
}

/* Sets the real server's address.  A bypass connection has none. */
static void lvs_conn_set_real(struct lvs_conn *cp, const struct lvs_conn_spec *s)
{
	const __be32 *daddr;

	cp->daf = s->dest ? (u8)s->dest->server.af : s->af;
	if (!s->dest || cp->daf != cp->af)
		return;
	daddr = s->dest->server.addr.ip6;
	lvs_conn_set_addr(cp, LVS_REAL, daddr);
	/* Only NAT rewrites packets. */
	if ((s->flags & IP_VS_CONN_F_FWD_MASK) == IP_VS_CONN_F_MASQ)
		cp->in = lvs_delta_make(s->af, s->vaddr, s->vport, daddr, s->dport);
}

static noinline struct lvs_conn *lvs_conn_alloc_late(const struct lvs_conn_spec *s)
{
	struct lvs_shifted *late = kmem_cache_zalloc(lvs_conn_cache(s->af, LVS_CACHE_LATE), GFP_ATOMIC);

	if (!late)
		return NULL;
	late->shift = *s->shift;
	late->c.c.flags = LVS_CONN_LATE;
	return &late->c.c;
}

static noinline struct lvs_conn *lvs_conn_alloc_fullnat(const struct lvs_conn_spec *s)
{
	struct lvs_fullnat *f = kmem_cache_zalloc(lvs_conn_cache(s->af, LVS_CACHE_FULLNAT), GFP_ATOMIC);
	u8 header[LVS_PROXY_LONGEST];

	if (!f)
		return NULL;
	if (s->shift) {
		f->shifted.shift = *s->shift;
		f->shifted.c.c.flags = LVS_CONN_LATE;
	} else if (s->flags & LVS_CONN_PROXY) {
		f->shifted.proxy.version = s->proxy;
		f->shifted.proxy.sent = (u32)jiffies - LVS_PROXY_PAUSE;
		f->shifted.proxy.len = (u8)lvs_proxy_write(header, s->proxy, s->af, s->caddr, s->cport, s->vaddr, s->vport);
	}
	if (s->proto == IPPROTO_TCP) {
		f->gate = *s->gate;
		f->shifted.c.c.flags |= f->gate.stage == LVS_GATE_OPEN ? 0 : LVS_CONN_GATED;
	} else if (!(s->flags & IP_VS_CONN_F_SYNC)) {
		f->shifted.c.c.flags |= LVS_CONN_QUERY;
	}
	return &f->shifted.c.c;
}

static struct lvs_conn *lvs_conn_alloc(const struct lvs_conn_spec *s)
{
	struct lvs_extra *e;

	if (unlikely(s->flags & LVS_CONN_FULLNAT))
		return lvs_conn_alloc_fullnat(s);
	if (unlikely(s->shift))
		return lvs_conn_alloc_late(s);
	if (likely(!s->helper && !s->call))
		return kmem_cache_zalloc(lvs_conn_cache(s->af, LVS_CACHE_PLAIN), GFP_ATOMIC);
	e = kzalloc(sizeof(*e), GFP_ATOMIC);
	if (!e)
		return NULL;
	e->c.c.flags = LVS_CONN_EXTRA;
	if (s->call) {
		e->salt = s->call->hash;
		/* Only listings need the text, so the allocation may fail. */
		e->data = kasprintf(GFP_ATOMIC, "%s %.*s", s->call->engine, (int)s->call->len,
				    s->call->text);
	} else {
		e->port = s->helper - 1;
	}
	return &e->c.c;
}

/* Reserves the room of an entry with LVS_CONN_EXTRA: all of it, or none. */
static noinline bool lvs_conn_reserve_extra(struct lvs_netns *ns, u32 flags)
{
	int n = 0;

	while (n < LVS_EXTRA_ROOM && lvs_conn_reserve(ns, flags))
		n++;
	if (n < LVS_EXTRA_ROOM)
		atomic_sub(n, &ns->n_conns);
	return n == LVS_EXTRA_ROOM;
}

__flatten struct lvs_conn *lvs_conn_new(struct lvs_netns *ns, const struct lvs_conn_spec *s)
{
	bool extra = unlikely(s->helper || s->call) && !s->shift;
	struct lvs_conn *cp;

	lvs_assert_packet();

	if (extra ? !lvs_conn_reserve_extra(ns, s->flags) : !lvs_conn_reserve(ns, s->flags))
		return NULL;
	cp = lvs_conn_alloc(s);
	if (!cp) {
		atomic_sub(extra ? LVS_EXTRA_ROOM : 1, &ns->n_conns);
		atomic_long_inc(&ns->pressure.refused);
		return NULL;
	}
	cp->ns = ns;
	cp->due.cpu = smp_processor_id() % (1U << LVS_WHEEL_CPU_BITS);
	cp->af = s->af;
	cp->proto = s->proto;
	cp->cport = s->cport;
	cp->vport = s->vport;
	cp->dport = s->dport;
	lvs_conn_set_addr(cp, LVS_CLIENT, s->caddr);
	lvs_conn_set_addr(cp, LVS_VIRTUAL, s->vaddr);
	lvs_conn_set_real(cp, s);
	cp->flags |= s->flags | IP_VS_CONN_F_INACTIVE;
	cp->timeout = s->timeout;
	cp->lastuse = (u32)jiffies;
	cp->control = s->control;
	spin_lock_init(&cp->lock);
	if ((s->flags & (IP_VS_CONN_F_FWD_MASK | IP_VS_CONN_F_TEMPLATE)) == IP_VS_CONN_F_MASQ)
		cp->flags |= LVS_CONN_NO_REPLY_ENTRY;
	if (s->dest && (s->proto == IPPROTO_TCP || s->proto == IPPROTO_UDP) &&
	    !(s->flags & IP_VS_CONN_F_TEMPLATE))
		cp->flags |= LVS_CONN_UNANSWERED;
	lvs_conn_bind(cp, s->dest);
	lvs_conn_count_kind(cp, 1);
	return cp;
}

bool lvs_conn_set_source(struct lvs_conn *cp, struct lvs_port_pool *pool, u16 port)
{
	lvs_assert_packet();

	lvs_fullnat(cp)->pool = pool;
	cp->sport = htons(port);
	if (unlikely(!lvs_conn_table_add_source(&cp->ns->conns, cp))) {
		lvs_fullnat(cp)->pool = NULL;
		lvs_port_pass_over(pool, port);
		return false;
	}
	if (cp->proto == IPPROTO_UDP)
		lvs_port_charge(pool, lvs_udp_client(&cp->ns->conns, cp), 1);
	cp->in = lvs_delta_add(cp->in, lvs_delta_make(cp->af, lvs_conn_addr(cp, LVS_CLIENT), cp->cport, lvs_conn_source(cp), cp->sport));
	return true;
}
