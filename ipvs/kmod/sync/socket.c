// SPDX-License-Identifier: GPL-2.0
/* The socket addresses and callbacks of the daemons and of the peers. */
#include <linux/net.h>
#include <net/sock.h>

#include "sync/socket.h"

int lvs_sync_sockaddr(struct sockaddr_storage *to, u16 af, const union nf_inet_addr *addr, u16 port, int ifindex)
{
	struct sockaddr_in6 *in6 = (struct sockaddr_in6 *)to;
	struct sockaddr_in *in = (struct sockaddr_in *)to;

	memset(to, 0, sizeof(*to));
	to->ss_family = af;
	if (af == AF_INET) {
		in->sin_port = htons(port);
		in->sin_addr = addr->in;
		return sizeof(*in);
	}
	in6->sin6_port = htons(port);
	in6->sin6_addr = addr->in6;
	in6->sin6_scope_id = (u32)ifindex;
	return sizeof(*in6);
}

int lvs_sync_addr(const struct lvs_sync_lane *lane, struct sockaddr_storage *to)
{
	const struct lvs_sync *s = lane->sync;

	return lvs_sync_sockaddr(to, s->cfg.group_af, &s->cfg.group, (u16)(s->cfg.port + (lane - s->lanes)), s->ifindex);
}

void lvs_sync_source(const struct sockaddr_storage *from, union nf_inet_addr *addr)
{
	memset(addr, 0, sizeof(*addr));
	if (from->ss_family == AF_INET)
		addr->in = ((const struct sockaddr_in *)from)->sin_addr;
	else
		addr->in6 = ((const struct sockaddr_in6 *)from)->sin6_addr;
}

void lvs_sync_listen(struct socket *sock, void (*ready)(struct sock *), void *data)
{
	struct sock *sk = sock->sk;

	write_lock_bh(&sk->sk_callback_lock);
	sk->sk_user_data = data;
	if (ready)
		sk->sk_data_ready = ready;
	write_unlock_bh(&sk->sk_callback_lock);
}
