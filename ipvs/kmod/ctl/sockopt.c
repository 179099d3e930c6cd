// SPDX-License-Identifier: GPL-2.0
/*
 * The old interface of IPVS: getsockopt(2) on an IPv4 socket.  collectd reads its numbers here.
 * It shows only IPv4 services and their IPv4 servers, in the structs of <linux/ip_vs.h>.
 * Every change by setsockopt(2) is refused.
 *
 * A reply is built in zeroed kernel memory, and copied to the caller after ns->lock is released.
 * So no padding leaks, and a caller's page fault cannot block the namespace.
 */
#include <linux/uaccess.h>
#include <net/sock.h>

#include "conn/listing.h"
#include "ctl/sockopt.h"
#include "sync/daemon.h"
#include "table/service.h"
#include "table/stats.h"

enum { LVS_VERSION_TEXT = 64 };

/* The replies that have no table. */
union lvs_sockopt_reply {
	char version[LVS_VERSION_TEXT];
	struct ip_vs_getinfo info;
	struct ip_vs_service_entry service;
	struct ip_vs_timeout_user timeouts;
	struct ip_vs_daemon_user daemons[2];	/* master, backup */
};

/* ------------------------------------------------------------------- objects */

static void lvs_sockopt_stats(struct ip_vs_stats_user *to, const struct lvs_stats *s)
{
	to->conns = (u32)s->counts.conns;
	to->inpkts = (u32)s->counts.inpkts;
	to->outpkts = (u32)s->counts.outpkts;
	to->inbytes = s->counts.inbytes;
	to->outbytes = s->counts.outbytes;
	to->cps = (u32)s->rates.cps;
	to->inpps = (u32)s->rates.inpps;
	to->outpps = (u32)s->rates.outpps;
	to->inbps = (u32)s->rates.inbps;
	to->outbps = (u32)s->rates.outbps;
}

static void lvs_sockopt_service(struct ip_vs_service_entry *to, struct lvs_service *svc)
{
	struct lvs_stats stats;

	lockdep_assert_held(&svc->ns->lock);

	/* Stock shows a service with a firewall mark as TCP. */
	to->protocol = svc->key.fwmark ? IPPROTO_TCP : svc->key.proto;
	to->addr = svc->key.addr.ip;
	to->port = svc->key.port;
	to->fwmark = svc->key.fwmark;
	strscpy_pad(to->sched_name, lvs_sched_name(&svc->pool), sizeof(to->sched_name));
	to->flags = svc->flags;
	to->timeout = svc->timeout / HZ;
	to->netmask = (__force __be32)svc->netmask;
	to->num_dests = svc->pool.n_servers;
	lvs_service_stats(svc, &stats);
	lvs_sockopt_stats(&to->stats, &stats);
}

static void lvs_sockopt_dest(struct ip_vs_dest_entry *to, struct lvs_dest *dest)
{
	const struct lvs_server *s = &dest->server;
	struct lvs_stats stats;

	lockdep_assert_held(&dest->ns->lock);

	to->addr = s->addr.ip;
	to->port = s->port;
	to->conn_flags = dest->conn_flags | IP_VS_CONN_F_INACTIVE;
	to->weight = s->weight;
	to->u_threshold = dest->u_threshold;
	to->l_threshold = dest->l_threshold;
	to->activeconns = (u32)atomic_read(&s->active);
	to->inactconns = (u32)max(lvs_server_inactive(s), 0);
	to->persistconns = (u32)atomic_read(&s->templates);
	lvs_dest_stats(dest, &stats);
	lvs_sockopt_stats(&to->stats, &stats);
}

static struct lvs_service *lvs_sockopt_find(struct lvs_netns *ns, u16 proto, __be32 addr, __be16 port, u32 fwmark)
{
	struct lvs_svc_key key;

	lockdep_assert_held(&ns->lock);

	memset(&key, 0, sizeof(key));
	key.af = AF_INET;
	key.fwmark = fwmark;
	if (!fwmark) {
		key.proto = proto;
		key.addr.ip = addr;
		key.port = port;
	}
	return lvs_service_find(ns, &key);
}

/* -------------------------------------------------------------------- tables */

/* Room for the @wanted entries of @size bytes, but for no more than the @present ones. */
static void *lvs_sockopt_table(u32 wanted, u32 present, size_t size, u32 *room)
{
	*room = min(wanted, present);
	return kvcalloc(*room, size, GFP_KERNEL_ACCOUNT | __GFP_NOWARN);
}

