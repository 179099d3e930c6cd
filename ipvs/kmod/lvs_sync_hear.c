// SPDX-License-Identifier: GPL-2.0
/*
 * A backup makes connections from the records of a master.
 *
 * Anybody on the network can send such datagrams.  lvs_sync_wire.c checks them.  A record can only
 * name a server that a service here has, and is forwarded as that server is.  conn_max counts
 * these connections, too.  Records for servers that are not there are counted and forgotten.
 */
#include <linux/net.h>
#include <net/sock.h>

#include "lvs_sync.h"

enum {
	LVS_HEAR_BATCH = 64,		/* datagrams, before others have their turn */
	LVS_HEARD_TIMEOUT = 180,	/* s, if the record has none */
};

/* ------------------------------------------------------------------ servers -- */

/* The server's own port is not in a template for all ports. */
static struct lvs_dest *lvs_heard_dest_by_addr(struct lvs_service *svc, const struct lvs_sync_record *r)
{
	struct lvs_server *s;

	list_for_each_entry_rcu(s, &svc->pool.servers, list)
		if (s->af == r->af && !memcmp(&s->addr, &r->daddr, sizeof(s->addr)))
			return lvs_dest_of(s);
	return NULL;
}

/* A server with port 0 has that of the service. */
static struct lvs_dest *lvs_heard_dest_of(struct lvs_service *svc, const struct lvs_sync_record *r)
{
	struct lvs_dest_key key = { .af = r->af, .port = r->dport, .addr = r->daddr };
	struct lvs_dest *dest;

	if (!r->dport)
		return lvs_heard_dest_by_addr(svc, r);
	dest = lvs_dest_find(svc, &key);
	if (dest)
		return dest;
	/* FTP's data connections go to other ports of the server. */
	key.port = svc->key.port;
	dest = key.port ? lvs_dest_find(svc, &key) : NULL;
	if (dest)
		return dest;
	key.port = 0;
	return lvs_dest_find(svc, &key);
}

static struct lvs_service *lvs_heard_service(struct lvs_netns *ns, const struct lvs_sync_record *r)
{
	struct lvs_service *svc = lvs_service_for(ns, r->af, r->fwmark, r->proto, r->vaddr.ip6, r->vport);

	if (svc || !(r->flags & IP_VS_CONN_F_TEMPLATE) || r->vport)
		return svc;
	return lvs_service_for(ns, r->af, 0, r->proto, r->vaddr.ip6, htons(21));
}

static struct lvs_dest *lvs_heard_dest(struct lvs_netns *ns, const struct lvs_sync_record *r)
{
	struct lvs_service *svc = lvs_heard_service(ns, r);

	return svc ? lvs_heard_dest_of(svc, r) : NULL;
}

/* -------------------------------------------------------------- connections -- */

/* The record may be about a connection that others have replaced here: then the news of its end is late. */
static bool lvs_heard_is_late(const struct lvs_sync_record *r)
{
	return r->flags & IP_VS_CONN_F_INACTIVE && !(r->flags & IP_VS_CONN_F_TEMPLATE) &&
	       r->proto != IPPROTO_UDP;
}

static struct lvs_conn *lvs_heard_make(struct lvs_netns *ns, const struct lvs_conn_spec *s)
{
	struct lvs_conn *cp = lvs_conn_new(ns, s);

	return cp ? lvs_template_publish(cp) : NULL;
}

/* [packet] The connection of @s, with that server. */
static struct lvs_conn *lvs_heard_conn(struct lvs_netns *ns, const struct lvs_sync_record *r,
				       const struct lvs_conn_spec *s)
{
	struct lvs_conn *cp = lvs_conns_find(&ns->conns, s);

	if (!cp || (cp->dest == s->dest && cp->dport == s->dport))
		return cp ?: lvs_heard_make(ns, s);
	if (lvs_heard_is_late(r))
		return NULL;
	if (s->flags & IP_VS_CONN_F_TEMPLATE)
		lvs_template_invalidate(cp);
	else if (!lvs_conn_kill(cp))
		return NULL;
	return lvs_heard_make(ns, s);
}

