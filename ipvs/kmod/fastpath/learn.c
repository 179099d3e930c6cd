// SPDX-License-Identifier: GPL-2.0
/*
 * A packet that has passed the whole stack shows the way for the next ones.  So the kernel itself applies policy rules,
 * IPsec, rp_filter, multipath and the firewall.  Such a packet also asks for the hook on its device.
 */
#include <net/xfrm.h>

#include "conn/conn.h"
#include "conn/nfct.h"
#include "fastpath/conntrack.h"
#include "fastpath/firewall.h"
#include "fastpath/hooks.h"
#include "fastpath/learn.h"
#include "fastpath/way.h"
#include "packet/output.h"

/* Does a packet of @cp have a route that its way must name? */
static bool lvs_fast_needs_route(const struct lvs_conn *cp, bool reply)
{
	return reply || !lvs_route_shared(cp->ns->net, cp->dest, cp->daf, lvs_conn_fwd(cp));
}

static enum lvsd_ipvs_cause lvs_fast_learn(struct lvs_conn *cp, struct lvs_way_key key, u32 dscp, struct dst_entry *dst)
{
	u32 number = lvs_way_get(cp->ns->fast, key, lvs_fast_needs_route(cp, key.reply) ? dst : NULL);

	WRITE_ONCE(cp->way[key.reply], number | dscp);
	return number ? LVSD_IPVS_CAUSE_NONE : LVSD_IPVS_CAUSE_NO_ROOM;
}

/* ---------------------------------------------------- behind foreign hooks -- */

/* A packet on its way through foreign hooks, with the headers and next hop that it must still have after them. */
struct lvs_fast_candidate {
	const struct sk_buff *skb;
	struct lvs_next_hop hop;
	struct lvs_pkt pkt;		/* as it came */
	struct lvs_way_key key;
	u32 dscp;
	u32 size;			/* bytes used in @head */
	u8 head[sizeof(struct lvs_usual6)];
};

static DEFINE_PER_CPU(struct lvs_fast_candidate, lvs_fast_candidates);

static void lvs_fast_set_candidate(struct lvs_ctx *x, struct lvs_way_key key, const struct dst_entry *dst)
{
	struct lvs_fast_candidate *t = this_cpu_ptr(&lvs_fast_candidates);
	bool *wants_post = &x->ns->fast->wants_post[lvs_family(dst->ops->family)];

	if (unlikely(!READ_ONCE(*wants_post))) {
		WRITE_ONCE(*wants_post, true);
		lvs_fast_watch_soon(x->ns->fast);
	}
	t->skb = NULL;
	t->size = key.af == AF_INET ? sizeof(struct lvs_usual4) : sizeof(struct lvs_usual6);
	if (skb_copy_bits(x->skb, (int)x->pkt.l3, t->head, (int)t->size))
		return;
	t->skb = x->skb;
	t->hop = lvs_next_hop_of(dst);
	t->pkt = x->pkt;
	t->key = key;
	t->dscp = lvs_dscp(t->head, key.af);
	x->candidate = true;
}

void lvs_fast_wrapped(const struct sk_buff *skb, u32 size)
{
	struct lvs_fast_candidate *t = this_cpu_ptr(&lvs_fast_candidates);

	lvs_assert_packet();

	t->size = size;
	memcpy(t->head, skb->data, size);
}

/*
 * Forgets the packet.  If a rule has dropped it, another flow's packet may reuse its skb and have
 * the same outer header.
 */
void lvs_fast_sent(void)
{
	lvs_assert_packet();

	this_cpu_write(lvs_fast_candidates.skb, NULL);
}

/* Have the foreign hooks left the headers, the mark and the route unchanged? */
static bool lvs_fast_has_arrived(const struct lvs_fast_candidate *t, const struct sk_buff *skb, u8 af)
{
	u8 copy[sizeof(t->head)];
	const u8 *head = skb_header_pointer(skb, skb_network_offset(skb), (int)t->size, copy);
	struct lvs_next_hop hop;

	if (!head || memcmp(head, t->head, t->size) || skb->mark || !skb_dst(skb) || !lvs_dst_is_direct(skb_dst(skb), af))
		return false;
	hop = lvs_next_hop_of(skb_dst(skb));
	/* Our route to a server on the link has it as its gateway.  With conntrack, NAT looks the route up again. */
	if (ipv6_addr_any(&hop.gateway) && !ipv6_addr_any(&t->hop.gateway)) {
		if (af == AF_INET)
			ipv6_addr_set_v4mapped(ip_hdr(skb)->daddr, &hop.gateway);
		else
			hop.gateway = ipv6_hdr(skb)->daddr;
	}
	return lvs_next_hop_is(&hop, &t->hop);
}