/* Copies @size bytes of @table, which may be NULL for want of memory, and frees it. */
static int lvs_sockopt_send_table(void __user *to, void *table, size_t size)
{
	int err = !table ? -ENOMEM : copy_to_user(to, table, size) ? -EFAULT : 0;

	kvfree(table);
	return err;
}

/* As in stock, the reply does not say how many entries were written. */
static int lvs_sockopt_services(struct lvs_netns *ns, struct ip_vs_get_services __user *user, size_t len)
{
	struct ip_vs_service_entry *table;
	struct ip_vs_get_services get;
	struct lvs_service *svc;
	u32 room, n = 0, id = 0;

	if (len < sizeof(get))
		return -EINVAL;
	if (copy_from_user(&get, user, sizeof(get)))
		return -EFAULT;
	if (len != struct_size(&get, entrytable, get.num_services))
		return -EINVAL;
	mutex_lock(&ns->lock);
	table = lvs_sockopt_table(get.num_services, ns->n_services[LVS_V4], sizeof(*table), &room);
	while (table && n < room && (svc = lvs_service_next(ns, &id))) {
		if (svc->key.af == AF_INET)
			lvs_sockopt_service(&table[n++], svc);
		cond_resched();
	}
	mutex_unlock(&ns->lock);
	return lvs_sockopt_send_table(user->entrytable, table, n * sizeof(*table));
}

static int lvs_sockopt_dests(struct lvs_netns *ns, struct ip_vs_get_dests __user *user, size_t len)
{
	struct ip_vs_dest_entry *table;
	struct ip_vs_get_dests get;
	struct lvs_service *svc;
	struct lvs_server *s;
	u32 room, n = 0;

	if (len < sizeof(get))
		return -EINVAL;
	if (copy_from_user(&get, user, sizeof(get)))
		return -EFAULT;
	if (len != struct_size(&get, entrytable, get.num_dests))
		return -EINVAL;
	mutex_lock(&ns->lock);
	svc = lvs_sockopt_find(ns, get.protocol, get.addr, get.port, get.fwmark);
	if (!svc) {
		mutex_unlock(&ns->lock);
		return -ESRCH;
	}
	table = lvs_sockopt_table(get.num_dests, svc->pool.n_servers, sizeof(*table), &room);
	list_for_each_entry(s, &svc->pool.servers, list) {
		if (!table || n == room)
			break;
		if (s->af == AF_INET)
			lvs_sockopt_dest(&table[n++], lvs_dest_of(s));
		cond_resched();
	}
	mutex_unlock(&ns->lock);
	return lvs_sockopt_send_table(user->entrytable, table, n * sizeof(*table));
}

/* ----------------------------------------------------- replies of fixed size */

static void lvs_sockopt_daemon(struct ip_vs_daemon_user *to, struct lvs_netns *ns, enum lvs_sync_role role)
{
	struct lvs_sync_cfg cfg;

	if (!lvs_sync_get(ns, role, &cfg))
		return;
	to->state = role == LVS_SYNC_MASTER ? IP_VS_STATE_MASTER : IP_VS_STATE_BACKUP;
	strscpy_pad(to->mcast_ifn, cfg.ifname, sizeof(to->mcast_ifn));
	to->syncid = (int)cfg.id;
}

/* The size of the buffer that @cmd needs; 0: there is no such command. */
static size_t lvs_sockopt_size(int cmd)
{
	switch (cmd) {
	case IP_VS_SO_GET_VERSION:
		return sizeof_field(union lvs_sockopt_reply, version);
	case IP_VS_SO_GET_INFO:
		return sizeof_field(union lvs_sockopt_reply, info);
	case IP_VS_SO_GET_SERVICE:
		return sizeof_field(union lvs_sockopt_reply, service);
	case IP_VS_SO_GET_TIMEOUT:
		return sizeof_field(union lvs_sockopt_reply, timeouts);
	case IP_VS_SO_GET_DAEMON:
		return sizeof_field(union lvs_sockopt_reply, daemons);
	default:
		return 0;
	}
}

