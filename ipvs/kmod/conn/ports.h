/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The ports of full NAT.  Pure: also built in user space.
 *
 * A pool has the ports from 1024 on for one source address, one server and one protocol.  All services
 * with that server share it.  It is made with its first connection, and freed some minutes after the last.
 *
 * TCP takes the ports in turn, so a port comes back as late as possible.  UDP takes them at random, because
 * the port is all that protects an answer against forgery (RFC 6056).
 *
 *   taken  spare
 *     0      0     free
 *     1      0     a connection has it
 *     1      1     a connection has it that may give way: it is closed or half-open
 *     0      1     passed over, because this host uses the port itself; it is free again after the next sweep
 *
 * All functions but the sweep are [packet].  A port is in host order, and 0 means none.
 */
#ifndef LVS_CONN_PORTS_H
#define LVS_CONN_PORTS_H

#include "lib/conn_hash.h"

enum {
	LVS_PORT_FIRST = 1024,
	LVS_PORTS = 65536 - LVS_PORT_FIRST,
	LVS_PORT_WORDS = LVS_PORTS / BITS_PER_LONG,
	LVS_POOL_IDLE = 120 * HZ,	/* an unused pool stays so long */
};

struct lvs_port_key {
	union nf_inet_addr source, server;	/* unused bytes zero */
	__be16 port;				/* the port of the server; 0: it serves all ports */
	u8 af, proto;
};

/* Each of its two allocations fits two pages. */
struct lvs_port_pool {
	struct lvs_node node;
	struct lvs_port_key key;
	spinlock_t lock;		/* protects the rest */
	u32 seen;			/* jiffies of the last lvs_port_pool_get() */
	u16 n_taken, n_passed;
	u16 next, oldest;		/* indices: the searches for a free and for a spare port begin there */
	bool is_dead;
	struct rcu_head rcu;
	unsigned long *spare;
	unsigned long taken[LVS_PORT_WORDS];
};

/* Finds or makes a pool.  NULL: there is no memory.  It stays while it has a taken port. */
struct lvs_port_pool *lvs_port_pool_get(struct lvs_conn_table *t, const struct lvs_port_key *key, u32 now);
/* Frees the unused pools, or with @all every pool.  May sleep. */
void lvs_port_pools_sweep(struct lvs_conn_table *t, u32 now, bool all);

/* Takes a free port, from @share if there is one. */
u16 lvs_port_take(struct lvs_port_pool *pool, union lvs_port_share share);
/* Takes this port.  False: it is taken. */
bool lvs_port_claim(struct lvs_port_pool *pool, u16 port, union lvs_port_share share);
/* @pass_over: lvs_port_take() shall not return it soon. */
void lvs_port_release(struct lvs_port_pool *pool, u16 port, bool pass_over);
/* @port is taken. */
void lvs_port_set_spare(struct lvs_port_pool *pool, u16 port, bool is_spare);
/* The spare ports in turn, beginning with the one that was taken first. */
u16 lvs_port_next_spare(struct lvs_port_pool *pool);

#endif
