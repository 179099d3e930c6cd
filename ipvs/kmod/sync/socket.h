/* SPDX-License-Identifier: GPL-2.0 */
/* The socket addresses and callbacks of the daemons and of the peers. */
#ifndef LVS_SYNC_SOCKET_H
#define LVS_SYNC_SOCKET_H

#include "sync/sync.h"

/* Both return the length of the address.  lvs_sync_addr() gives the multicast address of @lane. */
int lvs_sync_sockaddr(struct sockaddr_storage *to, u16 af, const union nf_inet_addr *addr, u16 port, int ifindex);
int lvs_sync_addr(const struct lvs_sync_lane *lane, struct sockaddr_storage *to);
void lvs_sync_source(const struct sockaddr_storage *from, union nf_inet_addr *addr);
/* Sets the socket's sk_data_ready and sk_user_data.  NULL stops the callbacks. */
void lvs_sync_listen(struct socket *sock, void (*ready)(struct sock *), void *data);

#endif
