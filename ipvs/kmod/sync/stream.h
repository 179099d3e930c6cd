/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The stream between two directors that both have our module.  It carries batches of records
 * (record.h) in both directions: each one once and in order, whatever the network loses,
 * repeats or delays.  Pure: also built in user space.  Times are milliseconds of a clock that
 * only this director has.  The owner serialises all calls but lvs_stream_check().
 *
 * Sessions.  Each end offers a random number.  An end begins a session when a datagram returns its
 * offer, and it never makes that offer again.  So a replayed datagram cannot begin a session, and is
 * invalid in later sessions.  Within a session, batches and datagrams have sequence numbers, and each
 * is accepted once.  After LVS_STREAM_SILENCE without a datagram the session is over.
 *
 * Repair.  The receiver keeps batches that come early, and reports which ones it has.  The sender
 * retransmits the others.  It waits longer if acknowledgements are slow, because more datagrams would
 * make them slower still.  In a sweep, the sender sends all its connections.  A sweep happens at the
 * beginning of a session, after the sender's queue was full, and on request.  The receiver requests one
 * if it had records for unknown servers and has got new servers since.
 *
 * Time.  Each datagram has the clock of its sender.  This gives the receiver a lower bound for that
 * clock, and the receiver dates its own batches by this bound.  So a batch never looks younger than it
 * is.  It looks older by the shortest network delay of the last seconds.
 *
 * A datagram is a head of nine words of 64 bits, little-endian, and the body of a batch or nothing:
 *
 *   0   from the lowest bit on: version 2 (8), kind of the batch (8), its sweep (16), and the
 *       number of the last sweep that the sender has asked for (16); then one bit: the sender can read records of full NAT
 *   1   the session's number at the sender, or its offer
 *   2   that at the receiver, or its offer; 0 in a hello
 *   3   the number of the datagram
 *   4   the number of the batch, from 1 on; 0: there is none
 *   5   the last batch that the sender has taken
 *   6   bit n: it keeps the batch n + 1 after that one
 *   7   its clock (32), and when the batch was made, by the receiver's clock (32)
 *   8   SipHash-2-4 of these words and the body's digest, with a key for these two addresses and
 *       this direction.  The digest is a SipHash-2-4 with the cluster's key, so a body is read
 *       once for any number of receivers.  Without a key, the key is zeros and the digest is 0.
 */
#ifndef LVS_SYNC_STREAM_H
#define LVS_SYNC_STREAM_H

#include <linux/siphash.h>

#include "sync/record.h"

enum {
	LVS_STREAM_WINDOW = 64,		/* batches on their way */
	LVS_STREAM_QUEUE = 1024,	/* batches, including unsent ones */
	/* Milliseconds. */
	LVS_STREAM_ACK = 10,		/* longest delay of an acknowledgement */
	LVS_STREAM_HOLE = 8,		/* before a batch is repeated that a later one has overtaken */
	LVS_STREAM_REPEAT = 40,		/* before any other one is repeated */
	LVS_STREAM_LAG = 1000,		/* the longest round trip that these two allow for */
	LVS_STREAM_ALIVE = 250,		/* between two datagrams at most */
	LVS_STREAM_ASK = 500,		/* between two requests for a sweep at least */
	LVS_STREAM_SILENCE = 3000,
};

struct lvs_stream_keys {
	siphash_key_t out, in, body;
	bool is_secret;
};

struct lvs_stream_out {
	u64 acked, sent, queued;	/* numbers of batches */
	u64 kept;			/* by the receiver, as word 6 */
	u64 highest;			/* the last batch that is known to have arrived */
	u64 repeated;			/* bit n % LVS_STREAM_WINDOW: batch n was sent more than once */
	u32 lag;			/* how much longer a round trip takes than on an idle link */
	u32 repair_at;			/* earliest time of the next retransmission */
	u16 asked, served;		/* sweeps */
	bool sweeping, overflowed;
};

