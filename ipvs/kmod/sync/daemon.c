// SPDX-License-Identifier: GPL-2.0
/* Starts and stops master and backup: sync.h. */
#include <linux/igmp.h>
#include <linux/module.h>
#include <linux/net.h>
#include <net/sock.h>

#include "sync/daemon.h"
#include "sync/master.h"
#include "sync/peers.h"
#include "sync/receive.h"
#include "sync/socket.h"
#include "sync/sync.h"
#include "table/service.h"

enum {
	LVS_SYNC_PORTS = 64,
	LVS_SYNC_GROUP = 0xe0000051,	/* 224.0.0.81 */
	LVS_SYNC_MTU = 1500,
	LVS_SYNC_BACKUP_LEAST = 1024,
};

/* ------------------------------------------------------------------ sockets -- */

static int lvs_sock_set(struct socket *sock, int level, int name, void *value, int len)
{
	return sock->ops->setsockopt(sock, level, name, KERNEL_SOCKPTR(value), len);
}

/* Datagrams leave by the configured interface, and are not looped back. */
static int lvs_sync_open_master(struct lvs_sync_lane *lane)
{
	const struct lvs_sync *s = lane->sync;
	struct ip_mreqn at = { .imr_ifindex = s->ifindex };
	int index = s->ifindex, ttl = s->cfg.ttl, off = 0;

	if (s->cfg.group_af == AF_INET)
		return lvs_sock_set(lane->sock, SOL_IP, IP_MULTICAST_IF, &at, sizeof(at)) ?:
		       lvs_sock_set(lane->sock, SOL_IP, IP_MULTICAST_TTL, &ttl, sizeof(ttl)) ?:
		       lvs_sock_set(lane->sock, SOL_IP, IP_MULTICAST_LOOP, &off, sizeof(off));
	return lvs_sock_set(lane->sock, SOL_IPV6, IPV6_MULTICAST_IF, &index, sizeof(index)) ?:
	       lvs_sock_set(lane->sock, SOL_IPV6, IPV6_MULTICAST_HOPS, &ttl, sizeof(ttl)) ?:
	       lvs_sock_set(lane->sock, SOL_IPV6, IPV6_MULTICAST_LOOP, &off, sizeof(off));
}

static void lvs_sync_ready(struct sock *sk)
{
	struct lvs_sync_lane *lane;

	read_lock_bh(&sk->sk_callback_lock);
	lane = sk->sk_user_data;
	if (lane)
		queue_delayed_work(lvs_wq, &lane->work, 0);
	read_unlock_bh(&sk->sk_callback_lock);
}

/* Binds to the group address, so that the socket gets no unicast datagrams. */
static int lvs_sync_open_backup(struct lvs_sync_lane *lane)
{
	const struct lvs_sync *s = lane->sync;
	struct ip_mreqn group = { .imr_multiaddr = s->cfg.group.in, .imr_ifindex = s->ifindex };
	struct ipv6_mreq group6 = { .ipv6mr_multiaddr = s->cfg.group.in6, .ipv6mr_ifindex = s->ifindex };
	struct sockaddr_storage to;
	int len = lvs_sync_addr(lane, &to), err;

	lane->data = kvmalloc(s->cfg.maxlen, GFP_KERNEL_ACCOUNT);
	if (!lane->data)
		return -ENOMEM;
	sock_set_reuseaddr(lane->sock->sk);
	sock_set_rcvbuf(lane->sock->sk, s->ns->sysctl.sync_sock_size ?: LVS_SYNC_RCVBUF);
	err = kernel_bind(lane->sock, (void *)&to, len);
	if (err)
		return err;
	lvs_sync_listen(lane->sock, lvs_sync_ready, lane);
	if (s->cfg.group_af == AF_INET)
		return lvs_sock_set(lane->sock, SOL_IP, IP_ADD_MEMBERSHIP, &group, sizeof(group));
	return lvs_sock_set(lane->sock, SOL_IPV6, IPV6_ADD_MEMBERSHIP, &group6, sizeof(group6));
}

static int lvs_sync_open_lane(struct lvs_sync_lane *lane, enum lvs_sync_role role)
{
	const struct lvs_sync *s = lane->sync;
	int err = sock_create_kern(s->ns->net, s->cfg.group_af, SOCK_DGRAM, IPPROTO_UDP, &lane->sock);

	if (err)
		return err;
	err = sock_bindtoindex(lane->sock->sk, s->ifindex, true);
	if (err)
		return err;
	lane->sock->sk->sk_sndtimeo = HZ;
	return role == LVS_SYNC_MASTER ? lvs_sync_open_master(lane) : lvs_sync_open_backup(lane);
}

/* ------------------------------------------------------------- begin and end -- */

static void lvs_sync_close(struct lvs_sync *s)
{
	struct lvs_sync_lane *lane;

	for (lane = s->lanes; lane < s->lanes + s->n_lanes; lane++) {
		if (!lane->sock)
			continue;
		if (lane->data)
			lvs_sync_listen(lane->sock, NULL, NULL);
		cancel_delayed_work_sync(&lane->work);
		/* Send the master's remaining records. */
		if (!lane->data)
			lvs_sync_send_work(&lane->work.work);
		sock_release(lane->sock);
		kvfree(lane->data);
	}
	kfree(s);
}