/* @e names a service, and gets its entry. */
static int lvs_sockopt_one_service(struct lvs_netns *ns, struct ip_vs_service_entry *e)
{
	struct lvs_service *svc;

	mutex_lock(&ns->lock);
	svc = lvs_sockopt_find(ns, e->protocol, e->addr, e->port, e->fwmark);
	if (svc)
		lvs_sockopt_service(e, svc);
	mutex_unlock(&ns->lock);
	return svc ? 0 : -ESRCH;
}

static void lvs_sockopt_timeouts(struct ip_vs_timeout_user *to, struct lvs_netns *ns)
{
	struct lvs_timeouts t;

	mutex_lock(&ns->lock);
	lvs_timeouts_get(ns, &t);
	mutex_unlock(&ns->lock);
	to->tcp_timeout = t.tcp;
	to->tcp_fin_timeout = t.tcp_fin;
	to->udp_timeout = t.udp;
}

/* Only IP_VS_SO_GET_VERSION changes *@len. */
static int lvs_sockopt_fixed(struct lvs_netns *ns, int cmd, void __user *user, int *len)
{
	size_t size = lvs_sockopt_size(cmd);
	union lvs_sockopt_reply reply;

	if (!size || (size_t)*len < size)
		return -EINVAL;
	memset(&reply, 0, sizeof(reply));
	switch (cmd) {
	case IP_VS_SO_GET_VERSION:
		*len = 1 + scnprintf(reply.version, size, "IP Virtual Server version %d.%d.%d (size=%u)",
				     NVERSION(IP_VS_VERSION_CODE), lvs_conn_buckets(ns));
		size = (size_t)*len;
		break;
	case IP_VS_SO_GET_INFO:
		reply.info.version = IP_VS_VERSION_CODE;
		reply.info.size = lvs_conn_buckets(ns);
		reply.info.num_services = READ_ONCE(ns->n_services[LVS_V4]);
		break;
	case IP_VS_SO_GET_SERVICE:
		if (copy_from_user(&reply.service, user, sizeof(reply.service)))
			return -EFAULT;
		if (lvs_sockopt_one_service(ns, &reply.service))
			return -ESRCH;
		break;
	case IP_VS_SO_GET_TIMEOUT:
		lvs_sockopt_timeouts(&reply.timeouts, ns);
		break;
	case IP_VS_SO_GET_DAEMON:
		lvs_sockopt_daemon(&reply.daemons[0], ns, LVS_SYNC_MASTER);
		lvs_sockopt_daemon(&reply.daemons[1], ns, LVS_SYNC_BACKUP);
		break;
	}
	return copy_to_user(user, &reply, size) ? -EFAULT : 0;
}

/* ----------------------------------------------------------------- the calls */

static int lvs_sockopt_get(struct sock *sk, int cmd, void __user *user, int *len)
{
	struct lvs_netns *ns = lvs_netns(sock_net(sk));

	if (!ns_capable(sock_net(sk)->user_ns, CAP_NET_ADMIN))
		return -EPERM;
	if (*len < 0)
		return -EINVAL;
	if (cmd == IP_VS_SO_GET_SERVICES)
		return lvs_sockopt_services(ns, user, (size_t)*len);
	if (cmd == IP_VS_SO_GET_DESTS)
		return lvs_sockopt_dests(ns, user, (size_t)*len);
	return lvs_sockopt_fixed(ns, cmd, user, len);
}

static int lvs_sockopt_set(struct sock *sk, int cmd, sockptr_t arg, unsigned int len)
{
	if (!ns_capable(sock_net(sk)->user_ns, CAP_NET_ADMIN))
		return -EPERM;
	pr_warn_once("IPVS: this module cannot be configured by setsockopt(); use netlink, as ipvsadm does\n");
	return -EOPNOTSUPP;
}

static struct nf_sockopt_ops lvs_sockopt_ops = {
	.pf = PF_INET,
	.set_optmin = IP_VS_BASE_CTL,
	.set_optmax = IP_VS_SO_SET_MAX + 1,
	.set = lvs_sockopt_set,
	.get_optmin = IP_VS_BASE_CTL,
	.get_optmax = IP_VS_SO_GET_MAX + 1,
	.get = lvs_sockopt_get,
	.owner = THIS_MODULE,
};

int lvs_sockopt_init(void)
{
	return nf_register_sockopt(&lvs_sockopt_ops);
}

void lvs_sockopt_exit(void)
{
	nf_unregister_sockopt(&lvs_sockopt_ops);
}