static u32 lvs_heard_flags(const struct lvs_netns *ns, const struct lvs_sync_record *r,
			   const struct lvs_dest *dest)
{
	u32 flags = READ_ONCE(dest->conn_flags);

	if (r->flags & IP_VS_CONN_F_TEMPLATE)
		return IP_VS_CONN_F_SYNC | IP_VS_CONN_F_TEMPLATE | (flags & IP_VS_CONN_F_FWD_MASK);
	return IP_VS_CONN_F_SYNC | flags | lvs_nfct_wanted(ns);
}

/* [packet] False: there is no such server. */
static bool lvs_heard(struct lvs_netns *ns, const struct lvs_sync_record *r)
{
	const struct lvs_pkt pkt = { .af = r->af, .proto = r->proto, .dport = r->vport };
	struct lvs_dest *dest = lvs_heard_dest(ns, r);
	struct lvs_conn_spec s = {
		.af = r->af, .proto = r->proto, .cport = r->cport, .vport = r->vport, .dport = r->dport,
		.caddr = r->caddr.ip6, .vaddr = r->vaddr.ip6, .dest = dest,
		.timeout = (min_t(u32, r->timeout, LVS_MAX_TIMEOUT) ?: LVS_HEARD_TIMEOUT) * HZ,
	};
	char engine[IP_VS_PENAME_MAXLEN + 1] = "";
	struct lvs_call call = { .engine = engine, .text = r->key, .len = r->key_len };
	struct lvs_conn *cp;

	if (!dest || !(READ_ONCE(dest->server.flags) & LVS_SERVER_AVAILABLE))
		return false;
	s.flags = lvs_heard_flags(ns, r, dest);
	if (r->key_len) {
		memcpy(engine, r->engine, r->engine_len);
		call.hash = lvs_call_hash(ns, r->key, r->key_len);
		s.call = &call;
	} else if (!(s.flags & IP_VS_CONN_F_TEMPLATE)) {
		s.helper = lvs_helper_wants(&pkt, dest);
	}
	cp = lvs_heard_conn(ns, r, &s);
	if (cp)
		lvs_conn_heard(cp, r->state, s.timeout);
	return true;
}

/* ---------------------------------------------------------------- datagrams -- */

static void lvs_sync_heard(struct lvs_sync *s, const u8 *data, u32 len)
{
	struct lvs_synced *n = &s->ns->synced;
	struct lvs_sync_record r;
	struct lvs_sync_reader in;
	int more;

	switch (lvs_sync_open(&in, data, len, (u8)s->cfg.id)) {
	case LVS_SYNC_BAD:
		atomic_long_inc(&n->broken);
		return;
	case LVS_SYNC_FOREIGN:
		atomic_long_inc(&n->foreign);
		return;
	case LVS_SYNC_GOOD:
		break;
	}
	while ((more = lvs_sync_next(&in, &r)) > 0) {
		bool known;

		local_bh_disable();
		rcu_read_lock();
		known = lvs_heard(s->ns, &r);
		rcu_read_unlock();
		local_bh_enable();
		atomic_long_inc(known ? &n->heard : &n->unknown);
	}
	atomic_long_add(in.skipped, &n->unknown);
	if (more < 0)
		atomic_long_inc(&n->broken);
}

void lvs_sync_hear_run(struct work_struct *work)
{
	struct lvs_sync_lane *lane = container_of(to_delayed_work(work), struct lvs_sync_lane, work);
	struct kvec vec = { .iov_base = lane->data, .iov_len = lane->sync->cfg.maxlen };
	unsigned int i;
	int len;

	for (i = 0; i < LVS_HEAR_BATCH; i++) {
		struct msghdr msg = {};

		len = kernel_recvmsg(lane->sock, &msg, &vec, 1, vec.iov_len, MSG_DONTWAIT);
		if (len == -EAGAIN)
			return;
		/* Other errors are of one datagram: its checksum, or an ICMP error. */
		if (len >= 0)
			lvs_sync_heard(lane->sync, lane->data, (u32)len);
		cond_resched();
	}
	queue_delayed_work(lvs_wq, &lane->work, 0);
}
