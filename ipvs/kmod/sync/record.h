/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A batch: the records of one datagram between two directors that both have our module.
 * stream.h carries batches.  Pure: also built in user space.
 *
 * A record takes a multiple of 8 octets, 24 for most.  Numbers are in network order.
 *
 *   kind (1), protocol (1), ports of client, service and server (2 each), state (1),
 *   timeout in seconds (3), addresses of client, service and server (4 each)
 *   with the kind's bit 1   the addresses are of IPv6 (16 each), and 4 zeros follow them
 *   with 2                  then the firewall mark (4) and the idle time in milliseconds (4)
 *   with 4                  it is a persistence template
 *   with 8                  then the lengths of engine and key (1 each), both texts, and zeros
 *   with 16                 the shift of late binding (16) follows the addresses
 *   with 32                 the sequence numbers of replies (12, as in version 1) and 4 zeros follow that
 *   with 64                 the source of full NAT (as in version 1; with IPv4, then 4 zeros) follows that
 *
 * The age of a record is the age of its batch plus its idle time: the time since the connection's last
 * packet.  A client can reuse a port and get another server.  The ages show which of two such
 * connections is the later one, no matter which director sends the records or how late they arrive.
 */
#ifndef LVS_SYNC_RECORD_H
#define LVS_SYNC_RECORD_H

#include "lib/state.h"
#include "sync/wire.h"

enum {
	LVS_SYNC_BATCH_HEAD = 72,	/* stream.h */
	LVS_SYNC_BATCH_BODY = 1376,	/* with all headers of IPv6, 1,496 octets */
};

/* A bulk sync, or sweep, sends all connections of a director, in any number of batches. */
enum { LVS_SYNC_BATCH_BULK = 1, LVS_SYNC_BATCH_FIRST = 2, LVS_SYNC_BATCH_LAST = 4 };

struct lvs_sync_batch {
	u32 refs;			/* under the lock of the streams that have it */
	u32 made;			/* ms: when its first record was written, or earlier */
	u32 len, count;			/* octets of the body, and records */
	u8 kind;			/* LVS_SYNC_BATCH_*; 0: ordinary updates */
	u16 sweep;			/* the request that a sweep answers */
	u64 digest;			/* hash of the body */
	/* These two are the datagram. */
	__le64 head[LVS_SYNC_BATCH_HEAD / 8];
	u8 body[LVS_SYNC_BATCH_BODY];
};

/* Any context.  An empty one with one reference, or NULL. */
struct lvs_sync_batch *lvs_sync_batch_new(u32 now);
void lvs_sync_batch_put(struct lvs_sync_batch *p);
/*
 * Is a record of this @age older than the local connection, which has been @idle for so long?  Both are
 * in ticks, and exact to one tick.  Within that error the record wins, unless it would give another
 * server to a connection that this director forwards (@own).
 */
static inline bool lvs_sync_is_stale(u32 age, u32 idle, bool own)
{
	return own ? age + 1 >= idle : age > idle + 1;
}

/* -------- Most records are short: of IPv4, and of kind 0.  These are written and read inline. */
enum { LVS_RECORD_SHORT = 24, LVS_RECORD_SECONDS = 0xffffff };

/* False: there is no room for it. */
bool lvs_sync_batch_add(struct lvs_sync_batch *p, const struct lvs_sync_record *r);
/* Adds the records of @more to @p, and makes @p as old as the older one.  False: there is no room for them. */
bool lvs_sync_batch_append(struct lvs_sync_batch *p, const struct lvs_sync_batch *more);
/*
 * The record at *@at, which begins as 0.  1: *@r is the next one, all of it checked.  0: there
 * are no more.  -EINVAL: the rest is broken.  The texts of *@r are in the batch.
 */
int lvs_sync_batch_next(const struct lvs_sync_batch *p, u32 *at, struct lvs_sync_record *r);

static __always_inline void lvs_record_begin(u8 *to, u8 kind, const struct lvs_sync_record *r)
{
	__be32 word = htonl((u32)r->state << 24 | min_t(u32, r->timeout, LVS_RECORD_SECONDS));

	to[0] = kind;
	to[1] = r->proto;
	memcpy(to + 2, &r->cport, 2);
	memcpy(to + 4, &r->vport, 2);
	memcpy(to + 6, &r->dport, 2);
	memcpy(to + 8, &word, 4);
}

static __always_inline void lvs_record_ends4(u8 *to, const struct lvs_sync_record *r)
{
	memcpy(to + 12, &r->caddr, 4);
	memcpy(to + 16, &r->vaddr, 4);
	memcpy(to + 20, &r->daddr, 4);
}

/* lvs_sync_batch_add() of a record that is known to be short. */
static __always_inline bool lvs_sync_batch_add_short(struct lvs_sync_batch *p, const struct lvs_sync_record *r)
{
	u8 *to = p->body + p->len;

	if (unlikely(p->len > LVS_SYNC_BATCH_BODY - LVS_RECORD_SHORT))
		return false;
	p->len += LVS_RECORD_SHORT;
	p->count++;
	lvs_record_begin(to, 0, r);
	lvs_record_ends4(to, r);
	return true;
}

/* Reads the fields that lvs_record_begin() has written, except the kind. */
static __always_inline void lvs_record_get_begin(struct lvs_sync_record *r, const u8 *from)
{
	__be32 word;

	r->proto = from[1];
	memcpy(&r->cport, from + 2, 2);
	memcpy(&r->vport, from + 4, 2);
	memcpy(&r->dport, from + 6, 2);
	memcpy(&word, from + 8, 4);
	r->state = from[8];
	r->timeout = ntohl(word) & LVS_RECORD_SECONDS;
}

static __always_inline void lvs_record_get_ends4(struct lvs_sync_record *r, const u8 *from)
{
	memcpy(&r->caddr, from + 12, 4);
	memcpy(&r->vaddr, from + 16, 4);
	memcpy(&r->daddr, from + 20, 4);
}

/* lvs_sync_batch_next() if the record is a short one of TCP; otherwise false.  *@r is all zeros, or from this function. */
static __always_inline bool lvs_sync_batch_next_tcp(const struct lvs_sync_batch *p, u32 *at, struct lvs_sync_record *r)
{
	const u8 *from = p->body + *at;

	if (p->len - *at < LVS_RECORD_SHORT || from[0] || from[1] != IPPROTO_TCP || from[8] >= LVS_TCP_STATES)
		return false;
	*at += LVS_RECORD_SHORT;
	r->af = AF_INET;
	lvs_record_get_begin(r, from);
	lvs_record_get_ends4(r, from);
	return true;
}

#endif