static void lvs_candidate_learn(struct lvs_netns *ns, const struct lvs_fast_candidate *t, struct sk_buff *skb, u8 af)
{
	const struct lvs_pkt *p = &t->pkt;
	struct lvs_conn *cp = t->key.reply ? lvs_conn_find_out(ns, p->af, p->proto, p->saddr.ip6, p->sport, p->daddr.ip6, p->dport) :
					     lvs_conn_find_in(ns, p->af, p->proto, p->saddr.ip6, p->sport, p->daddr.ip6, p->dport);
	struct lvs_service *svc = cp && cp->dest ? rcu_dereference(cp->dest->svc) : NULL;

	if (!svc)
		return;
	if (!lvs_fast_has_arrived(t, skb, af)) {
		lvs_fast_note(svc, LVSD_IPVS_CAUSE_CHANGED);
		return;
	}
	if (READ_ONCE(cp->flags) & IP_VS_CONN_F_NFCT) {
		if (!lvs_fast_loosen_entry(skb, cp))
			return;
	} else if (lvs_fast_mode(svc) != LVSD_IPVS_FAST_ALWAYS && lvs_nfct_has_entry(ns->net, p)) {
		return;		/* lvsd has judged the rules for packets without an entry */
	}
	lvs_fast_note(svc, lvs_fast_learn(cp, t->key, t->dscp, skb_dst(skb)));
}

unsigned int lvs_fast_post(void *priv, struct sk_buff *skb, const struct nf_hook_state *state)
{
	struct lvs_fast_candidate *t;

	if (likely(this_cpu_read(lvs_fast_candidates.skb) != skb))
		return NF_ACCEPT;
	local_bh_disable();
	t = this_cpu_ptr(&lvs_fast_candidates);
	if (t->skb == skb && skb->ipvs_property)
		lvs_candidate_learn(priv, t, skb, state->pf);
	t->skb = NULL;
	local_bh_enable();
	return NF_ACCEPT;
}

/* May packets like this one skip the foreign hooks?  If so, sets *@kind. */
static bool lvs_fast_may_skip(const struct lvs_ctx *x, const struct lvs_service *svc, const struct lvs_conn *cp, u8 *kind)
{
	struct lvs_fast *f = x->ns->fast;
	u32 seq = lvs_hook_seq(x->ns->net);

	*kind = LVS_WAY_STEADY;
	if (lvs_fast_mode(svc) != LVSD_IPVS_FAST_ALWAYS) {
		if (READ_ONCE(f->known[lvs_family(cp->af)]) != seq || READ_ONCE(f->known[lvs_family(cp->daf)]) != seq ||
		    !lvs_firewall_covers(f, svc, cp))
			return false;
		if (READ_ONCE(cp->dest->permit.flags) & LVSD_IPVS_PERMIT_WHOLE && cp->proto != IPPROTO_SCTP &&
		    !(READ_ONCE(cp->flags) & IP_VS_CONN_F_NFCT))
			*kind = LVS_WAY_WHOLE;
	}
	return *kind == LVS_WAY_WHOLE || lvs_fast_is_steady(x->skb, &x->pkt, lvs_tcp_flags(x->skb, x->pkt.l4), cp);
}

/* ------------------------------------------------------- after the IP layer -- */

/* Why no packet like this one can take the fast path. */
static enum lvsd_ipvs_cause lvs_fast_obstacle(const struct lvs_ctx *x, const struct lvs_conn *cp, const struct dst_entry *dst)
{
	if (READ_ONCE(cp->flags) & (IP_VS_CONN_F_ONE_PACKET | LVS_CONN_EXTRA))
		return LVSD_IPVS_CAUSE_SERVICE;
	if (x->skb->mark)
		return LVSD_IPVS_CAUSE_CHANGED;
	if (dst_xfrm(dst) || secpath_exists(x->skb))
		return LVSD_IPVS_CAUSE_IPSEC;
	if (netif_is_l3_master(x->skb->dev) || netif_is_l3_slave(x->skb->dev) || !lvs_dst_is_direct(dst, (u8)dst->ops->family))
		return LVSD_IPVS_CAUSE_INDIRECT;
	return LVSD_IPVS_CAUSE_NONE;
}

