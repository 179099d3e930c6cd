/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Connections and the table that finds them.  Pure: also built in user space.
 *
 * The key of a connection has both of its ends, the client's and the virtual one.
 * So all connections of a client have different keys, and no client can make a
 * chain long.  A server behind NAT answers with its own address.  Such a
 * connection has a second entry for its answers, whose key has the client's end
 * and the server's.  Both entries are in one table and use the same hash function.
 * The highest bit of the hash tells them apart.  It does not select the bucket.
 *
 * Connections through different virtual ends may have the same client and the same
 * server.  Their answers look the same, and a client can make any number of them.
 * So only the newest one has an entry for answers.  The others have the flag
 * LVS_CONN_NO_REPLY_ENTRY.  When that entry is removed, the next one to get a request adds its
 * own.
 *
 * With full NAT, the key for answers has the source address and port in place of the client's end.  It is
 * unique, and its hash leaves the server's port out, so that a port of a pool (ports.h) finds its connection.
 *
 * A client can also make any number of templates with one key: each replaces the one before
 * while the servers fail.  So a template that is no longer used moves to its second entry,
 * under a hash of its own.
 */
#ifndef LVS_CONN_CONN_TABLE_H
#define LVS_CONN_CONN_TABLE_H

#include "conn/ports.h"
#include "lib/conn_hash.h"
#include "lib/proxy_header.h"
#include "lib/rewrite.h"
#include "lib/state.h"
#include "lib/tcp_segment.h"
#include "lib/timer_wheel.h"

struct lvs_dest;
struct lvs_netns;

enum {
	/* Above everything a client can see in the uapi flags. */
	LVS_CONN_REFUSED = 1U << 23,	/* the server refused; the next packet goes to another */
	LVS_CONN_EXTRA = 1U << 17,	/* embedded in a struct lvs_extra */
	LVS_CONN_RELATED = 1U << 18,	/* opened for another connection, its @control, or by the server; or see lvs_source_clash() */
	LVS_CONN_UNCONFIRMED = 1U << 21,	/* from a record without authentication: sync/sync.h */
	LVS_CONN_LATE = 1U << 19,	/* embedded in a struct lvs_shifted */
	LVS_CONN_YOUNG = 1U << 20,	/* not synchronised until established for a second */
	LVS_CONN_PINNED = 1U << 26,	/* a SYN had data, or DNAT has changed it: no packet is sent twice */
	LVS_CONN_JOIN = 1U << 22,	/* a further subflow of Multipath TCP */
	LVS_CONN_DEAD = 1U << 24,	/* being destroyed */
	LVS_CONN_NO_REPLY_ENTRY = 1U << 25,	/* behind NAT, without an entry for answers */
	LVS_CONN_ACTIVE = 1U << 27,	/* counted in dest->server.active */
	LVS_CONN_COUNTED = 1U << 28,	/* counted in dest->server.total */
	LVS_CONN_UNANSWERED = 1U << 29,	/* TCP or UDP, not answered yet */
	LVS_CONN_INVALID = 1U << 30,	/* a template that no new connection uses */
	LVS_CONN_QUERY = 1U << 31,	/* full NAT with UDP: its datagrams are counted (udp_ports.h) */
	/* The uapi does not use these. */
	LVS_CONN_FULLNAT = 1U << 15,	/* embedded in a struct lvs_fullnat */
	LVS_CONN_PROXY = 1U << 14,	/* its server gets the PROXY header... */
	LVS_CONN_HEADER_DUE = 1U << 4,	/* ...and has not acknowledged it */
	LVS_CONN_GATED = 1U << 3,	/* full NAT with TCP: its gate is not open */
	LVS_CONN_OF_FULLNAT = LVS_CONN_FULLNAT | LVS_CONN_PROXY | LVS_CONN_HEADER_DUE | LVS_CONN_GATED,
};

/* In place of the way of requests: the ingress hook has scheduled the first packet, and left it to the slow path. */
enum { LVS_CONN_JUST_BEGUN = 1 << 15 };

