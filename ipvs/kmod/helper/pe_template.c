// SPDX-License-Identifier: GPL-2.0
/*
 * Services with a persistence engine (table/pe.h).  The key of their templates includes the
 * key that the engine finds in the packet.  A server behind NAT may start a call itself,
 * and with one-packet scheduling all its replies look like new calls.  Such a datagram
 * leaves with the virtual address as its source.
 */
#include <linux/module.h>

#include "conn/conn.h"
#include "conn/create.h"
#include "helper/hooks.h"
#include "packet/drop.h"
#include "packet/new_conn.h"
#include "packet/xmit.h"
#include "table/dest.h"
#include "table/stats.h"

/* The service that has the sender as a server.  *@dest is that server. */
static struct lvs_service *lvs_pe_service(struct lvs_ctx *x, struct lvs_dest **dest)
{
	struct lvs_service *svc;

	*dest = lvs_real_find_with_pe(x->ns, x->pkt.af, x->pkt.proto, x->pkt.saddr.ip6, x->pkt.sport);
	svc = *dest ? rcu_dereference((*dest)->svc) : NULL;
	return svc && !svc->key.fwmark && svc->key.port ? svc : NULL;
}

/* Gets a template that sends the client's later requests to the server that started the call. */
static struct lvs_conn *lvs_pe_template(struct lvs_ctx *x, struct lvs_service *svc,
					struct lvs_dest *dest, const struct lvs_pe_key *call)
{
	union nf_inet_addr client;
	struct lvs_conn_spec s = {
		.af = x->pkt.af, .proto = x->pkt.proto, .vport = svc->key.port,
		.dport = dest->server.port, .caddr = client.ip6, .vaddr = svc->key.addr.ip6,
		.dest = dest, .timeout = READ_ONCE(svc->timeout), .call = call,
		.flags = IP_VS_CONN_F_TEMPLATE |
			 (READ_ONCE(dest->conn_flags) & IP_VS_CONN_F_FWD_MASK),
	};
	struct lvs_conn *tmpl;

	lvs_apply_netmask(&client, &x->pkt.daddr, x->pkt.af, READ_ONCE(svc->netmask));
	tmpl = lvs_conn_table_find(&x->ns->conns, &s);
	if (tmpl && tmpl->dest != dest) {
		lvs_template_invalidate(tmpl);
		tmpl = NULL;
	}
	if (!tmpl)
		tmpl = lvs_conn_new(x->ns, &s);
	if (tmpl && !(READ_ONCE(tmpl->flags) & IP_VS_CONN_F_HASHED))
		tmpl = lvs_template_publish(tmpl);
	return tmpl && lvs_control_get(tmpl, s.timeout) ? tmpl : NULL;
}

/* The client's port may have a connection to another server.  The new one replaces it. */
static struct lvs_conn *lvs_pe_publish(struct lvs_conn *cp, const struct lvs_conn_spec *s)
{
	struct lvs_conn *old = lvs_conn_table_find(&cp->ns->conns, s);

	if (old)
		lvs_conn_kill(old);
	return lvs_template_publish(cp);
}

bool lvs_pe_reply(struct lvs_ctx *x, unsigned int *verdict)
{
	struct lvs_conn_spec s = {
		.af = x->pkt.af, .proto = x->pkt.proto,
		.cport = x->pkt.dport, .dport = x->pkt.sport, .caddr = x->pkt.daddr.ip6,
		.timeout = READ_ONCE(x->ns->timeout[LVS_ROW_UDP][LVS_UDP_NORMAL]),
	};
	struct lvs_service *svc;
	const struct lvs_pe *pe;
	struct lvs_pe_key call;
	struct lvs_conn *cp;

	/* A datagram for this host is no call.  It may answer a health check. */
	if (x->pkt.proto != IPPROTO_UDP || x->hook == NF_INET_LOCAL_IN)
		return false;
	svc = lvs_pe_service(x, &s.dest);
	pe = svc ? rcu_dereference(svc->pe) : NULL;
	if (!pe || !lvs_pe_key_find(x, pe, &call))
		return false;
	s.control = lvs_pe_template(x, svc, s.dest, &call);
	if (!s.control)
		return false;
	s.vport = svc->key.port;
	s.vaddr = svc->key.addr.ip6;
	s.flags = lvs_conn_flags(svc, s.dest, s.proto);
	cp = lvs_conn_new(x->ns, &s);
	if (!cp) {
		lvs_control_put(s.control);
		return false;
	}
	lvs_count_conn(s.dest);
	if (!(s.flags & IP_VS_CONN_F_ONE_PACKET))
		cp = lvs_pe_publish(cp, &s);
	/* Another CPU may just have given the port to another server. */
	*verdict = cp->dest == s.dest ? lvs_reply(x, cp) : lvs_drop(x, SKB_DROP_REASON_NO_SOCKET);
	if (s.flags & IP_VS_CONN_F_ONE_PACKET)
		lvs_conn_discard(cp);
	return true;
}
