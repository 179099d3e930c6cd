// SPDX-License-Identifier: GPL-2.0
/* Decides which flows to offload to the fast path.  fastpath.h explains it. */
#include <net/ip6_route.h>
#include <net/l3mdev.h>
#include <net/route.h>

#include "conn/conn.h"
#include "conn/nfct.h"
#include "fastpath/conntrack.h"
#include "fastpath/fastpath.h"
#include "fastpath/firewall.h"
#include "fastpath/flowtable.h"
#include "fastpath/hooks.h"
#include "fastpath/offload.h"
#include "packet/output.h"

/* ----------------------------------------- offload despite foreign hooks -- */

/* Where a route leads.  With conntrack, the kernel's NAT looks the route of a request up again. */
struct lvs_fast_way {
	int oif;			/* 0: into IPsec or a light-weight tunnel */
	u32 mtu;
	union nf_inet_addr gateway;
};

static struct lvs_fast_way lvs_fast_way_of(const struct dst_entry *dst)
{
	const struct rt6_info *rt6 = container_of(dst, struct rt6_info, dst);
	const struct rtable *rt = container_of(dst, struct rtable, dst);
	struct lvs_fast_way way;

	memset(&way, 0, sizeof(way));
	way.oif = dst_xfrm(dst) || dst->lwtstate ? 0 : dst->dev->ifindex;
	way.mtu = dst_mtu(dst);
	if (dst->ops->family == AF_INET6) {
		if (rt6->rt6i_flags & RTF_GATEWAY)
			way.gateway.in6 = rt6->rt6i_gateway;
	} else if (rt->rt_gw_family == AF_INET6) {
		way.gateway.in6 = rt->rt_gw6;
	} else if (rt->rt_uses_gateway) {
		way.gateway.ip = rt->rt_gw4;
	}
	return way;
}

/* A packet on its way through foreign hooks, with the headers and route it must still have after
 * them. */
struct lvs_fast_candidate {
	const struct sk_buff *skb;
	struct lvs_fast_way way;
	struct lvs_pkt pkt;		/* as it came */
	int iif;
	enum lvs_dir dir;
	u32 permit;			/* its serial number; 0: the mode is ALWAYS */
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

static void lvs_fast_set_candidate(struct lvs_ctx *x, enum lvs_dir dir, const struct dst_entry *dst, u32 permit)
{
	struct lvs_fast_candidate *t = this_cpu_ptr(&lvs_fast_candidates);

	lvs_fast_want_post(x->ns->fast, lvs_family(dst->ops->family));
	t->skb = NULL;
	t->size = lvs_usual_size(x->pkt.af);
	if (skb_copy_bits(x->skb, (int)x->pkt.l3, t->head, (int)t->size))
		return;
	t->skb = x->skb;
	t->way = lvs_fast_way_of(dst);
	t->pkt = x->pkt;
	t->iif = x->skb->dev->ifindex;
	t->dir = dir;
	t->permit = permit;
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
	struct lvs_fast_way way;

	if (!head || memcmp(head, t->head, t->size) || skb->mark || !skb_dst(skb))
		return false;
	way = lvs_fast_way_of(skb_dst(skb));
	return way.oif == t->way.oif && way.mtu == t->way.mtu && nf_inet_addr_cmp(&way.gateway, &t->way.gateway);
}

static struct lvs_conn *lvs_candidate_conn(struct lvs_netns *ns, const struct lvs_fast_candidate *t)
{
	const struct lvs_pkt *p = &t->pkt;

	if (t->dir == LVS_DIR_IN)
		return lvs_conn_find_in(ns, (u8)p->af, p->proto, p->saddr.ip6, p->sport, p->daddr.ip6,
					p->dport);
	return lvs_conn_find_out(ns, (u8)p->af, p->proto, p->saddr.ip6, p->sport, p->daddr.ip6, p->dport);
}

static void lvs_candidate_offload(struct lvs_netns *ns, const struct lvs_fast_candidate *t, struct lvs_conn *cp,
				  struct sk_buff *skb)
{
	if (READ_ONCE(cp->flags) & IP_VS_CONN_F_NFCT) {
		if (!lvs_fast_loosen_entry(skb, cp))
			return;
	} else if (t->permit && lvs_nfct_has_entry(ns->net, &t->pkt)) {
		return;		/* lvsd has judged the rules for packets without an entry */
	}
	lvs_fast_offload(ns, cp, &t->pkt, t->iif, t->dir, skb_dst(skb),
			 t->permit ? LVS_OFFLOAD_PERMITTED : LVS_OFFLOAD_ALWAYS);
	if (t->permit)
		lvs_firewall_confirm(ns->fast, t->permit);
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
			lvs_candidate_offload(ns, t, cp, skb);
	}
	t->skb = NULL;
	local_bh_enable();
	return NF_ACCEPT;
}

/* ----------------------------------------------------------- choosing flows -- */

/* May an offload of @kind skip the hooks?  A tunnel can lead through those of the other family. */
static bool lvs_fast_suffices(const struct lvs_ctx *x, const struct dst_entry *dst, u8 kind)
{
	struct lvs_netns *ns = x->ns;

	if (unlikely(READ_ONCE(ns->fast->scanned) != lvs_hook_seq(ns->net)))
		lvs_fast_watch_soon(ns->fast);
	return lvs_fast_may_skip(ns, lvs_family(x->pkt.af), kind) &&
	       lvs_fast_may_skip(ns, lvs_family(dst->ops->family), kind);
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
	u32 permit;

	if (mode == LVSD_IPVS_FAST_NEVER || !lvs_fast_is_usual(x, dst))
		return;
	if (dir == LVS_DIR_OUT && READ_ONCE(cp->flags) & LVS_CONN_FULLNAT && lvs_fullnat_is_narrow(cp, dst))
		return;
	if (lvs_fast_suffices(x, dst, 0)) {
		lvs_fast_offload(x->ns, cp, &x->pkt, x->skb->dev->ifindex, dir, dst, 0);
	} else if (mode == LVSD_IPVS_FAST_ALWAYS) {
		lvs_fast_set_candidate(x, dir, dst, 0);
	} else {
		permit = lvs_firewall_permit_of(x->ns->fast, svc, cp);
		if (permit && lvs_fast_suffices(x, dst, LVS_OFFLOAD_PERMITTED))
			lvs_fast_set_candidate(x, dir, dst, permit);
	}
}

void lvs_fast_passed(struct lvs_ctx *x, struct lvs_conn *cp, enum lvs_dir dir, struct dst_entry *dst)
{
	if (lvs_fast_pays(x, cp, dir))
		lvs_fast_try_offload(x, cp, dir, dst);
}
