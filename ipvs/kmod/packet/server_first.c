// SPDX-License-Identifier: GPL-2.0
#include <net/netfilter/nf_conntrack.h>

#include "conn/conn.h"
#include "conn/create.h"
#include "packet/new_conn.h"
#include "packet/server_first.h"
#include "table/dest.h"
#include "table/stats.h"

/* Has the receiver asked the server at its own address?  Only connection tracking can know that. */
static bool lvs_is_direct_answer(const struct sk_buff *skb)
{
	enum ip_conntrack_info info;

	return nf_ct_get(skb, &info) && CTINFO2DIR(info) == IP_CT_DIR_REPLY;
}

static struct lvs_conn *lvs_server_first_begin(struct lvs_service *svc, struct lvs_dest *dest, const struct lvs_pkt *p)
{
	struct lvs_pkt request = { .af = p->af, .proto = p->proto, .saddr = p->daddr };
	struct lvs_conn_spec s = {
		.af = p->af, .proto = p->proto, .caddr = p->daddr.ip6, .cport = p->dport,
		.vaddr = svc->key.addr.ip6, .vport = lvs_dest_follows_range(dest) ? p->sport : svc->key.port,
		.dest = dest, .dport = p->sport, .flags = lvs_conn_flags(svc, dest, p->proto) & ~IP_VS_CONN_F_ONE_PACKET,
		.timeout = lvs_state_timeout(svc->ns, dest, IPPROTO_UDP, LVS_UDP_NORMAL),
	};
	struct lvs_conn *cp;

	/* The client has this flow with another server, which keeps it. */
	if (lvs_conn_table_find(&svc->ns->conns, &s))
		return NULL;

	if (READ_ONCE(svc->flags) & IP_VS_SVC_F_PERSISTENT)
		s.control = lvs_session_join(&request, dest, 0);
	cp = lvs_conn_new(svc->ns, &s);
	if (!cp) {
		if (s.control)
			lvs_control_put(s.control);
		return NULL;
	}
	lvs_count_conn(dest);
	return lvs_template_publish(cp);
}

struct lvs_conn *lvs_server_first(struct lvs_ctx *x)
{
	struct lvs_service *svc;
	struct lvs_dest *dest;
	struct lvs_conn *cp;

	lvs_assert_packet();

	/* Port 0 is that of a template. */
	if (x->pkt.proto != IPPROTO_UDP || !x->pkt.dport || lvs_is_direct_answer(x->skb))
		return NULL;
	dest = lvs_real_find_sender(x->ns, &x->pkt);
	svc = dest ? rcu_dereference(dest->svc) : NULL;
	cp = svc ? lvs_server_first_begin(svc, dest, &x->pkt) : NULL;

	/* Another CPU may just have given the flow to another server. */
	if (!cp || cp->dest != dest)
		return NULL;
	lvs_sync_new_flow(svc, cp);
	return cp;
}