static struct lvs_sync *lvs_sync_open_all(struct lvs_netns *ns, enum lvs_sync_role role, const struct lvs_sync_cfg *cfg,
					  int ifindex, u32 n_lanes)
{
	struct lvs_sync *s = kzalloc(struct_size(s, lanes, n_lanes), GFP_KERNEL_ACCOUNT);
	struct lvs_sync_lane *lane;
	int err = 0;

	if (!s)
		return ERR_PTR(-ENOMEM);
	s->ns = ns;
	s->cfg = *cfg;
	s->ifindex = ifindex;
	s->n_lanes = n_lanes;
	for (lane = s->lanes; lane < s->lanes + n_lanes; lane++) {
		lane->sync = s;
		spin_lock_init(&lane->lock);
		INIT_LIST_HEAD(&lane->full);
		INIT_DELAYED_WORK(&lane->work, role == LVS_SYNC_MASTER ? lvs_sync_send_work : lvs_sync_receive_work);
	}
	for (lane = s->lanes; !err && lane < s->lanes + n_lanes; lane++)
		err = lvs_sync_open_lane(lane, role);
	if (!err)
		return s;
	lvs_sync_close(s);
	return ERR_PTR(err);
}

/* Defaults for settings that the request left out. */
static void lvs_sync_defaults(struct lvs_sync_cfg *cfg, enum lvs_sync_role role, u32 mtu)
{
	u32 headers = sizeof(struct udphdr);

	if (!cfg->group_af) {
		cfg->group_af = AF_INET;
		cfg->group.ip = htonl(LVS_SYNC_GROUP);
	}
	headers += cfg->group_af == AF_INET ? sizeof(struct iphdr) : sizeof(struct ipv6hdr);
	cfg->port = cfg->port ?: LVS_SYNC_PORT;
	cfg->ttl = cfg->ttl ?: 1;
	mtu = role == LVS_SYNC_MASTER ? LVS_SYNC_MTU : clamp_t(u32, mtu, LVS_SYNC_MTU, U16_MAX);
	if (cfg->maxlen)
		cfg->maxlen = (u16)clamp_t(u32, cfg->maxlen, role == LVS_SYNC_MASTER ? 1 : LVS_SYNC_BACKUP_LEAST,
					   U16_MAX - headers);
	else
		cfg->maxlen = (u16)(mtu - headers);
}

/* Both roles have the same number of ports. */
static u32 lvs_sync_lanes(const struct lvs_netns *ns)
{
	const struct lvs_sync *other = lvs_sync_of(ns, LVS_SYNC_MASTER) ?: lvs_sync_of(ns, LVS_SYNC_BACKUP);

	return other ? other->n_lanes : clamp_t(u32, (u32)READ_ONCE(ns->sysctl.sync_ports), 1, LVS_SYNC_PORTS);
}

static int lvs_sync_begin_role(struct lvs_netns *ns, enum lvs_sync_role role, struct lvs_sync_cfg *cfg)
{
	struct net_device *dev = dev_get_by_name(ns->net, cfg->ifname);
	struct lvs_sync *s;
	int ifindex;

	lockdep_assert_held(&ns->sync_lock);

	if (!dev)
		return -ENODEV;
	ifindex = dev->ifindex;
	lvs_sync_defaults(cfg, role, READ_ONCE(dev->mtu));
	dev_put(dev);
	if (lvs_sync_of(ns, role))
		return -EEXIST;
	s = lvs_sync_open_all(ns, role, cfg, ifindex, lvs_sync_lanes(ns));
	if (IS_ERR(s))
		return PTR_ERR(s);
	rcu_assign_pointer(ns->sync[role], s);
	return 0;
}

/*
 * Adds @by to the number of daemons.  A daemon cannot run while a server has another family than its
 * service, because a record has only one family.
 */
static int lvs_sync_count(struct lvs_netns *ns, int by)
{
	int err = 0;

	mutex_lock(&ns->lock);
	if (by > 0)
		err = lvs_has_mixed_families(ns) ? -EINVAL : lvs_timers_alloc(ns);
	if (!err)
		ns->n_daemons += by;
	mutex_unlock(&ns->lock);
	return err;
}

int lvs_sync_start(struct lvs_netns *ns, enum lvs_sync_role role, struct lvs_sync_cfg *cfg)
{
	int err;

	lockdep_assert_not_held(&ns->lock);

	if (!try_module_get(THIS_MODULE))
		return -ENOPROTOOPT;
	mutex_lock(&ns->sync_lock);
	err = lvs_sync_count(ns, 1);
	if (!err) {
		err = lvs_sync_begin_role(ns, role, cfg);
		if (err)
			lvs_sync_count(ns, -1);
	}
	mutex_unlock(&ns->sync_lock);
	if (err)
		module_put(THIS_MODULE);
	return err;
}

int lvs_sync_stop(struct lvs_netns *ns, enum lvs_sync_role role)
{
	struct lvs_sync *s;

	lockdep_assert_not_held(&ns->lock);

	mutex_lock(&ns->sync_lock);
	s = lvs_sync_of(ns, role);
	if (s) {
		RCU_INIT_POINTER(ns->sync[role], NULL);
		synchronize_rcu();
		lvs_sync_close(s);
		lvs_peers_stop(ns);
		lvs_sync_count(ns, -1);
	}
	mutex_unlock(&ns->sync_lock);
	if (!s)
		return -ESRCH;
	module_put(THIS_MODULE);
	return 0;
}

bool lvs_sync_get(struct lvs_netns *ns, enum lvs_sync_role role, struct lvs_sync_cfg *cfg)
{
	const struct lvs_sync *s;

	lockdep_assert_not_held(&ns->lock);

	mutex_lock(&ns->sync_lock);
	s = lvs_sync_of(ns, role);
	if (s)
		*cfg = s->cfg;
	mutex_unlock(&ns->sync_lock);
	return s;
}

void lvs_sync_net_exit(struct lvs_netns *ns)
{
	lvs_sync_stop(ns, LVS_SYNC_MASTER);
	lvs_sync_stop(ns, LVS_SYNC_BACKUP);
}
