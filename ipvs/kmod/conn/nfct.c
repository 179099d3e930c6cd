// SPDX-License-Identifier: GPL-2.0
/*
 * IPVS and the kernel's connection tracking.  If net.ipv4.vs.conntrack is off,
 * our packets are not tracked.  If it is on, we change the entry of a NAT'ed
 * connection before it is confirmed, so that it expects replies from the server.
 */
#include <net/netfilter/nf_conntrack.h>
#include <net/netfilter/nf_conntrack_core.h>
#include <net/netfilter/nf_conntrack_zones.h>
#include <net/netfilter/nf_nat.h>

#include "conn/listing.h"
#include "conn/nfct.h"
#include "lib/parse.h"

u32 lvs_nfct_wanted(const struct lvs_netns *ns)
{
	return READ_ONCE(ns->sysctl.conntrack) ? IP_VS_CONN_F_NFCT : 0;
}

/* The entry of the packet, or NULL.  A rule can attach a template instead, which many flows share. */
static struct nf_conn *lvs_nfct_entry(const struct sk_buff *skb, enum ip_conntrack_info *info)
{
	struct nf_conn *ct = nf_ct_get(skb, info);

	return ct && !nf_ct_is_template(ct) ? ct : NULL;
}

bool lvs_nfct_is_old(const struct sk_buff *skb, const struct lvs_conn *cp)
{
	enum ip_conntrack_info info;
	struct nf_conn *ct;

	if (!(READ_ONCE(cp->flags) & IP_VS_CONN_F_NFCT))
		return false;
	ct = lvs_nfct_entry(skb, &info);
	return ct && nf_ct_is_confirmed(ct);
}

/* The unconfirmed conntrack entry that this packet has created, if the connection is tracked. */
static struct nf_conn *lvs_nfct_new(const struct sk_buff *skb, const struct lvs_conn *cp)
{
	enum ip_conntrack_info info;
	struct nf_conn *ct;

	if (!(READ_ONCE(cp->flags) & IP_VS_CONN_F_NFCT))
		return NULL;
	ct = lvs_nfct_entry(skb, &info);
	if (!ct || nf_ct_is_confirmed(ct) || nf_ct_is_dying(ct) ||
	    CTINFO2DIR(info) != IP_CT_DIR_ORIGINAL)
		return NULL;
	return ct;
}

/*
 * Keeps rules for source NAT away from an entry of full NAT.  The kernel would translate the answers back to the original
 * source, and we would not find their connection.  Without an attribute, this hook makes a null binding, as it does for
 * ctnetlink.  nf_nat_alloc_null_binding() would make us depend on nf_nat.
 */
static void lvs_nfct_bind_source(struct nf_conn *ct, const struct lvs_conn *cp)
{
	const struct nf_nat_hook *nat = rcu_dereference(nf_nat_hook);

	if (nat && READ_ONCE(cp->flags) & LVS_CONN_FULLNAT && !nf_nat_initialized(ct, NF_NAT_MANIP_SRC))
		nat->parse_nat_setup(ct, NF_NAT_MANIP_SRC, NULL);
}

void lvs_nfct_alter(struct sk_buff *skb, const struct lvs_conn *cp)
{
	struct nf_conn *ct = lvs_nfct_new(skb, cp);
	struct nf_conntrack_tuple reply;

	if (!ct)
		return;
	reply = ct->tuplehash[IP_CT_DIR_REPLY].tuple;
	lvs_conn_end(cp, LVS_REAL, &reply.src.u3);
	if (lvs_proto_has_ports(reply.dst.protonum))
		reply.src.u.tcp.port = cp->dport;
	if (READ_ONCE(cp->flags) & LVS_CONN_FULLNAT) {
		reply.dst.u3 = lvs_fullnat(cp)->pool->key.source;
		reply.dst.u.tcp.port = cp->sport;
	}
	nf_conntrack_alter_reply(ct, &reply);
	lvs_nfct_bind_source(ct, cp);
}

/* The server sent the first packet: this is a data connection, or conntrack has lost the entry. */
void lvs_nfct_alter_reply(struct sk_buff *skb, const struct lvs_conn *cp)
{
	struct nf_conn *ct = lvs_nfct_new(skb, cp);
	struct nf_conntrack_tuple reply;

	if (!ct)
		return;
	reply = ct->tuplehash[IP_CT_DIR_REPLY].tuple;
	lvs_conn_end(cp, LVS_VIRTUAL, &reply.dst.u3);
	if (lvs_proto_has_ports(reply.dst.protonum))
		reply.dst.u.tcp.port = cp->vport;
	if (READ_ONCE(cp->flags) & LVS_CONN_FULLNAT) {
		lvs_conn_end(cp, LVS_CLIENT, &reply.src.u3);
		reply.src.u.tcp.port = cp->cport;
	}
	nf_conntrack_alter_reply(ct, &reply);
	lvs_nfct_bind_source(ct, cp);
}

void lvs_nfct_loosen(struct sk_buff *skb)
{
	enum ip_conntrack_info info;
	struct nf_conn *ct = lvs_nfct_entry(skb, &info);
	unsigned int dir;

	if (!ct || nf_ct_protonum(ct) != IPPROTO_TCP)
		return;
	spin_lock_bh(&ct->lock);
	for (dir = 0; dir < IP_CT_DIR_MAX; dir++)
		ct->proto.tcp.seen[dir].flags |= IP_CT_TCP_FLAG_BE_LIBERAL;
	spin_unlock_bh(&ct->lock);
}

/* The next flow on these ports must not find the old translation. */
void lvs_nfct_forget(struct lvs_conn *cp)
{
	struct nf_conntrack_tuple tuple = {};
	struct nf_conntrack_tuple_hash *h;
	struct nf_conn *ct;

	lvs_assert_packet();

	if (!(cp->flags & IP_VS_CONN_F_NFCT) || cp->flags & IP_VS_CONN_F_TEMPLATE ||
	    READ_ONCE(cp->ns->dying))
		return;
	tuple.src.l3num = cp->af;
	tuple.dst.protonum = cp->proto;
	tuple.dst.dir = IP_CT_DIR_ORIGINAL;
	lvs_conn_end(cp, LVS_CLIENT, &tuple.src.u3);
	lvs_conn_end(cp, LVS_VIRTUAL, &tuple.dst.u3);
	tuple.src.u.tcp.port = cp->cport;
	tuple.dst.u.tcp.port = cp->vport;
	h = nf_conntrack_find_get(cp->ns->net, &nf_ct_zone_dflt, &tuple);
	if (!h)
		return;
	ct = nf_ct_tuplehash_to_ctrack(h);
	nf_ct_kill(ct);
	nf_ct_put(ct);
}

bool lvs_nfct_has_entry(struct net *net, const struct lvs_pkt *pkt)
{
	size_t size = pkt->af == AF_INET ? sizeof(struct in_addr) : sizeof(struct in6_addr);
	struct nf_conntrack_tuple tuple = {};
	struct nf_conntrack_tuple_hash *h;

	lvs_assert_packet();

	tuple.src.l3num = pkt->af;
	tuple.dst.protonum = pkt->proto;
	memcpy(&tuple.src.u3, &pkt->saddr, size);
	memcpy(&tuple.dst.u3, &pkt->daddr, size);
	tuple.src.u.all = pkt->sport;
	tuple.dst.u.all = pkt->dport;
	h = nf_conntrack_find_get(net, &nf_ct_zone_dflt, &tuple);
	if (h)
		nf_ct_put(nf_ct_tuplehash_to_ctrack(h));
	return h;
}
