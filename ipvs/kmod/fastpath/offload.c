// SPDX-License-Identifier: GPL-2.0
/* Decides which flows to offload to the fast path.  fastpath.h explains it. */
#include <net/l3mdev.h>

#include "conn/conn.h"
#include "fastpath/fastpath.h"
#include "fastpath/flowtable.h"
#include "fastpath/hooks.h"
#include "fastpath/offload.h"

/* ----------------------------------------- offload despite foreign hooks -- */

/* A packet on its way through foreign hooks, with the headers and route it must still have after
 * them. */
struct lvs_fast_candidate {
	const struct sk_buff *skb;
	const struct dst_entry *dst;
	struct lvs_pkt pkt;		/* as it came */
	int iif;
	enum lvs_dir dir;
	u32 size;			/* bytes used in @head */
	u8 head[sizeof(struct lvs_usual6)];
};

static DEFINE_PER_CPU(struct lvs_fast_candidate, lvs_fast_candidates);

static u32 lvs_usual_size(u16 af)
{
	return af == AF_INET ? sizeof(struct lvs_usual4) : sizeof(struct lvs_usual6);
}

/* The POST_ROUTING hook stays registered while packets ask for it, even if no flow gets offloaded. */
static void lvs_fast_want_post(struct lvs_fast *f, enum lvs_family family)
{
	lvs_fast_note_use(f);
	if (!READ_ONCE(f->wants_post[family])) {
		WRITE_ONCE(f->wants_post[family], true);
		lvs_fast_watch_soon(f);
	}
}

static void lvs_fast_set_candidate(struct lvs_ctx *x, enum lvs_dir dir, const struct dst_entry *dst)
{
	struct lvs_fast_candidate *t = this_cpu_ptr(&lvs_fast_candidates);

	lvs_fast_want_post(x->ns->fast, lvs_family(dst->ops->family));
	t->skb = NULL;
	t->size = lvs_usual_size(x->pkt.af);
	if (skb_copy_bits(x->skb, (int)x->pkt.l3, t->head, (int)t->size))
		return;
	t->skb = x->skb;
	t->dst = dst;
	t->pkt = x->pkt;
	t->iif = x->skb->dev->ifindex;
	t->dir = dir;
	x->candidate = true;
}

void lvs_fast_wrapped(const struct sk_buff *skb, u32 size)
{
	struct lvs_fast_candidate *t = this_cpu_ptr(&lvs_fast_candidates);

	t->size = size;
	memcpy(t->head, skb->data, size);
}

/* Forgets the packet.  If a rule has dropped it, another flow's packet may reuse its skb and have
 * the same outer header. */
void lvs_fast_sent(void)
{
	this_cpu_write(lvs_fast_candidates.skb, NULL);
}

/* Have the foreign hooks left the headers, the mark and the route unchanged? */
static bool lvs_fast_has_arrived(const struct lvs_fast_candidate *t, const struct sk_buff *skb)
{
	u8 copy[sizeof(t->head)];
	const u8 *head = skb_header_pointer(skb, skb_network_offset(skb), (int)t->size, copy);

	return head && !memcmp(head, t->head, t->size) && !skb->mark && skb_dst(skb) == t->dst;
}

static struct lvs_conn *lvs_candidate_conn(struct lvs_netns *ns, const struct lvs_fast_candidate *t)
{
	const struct lvs_pkt *p = &t->pkt;

	if (t->dir == LVS_DIR_IN)
		return lvs_conn_find_in(ns, (u8)p->af, p->proto, p->saddr.ip6, p->sport, p->daddr.ip6,
					p->dport);
	return lvs_conn_find_out(ns, (u8)p->af, p->proto, p->saddr.ip6, p->sport, p->daddr.ip6, p->dport);
}

unsigned int lvs_fast_post(void *priv, struct sk_buff *skb, const struct nf_hook_state *state)
{
	struct lvs_fast_candidate *t;
	struct lvs_netns *ns = priv;
	struct lvs_conn *cp;

	if (likely(this_cpu_read(lvs_fast_candidates.skb) != skb))
		return NF_ACCEPT;
	local_bh_disable();
	t = this_cpu_ptr(&lvs_fast_candidates);
	if (t->skb == skb && lvs_fast_has_arrived(t, skb)) {
		cp = lvs_candidate_conn(ns, t);
		if (cp)
			lvs_fast_offload(ns, cp, &t->pkt, t->iif, t->dir, skb_dst(skb), true);
	}
	t->skb = NULL;
	local_bh_enable();
	return NF_ACCEPT;
}

/* ----------------------------------------------------------- choosing flows -- */

/* Is this family free of foreign netfilter hooks? */
static bool lvs_fast_is_clear(struct lvs_netns *ns, enum lvs_family family)
{
	struct lvs_fast *f = ns->fast;
	u32 seq = lvs_hook_seq(ns->net);

	if (unlikely(READ_ONCE(f->scanned) != seq))
		lvs_fast_watch_soon(f);
	return READ_ONCE(f->clear[family]) == seq;
}

/* False if the route of this packet may not be valid for the next packet of the flow. */
static bool lvs_fast_is_usual(const struct lvs_ctx *x, const struct dst_entry *dst)
{
	const struct sk_buff *skb = x->skb;

	if (x->quoted || x->pkt.flags != LVS_PKT_PORTS || skb->mark || !skb->dev ||
	    netif_is_l3_master(skb->dev) || skb->dev->flags & IFF_LOOPBACK)
		return false;
#ifdef CONFIG_XFRM
	if (dst->xfrm || secpath_exists(skb))
		return false;
#endif
	return !dst->lwtstate;
}

/*
 * Offloading does not help a single datagram and its answer, or less than a packet a
 * second.
 * x->idle is the time since the packet before this one.
 */
static bool lvs_fast_pays(const struct lvs_ctx *x, const struct lvs_conn *cp, enum lvs_dir dir)
{
	if (x->begun || x->idle > HZ || !cp->dest || READ_ONCE(cp->flags) & LVS_FAST_NOT)
		return false;
	if (cp->proto == IPPROTO_TCP)
		return READ_ONCE(cp->state) == LVS_TCP_ESTABLISHED;
	return READ_ONCE(cp->packets) || dir == LVS_DIR_IN || READ_ONCE(cp->is_fast);
}

static noinline void lvs_fast_try_offload(struct lvs_ctx *x, struct lvs_conn *cp, enum lvs_dir dir,
					  struct dst_entry *dst)
{
	const struct lvs_service *svc = rcu_dereference(cp->dest->svc);
	enum lvsd_ipvs_fast mode = svc ? lvs_fast_mode(svc) : LVSD_IPVS_FAST_NEVER;

	if (mode == LVSD_IPVS_FAST_NEVER || !lvs_fast_is_usual(x, dst))
		return;
	if (lvs_fast_is_clear(x->ns, lvs_family(x->pkt.af)))
		lvs_fast_offload(x->ns, cp, &x->pkt, x->skb->dev->ifindex, dir, dst, false);
	else if (mode == LVSD_IPVS_FAST_ALWAYS)
		lvs_fast_set_candidate(x, dir, dst);
}

void lvs_fast_passed(struct lvs_ctx *x, struct lvs_conn *cp, enum lvs_dir dir, struct dst_entry *dst)
{
	if (lvs_fast_pays(x, cp, dir))
		lvs_fast_try_offload(x, cp, dir, dst);
}
