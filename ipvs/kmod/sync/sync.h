/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The synchronisation daemon: a master sends records of its connections to a multicast group, and a
 * backup creates connections from them.  A namespace may be both at once.  In names, "tell" means to
 * send a record, and "hear" means to receive one.
 *
 * Sending.  A record is sent when the client has completed the handshake, when the connection is no
 * longer in use, and periodically in between while it has packets.  conn/conn.c calls master.c at
 * these times; other packets cost nothing.  The first record leaves at once.  If a datagram has already
 * left in this tick, further records wait for the next tick.
 *
 * There are no threads.  Work items send and receive, one for each port (sync_ports).
 *
 * Peers.  Directors that have our module can be configured as peers.  Each gets its own unicast stream,
 * which is authenticated and retransmits lost data (stream.h).  While there are few new
 * connections, one record leaves before the SYN is forwarded, and one before the packet that completes
 * the handshake.  Other records leave when a parcel is full, or with the next tick.  The packet path
 * and a timer send.  A work item receives, and sends all connections to a peer that needs them.  All
 * this continues without the program that has configured the peers.
 *
 * Trust.  Every record must fit the configuration: its server, its ports and its timeout.  Anybody on the
 * network can send multicast, or pose as a peer that has no key.  Such a record does not change a
 * connection that this director forwards, and it makes only an unconfirmed one (LVS_CONN_UNCONFIRMED).
 * The first packet that this director forwards confirms that connection.  Until then a SYN replaces it, it
 * makes room for clients, and it does not count against the limits of its server.
 *
 * wire.h has the format of the multicast datagrams.  master.c sends them, receive.c
 * receives them, and daemon.c starts and stops both.  peer_send.c sends to peers, and
 * peers.c manages the peers and receives from them.
 */
#ifndef LVS_SYNC_SYNC_H
#define LVS_SYNC_SYNC_H

#include "table/private.h"
#include "sync/stream.h"

struct sock;
struct socket;

enum {
	LVS_SYNC_PORT = 8848,
	LVS_SYNC_RCVBUF = 4 << 20,	/* a master may send thousands of records in a tick */
	LVS_HEAR_BATCH = 64,		/* datagrams in one run of the work item */
	LVS_TOLD_PARTS = 8,		/* a connection in use is sent this often per timeout */
};

struct lvs_sync_buf {
	struct list_head list;
	struct lvs_sync_msg msg;
	u8 data[];
};

/* One port. */
struct lvs_sync_lane {
	struct lvs_sync *sync;
	struct socket *sock;
	struct delayed_work work;
	/* Only a master has these. */
	spinlock_t lock;
	bool armed;			/* the work item is queued */
	u32 n_full;
	struct lvs_sync_buf *filling;	/* or NULL */
	struct list_head full;
	unsigned long sent;		/* jiffies */
	/* Only a backup has these. */
	u8 *data;
};

/* A daemon: master or backup. */
struct lvs_sync {
	struct lvs_netns *ns;
	struct lvs_sync_cfg cfg;
	int ifindex;
	u32 n_lanes;			/* a power of two */
	struct lvs_sync_lane lanes[];
};

struct lvs_peer {
	union nf_inet_addr addr;
	struct lvs_tab_cursor at;	/* position of our sweep */
	u32 there, here;		/* counts from the peer's sweep; see struct lvs_peer_state */
	struct lvs_stream stream;
};

struct lvs_peers {
	spinlock_t lock;		/* protects the streams, and the fields before @ns */
	struct lvs_parcel *filling;	/* or NULL */
	unsigned long hurry_since;	/* jiffies */
	u32 begun, opened;		/* connections and SYNs since @hurry_since */
	bool is_busy;			/* the previous interval had many connections */
	bool multicast, closing;
	u32 n;
	struct lvs_peer *of[LVS_PEERS_MAX];	/* changed with @busy held, too */

	struct lvs_netns *ns;
	u16 af;
	union nf_inet_addr own;
	int ifindex;
	u8 key[LVS_PEERS_KEY];
	struct lvs_stream_keys keys;	/* to seal parcels */
	struct socket *sock;		/* NULL: it could not be bound, and there are no peers */
	struct mutex busy;		/* held by the work item; nests inside ns->sync_lock */
	struct timer_list timer;
	struct work_struct work;
};

/* The clock of the streams. */
static inline u32 lvs_peers_now(u64 ticks)
{
	return MSEC_PER_SEC % HZ ? (u32)jiffies64_to_msecs(ticks) : (u32)ticks * (u32)(MSEC_PER_SEC / HZ);
}