struct lvs_stream_in {
	u64 count;			/* number of the latest datagram */
	u64 taken, kept;		/* words 5 and 6 */
	u32 received_at;
	u32 ahead;			/* lower bound of the peer's clock minus ours */
	u32 lately, since;		/* the same bound, from the datagrams after @since */
	u32 made;			/* time at which the last batch taken was made */
	u32 unacked;
	u32 asked_at;
	u32 servers;			/* count of added servers when the first record was missed */
	u16 asks;
	bool missed, whole;
	bool lacks_fullnat;		/* a record with a source would end the peer's reading of its batch */
};

struct lvs_stream {
	struct lvs_stream_keys keys;
	siphash_key_t dice;
	u64 offer;
	u64 mine, theirs;		/* 0: there is no session */
	u64 hello;			/* the offer of a hello that waits for its answer, or 0 */
	u64 count;
	u32 due;			/* the next datagram leaves then, also without a batch */
	u64 repeats;			/* batches that were sent again */
	struct lvs_stream_out out;
	struct lvs_stream_in in;
	u32 sent_at[LVS_STREAM_WINDOW];
	struct lvs_sync_batch *early[LVS_STREAM_WINDOW];
	struct lvs_sync_batch *queue[LVS_STREAM_QUEUE];
};

/* The keys between the addresses @own and @other.  @secret: LVS_PEERS_KEY octets, or NULL. */
void lvs_stream_keys(struct lvs_stream_keys *k, const u8 *secret, const union nf_inet_addr *own,
		     const union nf_inet_addr *other);
/* @s is all zeros.  @dice is random. */
void lvs_stream_init(struct lvs_stream *s, const struct lvs_stream_keys *k, const siphash_key_t *dice, u32 now);
/* Ends the session and releases all batches. */
void lvs_stream_end(struct lvs_stream *s);

/* -------- sending */
/* Computes the digest of the complete batch @p.  The keys of any stream give the same result. */
void lvs_stream_seal(const struct lvs_stream_keys *k, struct lvs_sync_batch *p);
/*
 * Queues a sealed batch.  -ENOTCONN: there is no session; -ENOBUFS: the queue already has @most
 * batches (at most LVS_STREAM_QUEUE).  In both cases a later sweep sends the records.
 */
int lvs_stream_push(struct lvs_stream *s, struct lvs_sync_batch *p, u32 most);
/* A record could not be queued, so a sweep is needed. */
void lvs_stream_lost(struct lvs_stream *s);
/*
 * The kind of the batch of a sweep that the stream wants now, or 0.  The owner adds
 * LVS_SYNC_BATCH_LAST when it has no more.
 */
u8 lvs_stream_bulk_kind(const struct lvs_stream *s);
/*
 * True: send @head, with the body of *@p unless that is NULL.  Call this until it returns false, after
 * every other call and when the time from lvs_stream_wait() has passed.
 */
bool lvs_stream_next(struct lvs_stream *s, u32 now, __le64 *head, const struct lvs_sync_batch **p);
u32 lvs_stream_wait(const struct lvs_stream *s, u32 now);

/* -------- receiving */
enum lvs_stream_got {
	LVS_STREAM_GOOD,
	LVS_STREAM_BROKEN,
	LVS_STREAM_FOREIGN,		/* another protocol version */
	LVS_STREAM_FORGED,		/* with another key, or for other addresses */
	LVS_STREAM_OLD,			/* a duplicate, or from another session */
};
/* Checks the datagram of @len octets that starts at @p->head. */
enum lvs_stream_got lvs_stream_check(const struct lvs_stream_keys *k, struct lvs_sync_batch *p, u32 len);
/* Processes a datagram that has passed the check.  Takes over the caller's reference. */
enum lvs_stream_got lvs_stream_receive(struct lvs_stream *s, u32 now, struct lvs_sync_batch *p);
/* The next batch in order, with a reference, or NULL.  Its @made is by our clock, and not after @now. */
struct lvs_sync_batch *lvs_stream_take(struct lvs_stream *s, u32 now);
/* Notes that a record named an unknown server.  @servers counts the servers that were ever added here. */
void lvs_stream_missed(struct lvs_stream *s, u32 servers);
/* Requests a sweep if servers were added since then.  Call it periodically. */
void lvs_stream_request_bulk(struct lvs_stream *s, u32 now, u32 servers);
/* Has a sweep finished, and would another one add nothing? */
bool lvs_stream_is_whole(const struct lvs_stream *s, u32 servers);

#endif