/*
 * Two cache lines.  While the state is unchanged, only lastuse and packets are written, a few times
 * a second at most.  IPv6 addresses follow the struct.
 */
struct lvs_conn {
	union {
		struct lvs_node node;	/* by client, virtual end and protocol */
		struct {
			void *node_next;
			u32 node_hash;
			__be16 cport, vport;	/* node.tag */
		};
	};
	__be32 caddr, vaddr, daddr;	/* IPv4; use lvs_conn_addr() */
	__be16 dport;
	u8 proto;
	u8 af;				/* AF_INET or AF_INET6 */
	struct lvs_dest *dest;		/* NULL: bypass; a reference is held */
	u32 flags;			/* IP_VS_CONN_F_*, LVS_CONN_*; under lock */
	u8 state;			/* READ_ONCE; written under lock */
	u8 daf;				/* family of the server */
	u16 packets;			/* updates of lastuse, saturating.
					 * Template: connections started
					 */
	u32 lastuse;			/* low half of jiffies, written now and then */
	u32 timeout;			/* jiffies of idleness allowed */
	struct lvs_delta in;		/* request side: virtual to real */
	spinlock_t lock;
	/* second line */
	union {
		struct lvs_node answer;	/* by client, server and protocol */
		struct {
			void *answer_next;
			u32 answer_hash;
			__be16 sport;	/* answer.tag: the source port of full NAT */
			u16 synced_at;	/* when it was last synchronised: sync/master.c */
		};
	};
	union {
		struct lvs_wheel_node due;	/* lazy: lastuse is checked when it is due.  due.cpu never changes */
		struct {			/* uses its padding */
			u8 due_fields[LVS_WHEEL_NODE_END];
			bool is_narrow;		/* full NAT: its client has a path MTU that the server must not learn */
			u32 way[2];		/* the ways of requests and replies: fastpath/way.h */
			atomic_t n_control;	/* connections that this one controls */
		};
	};
	struct lvs_conn *control;	/* its template, or see LVS_CONN_RELATED */
	struct lvs_netns *ns;
};

struct lvs_conn6 {
	struct lvs_conn c;
	struct in6_addr caddr, vaddr, daddr;
};

static __always_inline bool lvs_same_addr(u8 af, const __be32 *a, const __be32 *b)
{
	if (likely(af == AF_INET))
		return a[0] == b[0];
	return !((a[0] ^ b[0]) | (a[1] ^ b[1]) | (a[2] ^ b[2]) | (a[3] ^ b[3]));
}

/* A connection with a helper, or a template of a persistence engine. */
struct lvs_extra {
	struct lvs_conn6 c;
	void *data;		/* kfree()d with it.  A helper has a struct lvs_control_stream, or NULL.
				 * A template has engine and key, as listings show them
				 */
	u32 salt;		/* template: the hash of its struct lvs_pe_key */
	u8 port;		/* with a helper: index into the helper's ports */
};

static __always_inline struct lvs_extra *lvs_extra(const struct lvs_conn *cp)
{
	return container_of(cp, struct lvs_extra, c.c);
}

static __always_inline bool lvs_conn_has_helper(const struct lvs_conn *cp)
{
	return (READ_ONCE(cp->flags) & (LVS_CONN_EXTRA | IP_VS_CONN_F_TEMPLATE)) == LVS_CONN_EXTRA;
}

/* A connection that was bound late.  With IPv4, the allocation ends after the struct lvs_conn. */
struct lvs_shifted {
	union {
		struct lvs_shift shift;
		struct lvs_proxy proxy;	/* only with full NAT */
	};
	struct lvs_conn6 c;
};

static __always_inline struct lvs_shift *lvs_conn_shift(const struct lvs_conn *cp)
{
	return &container_of(cp, struct lvs_shifted, c.c)->shift;
}

