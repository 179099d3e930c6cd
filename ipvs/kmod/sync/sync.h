/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The synchronisation daemon: a master sends records of its connections to a multicast group, and a
 * backup creates connections from them.  A namespace may be both at once.
 *
 * Sending.  A record is sent when the client has completed the handshake, when the connection is no
 * longer in use, and periodically in between while it has packets.  ns->sync_ops reports
 * these times to master.c; other packets cost nothing.  The first record leaves at once.  If a datagram has already
 * left in this tick, further records wait for the next tick.
 *
 * There are no threads.  Work items send and receive, one for each port (sync_ports).
 *
 * Peers.  Directors that have our module can be configured as peers.  Each gets its own unicast stream,
 * which is authenticated and retransmits lost data (stream.h).  While there are few new
 * connections, one record leaves before the SYN is forwarded, and one before the packet that completes
 * the handshake.  Other records leave when a batch is full, or with the next tick.  The packet path
 * and a timer send.  A work item receives, and sends all connections to a peer that needs them.  All
 * this continues without the program that has configured the peers.
 *
 * Each CPU fills a batch of its own.  A record goes into the batch of the CPU that has made its connection, so the records
 * of a connection stay in order.  At a tick the batches that are not full share datagrams.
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

#include "conn/conn_table.h"
#include "sync/stream.h"
#include "table/netns_ipvs.h"

struct sock;
struct socket;

enum {
	LVS_SYNC_PORT = 8848,
	LVS_SYNC_RCVBUF = 4 << 20,	/* a master may send thousands of records in a tick */
	LVS_RX_DATAGRAMS = 64,		/* datagrams in one run of the work item */
	LVS_SYNC_STAMP_SHIFT = 8,	/* cp->synced_at counts 256 jiffies, and 0 means never */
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
	u8 rank;			/* its share of the ports, or LVS_NO_RANK */
	struct lvs_htable_cursor at;	/* position of our sweep */
	u32 there, here;		/* counts from the peer's sweep; see struct lvs_peer_state */
	struct lvs_stream stream;
};

/* The records that the connections of one CPU have for the peers. */
struct lvs_cpu_batch {
	spinlock_t lock;		/* taken before that of struct lvs_peers */
	struct lvs_sync_batch *filling;	/* or NULL */
} ____cacheline_aligned;

struct lvs_peers {
	spinlock_t lock;		/* protects the streams, and the fields before @ns */
	struct lvs_sync_batch *collected;	/* the batches that lvs_peers_flush() has joined so far; or NULL */
	unsigned long onward_since;	/* jiffies */
	u32 onward;			/* packets relayed onward since then */
	struct lvs_peer *of[LVS_PEERS_MAX];	/* these and @n are changed with @busy held, too */

	/* Each record reads these without the lock, and they seldom change. */
	u32 n;
	unsigned long hurry_since;	/* jiffies */
	u32 begun, opened;		/* connections and SYNs since @hurry_since, until there are too many */
	bool is_busy;			/* the previous interval had many connections */
	bool lacks_fullnat;		/* a peer cannot read the records of full NAT */
	bool multicast, closing;

	struct lvs_netns *ns;
	u16 af;
	union nf_inet_addr own;
	int ifindex;
	u8 key[LVS_PEERS_KEY];
	struct lvs_stream_keys keys;	/* to seal batches */
	struct socket *sock;		/* NULL: it could not be bound, and there are no peers */
	struct mutex busy;		/* held by the work item; nests inside ns->sync_lock */
	u8 *datagram;			/* LVS_RELAY_LONGEST octets for the work item; NULL: it never had SHARES */
	struct timer_list timer;
	struct work_struct work;
	struct lvs_cpu_batch batches[];	/* lvs_home_cpus() of them */
};

lvs_assert_apart(struct lvs_peers, onward, n);

/* The clock of the streams. */
static inline u32 lvs_peers_now(u64 ticks)
{
	return MSEC_PER_SEC % HZ ? (u32)jiffies64_to_msecs(ticks) : (u32)ticks * (u32)(MSEC_PER_SEC / HZ);
}

static inline struct lvs_sync *lvs_sync_of(const struct lvs_netns *ns, enum lvs_sync_role role)
{
	return rcu_dereference_protected(ns->sync[role], lockdep_is_held(&ns->sync_lock));
}

/* There is no server of the other family while a daemon runs.  A connection of lvs_source_clash() has no service. */
static __always_inline bool lvs_conn_is_syncable(const struct lvs_conn *cp)
{
	enum { NOT = IP_VS_CONN_F_NO_CPORT | IP_VS_CONN_F_ONE_PACKET | LVS_CONN_INVALID | LVS_CONN_YOUNG };

	return cp->dest && !(READ_ONCE(cp->flags) & NOT) && !lvs_conn_is_clash(cp) && cp->daf == cp->af;
}

static inline u16 lvs_sync_stamp(void)
{
	return (u16)(jiffies >> LVS_SYNC_STAMP_SHIFT) ?: 1;
}

/* Has this director forwarded packets of @cp? */
static __always_inline bool lvs_conn_is_own(const struct lvs_conn *cp)
{
	return !(READ_ONCE(cp->flags) & IP_VS_CONN_F_SYNC) || READ_ONCE(cp->synced_at);
}

static inline struct lvs_peer *lvs_peer_find(const struct lvs_peers *g, const union nf_inet_addr *addr)
{
	u32 i;

	lockdep_assert(lockdep_is_held(&g->lock) || lockdep_is_held(&g->busy));

	for (i = 0; i < g->n; i++)
		if (nf_inet_addr_cmp(&g->of[i]->addr, addr))
			return g->of[i];
	return NULL;
}

#endif