/* Most flows of UDP end with their first answer. */
static bool lvs_fast_is_query(const struct lvs_ctx *x, const struct lvs_conn *cp, bool reply)
{
	return cp->proto == IPPROTO_UDP && (reply ? !READ_ONCE(cp->packets) && !READ_ONCE(cp->way[false]) : x->begun);
}

/* Returns why the packet has taken the whole stack. */
static enum lvsd_ipvs_cause lvs_fast_follow(struct lvs_ctx *x, const struct lvs_service *svc, struct lvs_conn *cp,
					    bool reply, struct dst_entry *dst)
{
	struct lvs_fast *f = x->ns->fast;
	struct lvs_way_key key = { .version = lvs_fast_version(f, cp->af), .iif = x->skb->dev->ifindex, .af = cp->af, .reply = reply };
	u32 end = lvs_fast_end_bit(cp->af, lvs_conn_addr(cp, LVS_VIRTUAL), cp->vport);
	enum lvsd_ipvs_cause cause = LVSD_IPVS_CAUSE_FIREWALL;
	const struct lvs_fast_device *d;

	smp_rmb();	/* pairs with lvs_fast_changed() */
	if (lvs_fast_is_clear(f, cp->af) && lvs_fast_is_clear(f, cp->daf))
		cause = lvs_routing_doubt(x->ns->net, cp->af);
	else if (x->idle > HZ || lvs_fast_is_query(x, cp, reply) || !lvs_fast_may_skip(x, svc, cp, &key.kind))
		return cause;
	if (!cause && !reply && lvs_fast_needs_route(cp, reply))
		cause = LVSD_IPVS_CAUSE_CLIENT_ROUTE;
	if (unlikely(!test_bit(end, f->ends)))
		set_bit(end, f->ends);
	d = xa_load(&f->devices, (u32)key.iif);
	if (unlikely(!d)) {
		WRITE_ONCE(f->wanted, key.iif);
		lvs_fast_watch_soon(f);
		return cause;
	}
	if (READ_ONCE(d->rests))
		return LVSD_IPVS_CAUSE_RESTING;
	/* The stack may have decided before a change. */
	if (this_cpu_ptr(d->tally)->version[lvs_family(cp->af)] != key.version || !READ_ONCE(f->routes.is_listening))
		return cause;
	if (key.kind != LVS_WAY_CLEAR) {
		lvs_fast_set_candidate(x, key, dst);
		return cause;
	}
	/* An optional policy begins to protect a flow when it gets its keys.  That makes no new version. */
	if (lvs_ipsec_policies(x->ns->net))
		key.kind = LVS_WAY_WHOLE;
	return lvs_fast_learn(cp, key, lvs_dscp(x->skb->data + x->pkt.l3, cp->af), dst) ?: cause;
}

void lvs_fast_passed(struct lvs_ctx *x, struct lvs_conn *cp, enum lvs_dir dir, struct dst_entry *dst)
{
	struct lvs_service *svc = cp->dest ? rcu_dereference(cp->dest->svc) : NULL;
	const struct sk_buff *skb = x->skb;
	bool reply = dir == LVS_DIR_OUT;

	lvs_assert_packet();

	if (lvs_fast_mode(svc) == LVSD_IPVS_FAST_NEVER || x->quoted || x->relays || x->pkt.flags != LVS_PKT_PORTS ||
	    !skb->dev || skb->dev->flags & IFF_LOOPBACK)
		return;
	/* Fragments are routed without their ports. */
	if (cp->af == AF_INET ? IPCB(skb)->frag_max_size : IP6CB(skb)->frag_max_size)
		return;
	if (reply && READ_ONCE(cp->flags) & LVS_CONN_FULLNAT && lvs_fullnat_is_narrow(cp, dst))
		return;
	if (unlikely(READ_ONCE(x->ns->fast->scanned) != lvs_hook_seq(x->ns->net)))
		lvs_fast_watch_soon(x->ns->fast);
	else
		lvs_fast_note(svc, lvs_fast_obstacle(x, cp, dst) ?: lvs_fast_follow(x, svc, cp, reply, dst));
}