/* A connection with full NAT.  It may have LVS_CONN_LATE or LVS_CONN_PROXY, but not both. */
struct lvs_fullnat {
	struct lvs_port_pool *pool;	/* has the source address; NULL until lvs_conn_set_source() */
	union {				/* under the connection's lock */
		struct lvs_gate gate;	/* TCP */
		struct lvs_query {	/* UDP */
			u8 requests, answers;
		} query;
	};
	struct lvs_shifted shifted;
};

static __always_inline struct lvs_fullnat *lvs_fullnat(const struct lvs_conn *cp)
{
	return container_of(cp, struct lvs_fullnat, shifted.c.c);
}

static __always_inline struct lvs_proxy *lvs_conn_proxy(const struct lvs_conn *cp)
{
	return &lvs_fullnat(cp)->shifted.proxy;
}

static __always_inline struct lvs_gate *lvs_conn_gate(const struct lvs_conn *cp)
{
	return &lvs_fullnat(cp)->gate;
}

static __always_inline const __be32 *lvs_conn_source(const struct lvs_conn *cp)
{
	return lvs_fullnat(cp)->pool->key.source.ip6;
}

enum lvs_end { LVS_CLIENT, LVS_VIRTUAL, LVS_REAL };

/*
 * One word (IPv4) or four (IPv6).  If the server has the other family (daf != af), its address is
 * in dest->server.addr instead.
 */
static __always_inline const __be32 *lvs_end_addr(const struct lvs_conn *cp, u8 af,
						  enum lvs_end end)
{
	if (likely(af == AF_INET))
		return &cp->caddr + end;
	return ((const struct lvs_conn6 *)cp)->caddr.s6_addr32 + 4 * end;
}

static __always_inline const __be32 *lvs_conn_addr(const struct lvs_conn *cp, enum lvs_end end)
{
	return lvs_end_addr(cp, cp->af, end);
}

/* Was @cp made by lvs_source_clash(), for a socket of this host? */
static __always_inline bool lvs_conn_is_clash(const struct lvs_conn *cp)
{
	enum { CLASH = LVS_CONN_FULLNAT | LVS_CONN_RELATED };

	return (READ_ONCE(cp->flags) & CLASH) == CLASH;
}

/* The client's address, as the server sees it. */
static __always_inline const __be32 *lvs_conn_seen_addr(const struct lvs_conn *cp)
{
	return READ_ONCE(cp->flags) & LVS_CONN_FULLNAT ? lvs_conn_source(cp) : lvs_conn_addr(cp, LVS_CLIENT);
}

/* lvs_proxy_write() for a connection with LVS_CONN_PROXY. */
static inline u32 lvs_conn_write_header(const struct lvs_conn *cp, u8 *to)
{
	return lvs_proxy_write(to, lvs_conn_proxy(cp)->version, cp->af, lvs_conn_addr(cp, LVS_CLIENT), cp->cport,
			       lvs_conn_addr(cp, LVS_VIRTUAL), cp->vport);
}

static __always_inline u32 lvs_conn_fwd(const struct lvs_conn *cp)
{
	return READ_ONCE(cp->flags) & IP_VS_CONN_F_FWD_MASK;
}

static __always_inline bool lvs_conn_awaits_first_sync(const struct lvs_conn *cp)
{
	return unlikely(READ_ONCE(cp->flags) & LVS_CONN_YOUNG) && READ_ONCE(cp->state) == LVS_TCP_ESTABLISHED;
}

enum { LVS_SYNC_REFRESHES = 8 };	/* a connection in use is synchronised this often per timeout */

/* The copy on another director outlives @timeout by so many jiffies.  That covers the time until the next record. */
static __always_inline u32 lvs_sync_margin(u32 timeout)
{
	return timeout / LVS_SYNC_REFRESHES + HZ;
}

/* Decides whether a connection can make room for another one. */
enum lvs_wheel_kind lvs_conn_kind(const struct lvs_conn *cp);
/* Full NAT with TCP: may a new connection take its port, if no port is free? */
bool lvs_conn_port_is_spare(const struct lvs_conn *cp);
/*
 * Was the connection little used, and has it long been idle (@now: jiffies)?  Such a connection is
 * evicted before a new one is refused.
 */