/* Must be called with ns->sync_lock held. */
static inline struct lvs_sync *lvs_sync_of(const struct lvs_netns *ns, enum lvs_sync_role role)
{
	return rcu_dereference_protected(ns->sync[role], lockdep_is_held(&ns->sync_lock));
}

/* There is no server of the other family while a daemon runs. */
static __always_inline bool lvs_conn_is_told(const struct lvs_conn *cp)
{
	enum { NOT = IP_VS_CONN_F_NO_CPORT | IP_VS_CONN_F_ONE_PACKET | LVS_CONN_INVALID | LVS_CONN_YOUNG };

	return cp->dest && !(READ_ONCE(cp->flags) & NOT) && cp->daf == cp->af;
}

/* Has this director forwarded packets of @cp? */
static __always_inline bool lvs_conn_is_own(const struct lvs_conn *cp)
{
	return !(READ_ONCE(cp->flags) & IP_VS_CONN_F_SYNC) || READ_ONCE(cp->told);
}

/* -------- master.c */
/* With IPv4, only the first word of each address is written. */
void lvs_record_fill(struct lvs_sync_record *r, const struct lvs_conn *cp);

/* The same without IPv6 addresses, sequence numbers, shift, engine and key. */
static __always_inline void lvs_record_fill_short(struct lvs_sync_record *r, const struct lvs_conn *cp)
{
	u32 timeout = READ_ONCE(cp->timeout), flags = READ_ONCE(cp->flags);

	r->af = cp->af;
	r->proto = cp->proto;
	r->key_len = r->engine_len = 0;
	r->has_seq = false;
	r->has_shift = flags & LVS_CONN_LATE;
	r->state = READ_ONCE(cp->state);
	r->flags = flags & 0xffff & ~IP_VS_CONN_F_HASHED;
	r->cport = cp->cport;
	r->vport = cp->vport;
	r->dport = cp->dport;
	r->fwmark = cp->dest->svc_key.fwmark;
	/* The margin covers the time until the next record. */
	r->timeout = (timeout + timeout / LVS_TOLD_PARTS) / HZ + 1;
	r->idle = 0;
	r->caddr.ip = cp->caddr;
	r->vaddr.ip = cp->vaddr;
	r->daddr.ip = cp->daddr;
}

void lvs_sync_send_run(struct work_struct *work);
/* Both return the length of the address.  lvs_sync_addr() gives the multicast address of @lane. */
int lvs_sync_sockaddr(struct sockaddr_storage *to, u16 af, const union nf_inet_addr *addr, u16 port, int ifindex);
int lvs_sync_addr(const struct lvs_sync_lane *lane, struct sockaddr_storage *to);

/* -------- peer_send.c */
/* [packet] @is_new: the peers need this record for the next packet, as after the handshake. */
void lvs_peers_tell(struct lvs_peers *g, const struct lvs_conn *cp, bool is_new);
void lvs_peers_tell_opening(struct lvs_peers *g, const struct lvs_conn *cp);
/* Must be called with g->lock held.  The streams get the parcel that is being filled. */
void lvs_peers_flush(struct lvs_peers *g);
/* Replaces spin_unlock_bh(&g->lock), and also sends the datagrams that are due. */
void lvs_peers_unlock(struct lvs_peers *g) __releases(&g->lock);
void lvs_peers_tick(struct timer_list *timer);
/* Must be called with g->busy held.  One more parcel of a sweep; false: none is wanted now. */
bool lvs_peers_sweep(struct lvs_peers *g, struct lvs_peer *peer);

/* -------- receive.c */
/* The records of one datagram. */
struct lvs_hearing {
	struct lvs_netns *ns;
	bool is_authentic;		/* it came from a peer with the key */
	u32 now;			/* jiffies */
	u32 heard, unknown;		/* as in struct lvs_synced */
	u32 there, here;		/* as in struct lvs_peer_state */
	struct lvs_dest *dests[32];	/* cache of servers; valid within one rcu_read_lock() */
};

void lvs_sync_hear_run(struct work_struct *work);
/* @p was made @age milliseconds before h->now. */
void lvs_sync_hear_parcel(struct lvs_hearing *h, const struct lvs_parcel *p, u32 age);
void lvs_sync_source(const struct sockaddr_storage *from, union nf_inet_addr *addr);

/* -------- daemon.c; sets the socket's sk_data_ready and sk_user_data.  NULL stops the callbacks. */
void lvs_sync_listen(struct socket *sock, void (*ready)(struct sock *), void *data);

/* -------- peers.c */
/* Should a multicast datagram from @source be accepted? */
bool lvs_peers_let_in(struct lvs_netns *ns, u16 af, const union nf_inet_addr *source);
/* Must be called with ns->sync_lock held. */
void lvs_peers_stop(struct lvs_netns *ns);

#endif
