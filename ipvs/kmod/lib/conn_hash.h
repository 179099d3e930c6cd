/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The table of connections as a namespace holds it, and the hash of its keys.  conn/conn_table.h
 * explains the table.  Pure: also built in user space.
 */
#ifndef LVS_LIB_CONN_HASH_H
#define LVS_LIB_CONN_HASH_H

#include "lib/hash.h"
#include "lib/htable.h"

enum { LVS_REPLY_PORTS = 4096 };

/* Full NAT: directors divide the ports into equal shares, and each uses its own share first. */
union lvs_port_share {
	struct {
		u16 rank;		/* 0 to @others */
		u8 others;		/* the number of other directors */
		bool is_strict;		/* they are all active, so TCP stays within its share, too */
	};
	u32 all;
};

struct lvs_conn_table {
	struct lvs_htable tab;
	struct lvs_hash_key key;
	struct lvs_htable pools;	/* conn/ports.h */
	union lvs_port_share share;
	/*
	 * The ports that answers of any connection so far could come from.  Most other packets
	 * need no lookup.  Several ports share a bit, and bits stay set: that costs only time.
	 */
	unsigned long reply_ports[LVS_REPLY_PORTS / BITS_PER_LONG];
};

lvs_assert_apart(struct lvs_conn_table, tab.count, key);

static inline union lvs_port_share lvs_port_share(const struct lvs_conn_table *t)
{
	return (union lvs_port_share){ .all = READ_ONCE(t->share.all) };
}

/* False: no connection has full NAT. */
static __always_inline bool lvs_conn_table_has_pools(const struct lvs_conn_table *t)
{
	return atomic_read(&t->pools.count);
}

static __always_inline u32 lvs_reply_port_bit(__be16 port)
{
	return ntohs(port) % LVS_REPLY_PORTS;
}

/* False: a packet from port @sport is no answer. */
static __always_inline bool lvs_conn_table_may_be_reply(const struct lvs_conn_table *t, __be16 sport)
{
	u32 bit = lvs_reply_port_bit(sport);

	return READ_ONCE(t->reply_ports[bit / BITS_PER_LONG]) >> bit % BITS_PER_LONG & 1;
}

enum { LVS_HASH_REPLY = 1U << 31 };

/* Hashes the protocol, the client's end, and the virtual or real end. */
static __always_inline u32 lvs_conn_table_hash(const struct lvs_conn_table *t, u8 af, u8 proto,
					       const __be32 *caddr, __be16 cport, const __be32 *addr,
					       __be16 port)
{
	u64 rest = lvs_pair64(proto, (u32)(__force u16)cport << 16 | (__force u16)port), w[5];
	const u32 *c = (__force const u32 *)caddr, *a = (__force const u32 *)addr;

	if (likely(af == AF_INET)) {
		w[0] = lvs_pair64(c[0], a[0]);
		w[1] = rest;
		return lvs_hash_words(&t->key, w, 2) & ~LVS_HASH_REPLY;
	}
	w[0] = lvs_pair64(c[0], c[1]);
	w[1] = lvs_pair64(c[2], c[3]);
	w[2] = lvs_pair64(a[0], a[1]);
	w[3] = lvs_pair64(a[2], a[3]);
	w[4] = rest;
	return lvs_hash_words(&t->key, w, 5) & ~LVS_HASH_REPLY;
}

#endif
