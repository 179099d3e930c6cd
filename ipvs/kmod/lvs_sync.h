/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The synchronisation daemon: a master tells its connections to a multicast group, and a backup
 * makes connections from what it hears there.  A namespace may be both at once.
 *
 * Telling.  A connection is told when its client has completed the handshake, when it is no longer
 * in use, and in between now and then while packets come.  lvs_conn.c calls the functions below at
 * these times; no other packet does anything for it.  The first record leaves at once.  Records
 * that come while a datagram of the same tick has left go together with the next tick.
 *
 * There are no threads.  Work items send and receive, one for each port (sync_ports).
 *
 * Peers.  Directors that have our module can be named as peers.  Each gets a stream of its own by
 * unicast, which is authenticated and repairs what is lost (lvs_sync_stream.h).  While new
 * connections are few, a record of each leaves before its SYN, and one before the packet that
 * completed its handshake.  Other records leave when a parcel is full, or with the next tick.  The packet path and a timer
 * send; a work item receives, and tells all connections to a peer that needs them.  All this goes
 * on without the program that has named the peers.
 *
 * lvs_sync_wire.h has the datagrams of multicast.  lvs_sync.c tells, lvs_sync_hear.c hears, and
 * lvs_sync_daemon.c starts and stops both.  lvs_sync_send.c sends to peers, and lvs_sync_peers.c
 * keeps them and receives.
 */
#ifndef LVS_SYNC_H
#define LVS_SYNC_H

#include "lvs_private.h"
#include "lvs_sync_stream.h"

struct sock;
struct socket;

enum {
	LVS_SYNC_PORT = 8848,
	LVS_SYNC_RCVBUF = 4 << 20,	/* a master may tell thousands in a tick */
	LVS_HEAR_BATCH = 64,		/* datagrams, before others have their turn */
	LVS_TOLD_PARTS = 8,		/* of its timeout: so often a connection in use is told */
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
	bool armed;			/* the work will look */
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
	struct lvs_tab_cursor at;	/* of our sweep */
	u32 there, here;		/* of its sweep; see struct lvs_peer_state */
	struct lvs_stream stream;
};

struct lvs_peers {
	spinlock_t lock;		/* the streams, and all up to @ns */
	struct lvs_parcel *filling;	/* or NULL */
	unsigned long hurry_since;	/* jiffies */
	u32 begun, opened;		/* connections and SYNs since then */
	bool is_busy;			/* there were many before that */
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
	struct mutex busy;		/* held by the work; after ns->sync_lock */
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

/* This director has forwarded packets of it. */
static __always_inline bool lvs_conn_is_own(const struct lvs_conn *cp)
{
	return !(READ_ONCE(cp->flags) & IP_VS_CONN_F_SYNC) || READ_ONCE(cp->told);
}

/* -------- lvs_sync.c */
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
	/* Until it is told again. */
	r->timeout = (timeout + timeout / LVS_TOLD_PARTS) / HZ + 1;
	r->idle = 0;
	r->caddr.ip = cp->caddr;
	r->vaddr.ip = cp->vaddr;
	r->daddr.ip = cp->daddr;
}

void lvs_sync_send_run(struct work_struct *work);
/* Both return the length of the address.  The second is where the datagrams of @lane go. */
int lvs_sync_sockaddr(struct sockaddr_storage *to, u16 af, const union nf_inet_addr *addr, u16 port, int ifindex);
int lvs_sync_addr(const struct lvs_sync_lane *lane, struct sockaddr_storage *to);

/* -------- lvs_sync_send.c */
/* [packet] @is_new: the peers need this record for the next packet, as after the handshake. */
void lvs_peers_tell(struct lvs_peers *g, const struct lvs_conn *cp, bool is_new);
void lvs_peers_tell_opening(struct lvs_peers *g, const struct lvs_conn *cp);
/* Must be called with g->lock held.  The streams get the parcel that is being filled. */
void lvs_peers_flush(struct lvs_peers *g);
/* In place of spin_unlock_bh(&g->lock): also sends what is due. */
void lvs_peers_unlock(struct lvs_peers *g) __releases(&g->lock);
void lvs_peers_tick(struct timer_list *timer);
/* Must be called with g->busy held.  One more parcel of a sweep; false: none is wanted now. */
bool lvs_peers_sweep(struct lvs_peers *g, struct lvs_peer *peer);

/* -------- lvs_sync_hear.c */
/* The records of one datagram. */
struct lvs_hearing {
	struct lvs_netns *ns;
	u32 now;			/* jiffies */
	u32 heard, unknown;		/* as in struct lvs_synced */
	u32 there, here;		/* as in struct lvs_peer_state */
	struct lvs_dest *dests[32];	/* found before, under the same rcu_read_lock() */
};

void lvs_sync_hear_run(struct work_struct *work);
/* @p was made @age milliseconds before h->now. */
void lvs_sync_hear_parcel(struct lvs_hearing *h, const struct lvs_parcel *p, u32 age);
void lvs_sync_source(const struct sockaddr_storage *from, union nf_inet_addr *addr);

/* -------- lvs_sync_daemon.c; @ready gets the socket with @data as its sk_user_data.  NULL: no longer. */
void lvs_sync_listen(struct socket *sock, void (*ready)(struct sock *), void *data);

/* -------- lvs_sync_peers.c */
/* Is a datagram that @source has sent by multicast to be heard? */
bool lvs_peers_let_in(struct lvs_netns *ns, u16 af, const union nf_inet_addr *source);
/* Must be called with ns->sync_lock held. */
void lvs_peers_stop(struct lvs_netns *ns);

#endif
