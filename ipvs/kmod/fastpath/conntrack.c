// SPDX-License-Identifier: GPL-2.0
/*
 * Conntrack sees one packet a second of a flow on the fast path.  It must neither call that packet
 * invalid nor remove the entry earlier than it would with all packets.
 */
#include <net/netfilter/nf_conntrack.h>
#include <net/netfilter/nf_conntrack_acct.h>
#include <net/netfilter/nf_conntrack_helper.h>
#include <net/netfilter/nf_conntrack_l4proto.h>
#include <net/netfilter/nf_conntrack_timeout.h>

#include "fastpath/conntrack.h"

/*
 * Turns the window check off, and makes conntrack learn the windows anew from the next packets.
 * Otherwise it would take a reset for an old one, and wait for acknowledgements that it has missed.
 */
static bool lvs_fast_loosen_tcp(struct nf_conn *ct)
{
	struct ip_ct_tcp_state *side;
	bool is_established;

	spin_lock(&ct->lock);
	is_established = ct->proto.tcp.state == TCP_CONNTRACK_ESTABLISHED;
	for (side = ct->proto.tcp.seen; is_established && side < ct->proto.tcp.seen + IP_CT_DIR_MAX; side++) {
		side->flags |= IP_CT_TCP_FLAG_BE_LIBERAL;
		side->flags &= ~(IP_CT_TCP_FLAG_MAXACK_SET | IP_CT_TCP_FLAG_DATA_UNACKNOWLEDGED);
		side->td_maxwin = 0;
	}
	spin_unlock(&ct->lock);
	return is_established;
}

bool lvs_fast_loosen_entry(const struct sk_buff *skb, const struct lvs_conn *cp)
{
	const unsigned long telling = IPS_ASSURED | IPS_NAT_MASK | IPS_SEQ_ADJUST | IPS_DYING | IPS_FIXED_TIMEOUT;
	enum ip_conntrack_info info;
	struct nf_conn *ct = nf_ct_get(skb, &info);
	const unsigned int *timeouts;
	unsigned long timeout;

	/* Without NAT, conntrack sees one direction only. */
	if (!ct || (info != IP_CT_ESTABLISHED && info != IP_CT_ESTABLISHED_REPLY) ||
	    lvs_conn_fwd(cp) != IP_VS_CONN_F_MASQ)
		return false;
	if ((READ_ONCE(ct->status) & telling) != IPS_ASSURED || nfct_help(ct) || nf_conn_acct_find(ct))
		return false;
	if (nf_ct_protonum(ct) == IPPROTO_UDP) {
		timeout = nf_ct_expires(ct);
	} else if (nf_ct_protonum(ct) == IPPROTO_TCP && lvs_fast_loosen_tcp(ct)) {
		/* Conntrack has chosen a short timeout if this packet has data. */
		timeouts = nf_ct_timeout_lookup(ct) ?: nf_tcp_pernet(nf_ct_net(ct))->timeouts;
		timeout = timeouts[TCP_CONNTRACK_ESTABLISHED];
	} else {
		return false;
	}
	/* The last packet on this way comes up to a second later. */
	WRITE_ONCE(ct->timeout, nfct_time_stamp + (u32)min_t(unsigned long, timeout + HZ, INT_MAX));
	return true;
}
