/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The ports of full NAT.  Pure: also built in user space.
 *
 * A pool has the ports from 1024 on for one source address, one server and one protocol.  All services
 * with that server share it.  It is made with its first connection, and freed some minutes after the last.
 * A second pool has the ports from 512 to 1023, for clients with a privileged port.
 *
 * TCP takes the ports in turn, so a port comes back as late as possible.  UDP takes them at random, because
 * the port is all that protects an answer against forgery (RFC 6056).  UDP stays within this director's share,
 * because other directors do not know its short flows.
 *
 * UDP has a quota.  A client is heavy if it has more than a 512th of the ports, resting ones included.  Beyond that
 * allowance, heavy clients together get three quarters of the share.
 *
 *   taken  spare
 *     0      0     free
 *     1      0     a connection has it
 *     1      1     TCP: a connection has it that may give way: it is closed or half-open
 *     0      1     it rests.  UDP: its flow has ended (linger.h).  TCP: this host uses the port itself; a sweep frees it
 *
 * All functions but the sweep are [packet].  A port is in host order, and 0 means none.
 */
#ifndef LVS_CONN_PORTS_H
#define LVS_CONN_PORTS_H

#include "lib/conn_hash.h"

enum {
	LVS_LOW_PORT_FIRST = 512,
	LVS_PORT_FIRST = 1024,
	LVS_PORTS = 65536 - LVS_PORT_FIRST,
	LVS_PORT_WORDS = LVS_PORTS / BITS_PER_LONG,
	LVS_POOL_IDLE = 120 * HZ,	/* an unused pool stays so long */
	LVS_QUOTA_CELLS = 1024,
};

struct lvs_port_key {
	union nf_inet_addr source, server;	/* unused bytes zero */
	__be16 port;				/* the port of the server; 0: it serves all ports */
	u8 af, proto;
	u32 is_low;				/* 1: the privileged ports.  So wide that the key has no padding */
};

/* The ports of each client, as a count-min sketch: a client has at most the lesser of its two counts. */
struct lvs_port_quota {
	u32 held[2][LVS_QUOTA_CELLS];
};

/* Each of its allocations fits two pages. */
struct lvs_port_pool {
	struct lvs_node node;
	struct lvs_port_key key;
	u16 size;			/* it gives out so many ports; a record may claim any */
	bool is_dead;			/* under @lock */
	u64 was_local;			/* lvs_fast_version() when this host last had key.source */

	/* Each connection writes these, while each of its packets reads key.source. */
	atomic_t n_lingering;		/* its jobs in conn/linger.c */
	spinlock_t lock;		/* protects the rest */
	u32 seen;			/* jiffies of the last lvs_port_pool_get() */
	u16 n_taken, n_resting;
	u16 next, oldest;		/* indices: the searches for a free and for a spare port begin there */
	u32 excess;			/* the ports that heavy clients have beyond their allowance */
	struct lvs_port_quota *quota;	/* only with UDP */
	struct rcu_head rcu;
	unsigned long *spare;
	unsigned long taken[LVS_PORT_WORDS];
};

lvs_assert_apart(struct lvs_port_pool, key, n_lingering);

static inline u32 lvs_port_first(const struct lvs_port_pool *pool)
{
	return pool->key.is_low ? LVS_LOW_PORT_FIRST : LVS_PORT_FIRST;
}

/* Finds or makes a pool.  NULL: there is no memory.  It stays while it has a taken port or a job. */
struct lvs_port_pool *lvs_port_pool_get(struct lvs_conn_table *t, const struct lvs_port_key *key, u32 now);
/* Frees the unused pools, or with @all every pool.  May sleep. */
void lvs_port_pools_sweep(struct lvs_conn_table *t, u32 now, bool all);

/* Takes a free port of @share.  If there is none, TCP takes any, unless the share is strict. */
u16 lvs_port_take(struct lvs_port_pool *pool, union lvs_port_share share);
bool lvs_port_take_if_free(struct lvs_port_pool *pool, u16 port);
/* Takes this port, even if it rests.  False: it is taken. */
bool lvs_port_claim(struct lvs_port_pool *pool, u16 port, union lvs_port_share share);
void lvs_port_release(struct lvs_port_pool *pool, u16 port, bool rests);
/* Releases a port that has turned out to be in use.  Only TCP would find it again soon. */
static inline void lvs_port_pass_over(struct lvs_port_pool *pool, u16 port)
{
	lvs_port_release(pool, port, pool->key.proto == IPPROTO_TCP);
}

/* Frees @port if it still rests. */
void lvs_port_end_rest(struct lvs_port_pool *pool, u16 port);
/* @port is taken. */
void lvs_port_set_spare(struct lvs_port_pool *pool, u16 port, bool is_spare);
/* The spare ports in turn, beginning with the one that was taken first. */
u16 lvs_port_next_spare(struct lvs_port_pool *pool, union lvs_port_share share);
/* Any port of @share, taken or not. */
u16 lvs_port_random(const struct lvs_port_pool *pool, union lvs_port_share share);
bool lvs_port_is_in_share(const struct lvs_port_pool *pool, u16 port, union lvs_port_share share);
/* The rank of the director whose share has @port. */
u32 lvs_port_owner(u16 port, union lvs_port_share share);

/* UDP: adds @by, 1 or -1, to the ports of @client, which is a keyed hash. */
void lvs_port_charge(struct lvs_port_pool *pool, u32 client, int by);
/* UDP: is @client heavy, while heavy clients have all that they get? */
bool lvs_port_is_over_quota(const struct lvs_port_pool *pool, u32 client, union lvs_port_share share);

#endif