bool lvs_conn_is_idle(const struct lvs_conn *cp, u32 now);

/* The key that a persistence engine has found in a packet. */
struct lvs_pe_key {
	const char *engine;
	const char *text;	/* in the packet */
	u32 len;
	u32 hash;		/* XORed into the template's hash.  A collision between two
				 * calls of one client only gives them the same server
				 */
};

/* The arguments for a new connection or template. */
struct lvs_conn_spec {
	u8 af, proto;
	__be16 cport, vport, dport;
	const __be32 *caddr, *vaddr;
	struct lvs_dest *dest;		/* NULL: bypass, to vaddr itself */
	u32 flags;			/* IP_VS_CONN_F_* */
	u32 timeout;			/* jiffies */
	struct lvs_conn *control;	/* n_control is raised already */
	u8 helper;			/* 1 + index into the helper's ports; 0: no helper */
	u8 proxy;			/* with LVS_CONN_PROXY: the version of the header */
	const struct lvs_pe_key *call;	/* for a template, or NULL */
	const struct lvs_shift *shift;	/* for late binding, or NULL */
	const struct lvs_gate *gate;	/* for full NAT with TCP */
};

/*
 * All of these must be called under rcu_read_lock(), and those that change the table with bottom halves off.
 * Finds the connection of a packet on its way to the server, and stores its hash in *@hash.
 */
struct lvs_conn *lvs_conn_table_in(const struct lvs_conn_table *t, u8 af, u8 proto, const __be32 *saddr,
				   __be16 sport, const __be32 *daddr, __be16 dport, u32 *hash);
/* Finds the connection of @s that was inserted under @hash. */
struct lvs_conn *lvs_conn_table_by_hash(const struct lvs_conn_table *t, const struct lvs_conn_spec *s, u32 hash);
/* Finds the connection of a packet on its way back to the client. */
struct lvs_conn *lvs_conn_table_out(const struct lvs_conn_table *t, u8 af, u8 proto, const __be32 *saddr,
				    __be16 sport, const __be32 *daddr, __be16 dport);
/* Finds the connection that has @port of @pool. */
struct lvs_conn *lvs_conn_table_by_port(const struct lvs_conn_table *t, const struct lvs_port_pool *pool, __be16 port);
struct lvs_conn *lvs_conn_table_find(const struct lvs_conn_table *t, const struct lvs_conn_spec *s);
/* Inserts @cp and returns NULL.  If an entry with the same key exists, returns that entry instead. */
struct lvs_conn *lvs_conn_table_add(struct lvs_conn_table *t, struct lvs_conn *cp, u32 hash);
/*
 * Gives @cp, which is in the table, the entry for answers.  If another connection has it, that one
 * keeps it, unless @anyhow is true.  An unconfirmed connection never takes it from a confirmed one.
 */
void lvs_conn_table_add_reply(struct lvs_conn_table *t, struct lvs_conn *cp, bool anyhow);
/*
 * Full NAT: gives @cp, which has its source and is not in the table yet, the entry for answers.  False: another
 * connection has it.  That can happen if one service has a server for all ports, and another for one port.
 */
bool lvs_conn_table_add_source(struct lvs_conn_table *t, struct lvs_conn *cp);
/* Hides @tmpl from new connections.  Listings then show its virtual and real port as 65535. */
void lvs_conn_table_invalidate(struct lvs_conn_table *t, struct lvs_conn *tmpl);
/* Must be called by the one that set LVS_CONN_DEAD. */
void lvs_conn_table_remove(struct lvs_conn_table *t, struct lvs_conn *cp);
/* lvs_htable_walk(), each connection once. */
struct lvs_conn *lvs_conn_table_walk(const struct lvs_conn_table *t, struct lvs_htable_cursor *at);

#endif
