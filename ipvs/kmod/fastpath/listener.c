// SPDX-License-Identifier: GPL-2.0
#include <net/sock.h>

#include "fastpath/listener.h"

static void lvs_listener_data_ready(struct sock *sk)
{
	struct lvs_listener *l = sk->sk_user_data;

	skb_queue_purge(&sk->sk_receive_queue);
	l->changed(l->fast);
}

/* A notification was lost, and the socket may get no further ones. */
static void lvs_listener_error(struct sock *sk)
{
	struct lvs_listener *l = sk->sk_user_data;

	WRITE_ONCE(l->is_listening, false);
	l->changed(l->fast);
}

static void lvs_listener_set(struct lvs_listener *l, struct socket *sock)
{
	struct socket *old = xchg(&l->sock, sock);

	if (old)
		sock_release(old);
}

int lvs_listener_start(struct lvs_listener *l, int protocol, u32 groups)
{
	struct sockaddr_nl address = { .nl_family = AF_NETLINK, .nl_groups = groups };
	struct socket *sock;
	int err;

	if (READ_ONCE(l->is_listening))
		return 0;
	err = sock_create_kern(l->fast->ns->net, AF_NETLINK, SOCK_RAW, protocol, &sock);
	if (err)
		return err;
	sock->sk->sk_user_data = l;
	sock->sk->sk_data_ready = lvs_listener_data_ready;
	sock->sk->sk_error_report = lvs_listener_error;
	err = kernel_bind(sock, (void *)&address, sizeof(address));
	if (err) {
		sock_release(sock);
		return err;
	}
	l->changed(l->fast);		/* it may have, while nobody listened */
	WRITE_ONCE(l->is_listening, true);
	smp_mb();			/* an error before this point is in sk_err */
	if (READ_ONCE(sock->sk->sk_err))
		lvs_listener_error(sock->sk);
	lvs_listener_set(l, sock);
	return 0;
}

void lvs_listener_stop(struct lvs_listener *l)
{
	WRITE_ONCE(l->is_listening, false);
	lvs_listener_set(l, NULL);
}
