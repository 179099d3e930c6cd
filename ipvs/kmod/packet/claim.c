// SPDX-License-Identifier: GPL-2.0
/*
 * Conntrack takes a reply of full NAT for a new flow to some port of this host, so a rule for DNAT may redirect it.  This
 * hook runs between conntrack and NAT.  It leaves the state that the firewall sees as it is.
 */
#include <linux/netfilter_ipv4.h>
#include <net/netfilter/nf_conntrack.h>

#include "conn/conn.h"
#include "packet/claim.h"
#include "table/dest.h"

/* An active director also gets the replies of connections that only a peer knows. */
static bool lvs_claim_covers(struct lvs_netns *ns, u8 af, const struct nf_conntrack_tuple *t)
{
	const struct lvs_conn *cp = lvs_conn_find_out(ns, af, t->dst.protonum, t->src.u3.ip6, t->src.u.all, t->dst.u3.ip6, t->dst.u.all);

	if (cp)
		return READ_ONCE(cp->flags) & LVS_CONN_FULLNAT;
	return READ_ONCE(ns->conns.share.is_strict) &&
	       lvs_real_answers_all_active(ns, &(struct lvs_pkt){ .af = af, .proto = t->dst.protonum, .saddr = t->src.u3,
								  .sport = t->src.u.all, .daddr = t->dst.u3 });
}

static unsigned int lvs_claim_reply(void *priv, struct sk_buff *skb, const struct nf_hook_state *state)
{
	enum ip_conntrack_info info;
	struct nf_conn *ct = nf_ct_get(skb, &info);

	if (!ct || nf_ct_is_template(ct) || (info != IP_CT_NEW && info != IP_CT_ESTABLISHED) ||
	    (nf_ct_is_confirmed(ct) && !test_bit(IPS_DST_NAT_BIT, &ct->status)))
		return NF_ACCEPT;
	if (!lvs_claim_covers(priv, state->pf, &ct->tuplehash[IP_CT_DIR_ORIGINAL].tuple))
		return NF_ACCEPT;
	if (!nf_ct_is_confirmed(ct)) {
		set_bit(IPS_DST_NAT_DONE_BIT, &ct->status);
		return NF_ACCEPT;
	}
	/* A late packet to the former user of the port has made this entry. */
	nf_ct_kill(ct);
	nf_reset_ct(skb);
	return NF_ACCEPT;
}

void lvs_claim_init(struct lvs_netns *ns)
{
	enum lvs_family family;

	for (family = LVS_V4; family < LVS_FAMILIES; family++)
		ns->claim[family] = (struct nf_hook_ops){
			.hook = lvs_claim_reply, .priv = ns, .pf = family == LVS_V4 ? NFPROTO_IPV4 : NFPROTO_IPV6,
			.hooknum = NF_INET_PRE_ROUTING, .priority = NF_IP_PRI_NAT_DST - 1,
		};
}
