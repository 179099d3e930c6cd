/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Late binding: a connection from the client's SYN until a server has answered.  This decides;
 * late.c sends the packets.  Pure: also built in user space.
 *
 *   client            module                      worker             server
 *   SYN         -->   SYNACK_SENT
 *               <--   SYN-ACK
 *   ACK, data   -->   OPEN: holds the data   -->  reads it
 *                     CALLING                <--  verdict
 *                     the client's SYN       ---------------------->
 *                     bound                  <----------------------  SYN-ACK
 *                     the held data          ---------------------->
 *
 * Rules:
 *  - The module never acknowledges data.  So the client retransmits it, and each retransmission
 *    repeats the pending step.  A timer sends only the reset of an expired connection.
 *  - The module does not read the data.  The server gets the bytes that the worker has seen.
 *  - The SYN for the server has only the options that the client was granted: no ECN, no
 *    Multipath TCP, no Fast Open.
 *  - If anything is unusual, the server is the socket that listens on this host ("mine").  A client
 *    can cause that, so the program with that socket must also connect from the client's address
 *    (divert.c).
 */
#ifndef LVS_LATE_HANDSHAKE_H
#define LVS_LATE_HANDSHAKE_H

#include "lib/hash.h"
#include "lib/tcp_segment.h"

enum {
	LVS_HOLD = 16384,		/* octets, of one connection... */
	LVS_HOLD_ALL = 32 << 20,	/* ...and of a namespace */
	LVS_HANDSHAKE_ASKS = 32,	/* questions about one connection */
	LVS_HANDSHAKE_VERDICT = HZ,	/* after this time, the local socket gets the connection */
	LVS_HANDSHAKE_SERVER = HZ / 2,	/* a server fails after this time and two retransmissions */
	LVS_HANDSHAKE_LIFE = 30 * HZ,	/* a connection expires this long after its SYN... */
	LVS_HANDSHAKE_STALLED = 3 * HZ,	/* ...or, while memory is short, this long after its last step */
	LVS_OUR_SCALE = 7,		/* the scale of most servers, whose windows then need no shift */
};

enum lvs_stage { LVS_STAGE_SYNACK_SENT, LVS_STAGE_OPEN, LVS_STAGE_CONNECTING };

struct lvs_handshake {
	struct lvs_segment syn;		/* the client's, with its latest timestamp */
	u32 isn, tsval;			/* ours */
	u32 since;			/* jiffies: the first data, or the first SYN for this server */
	u16 window;			/* the client's latest */
	u8 stage;
	u8 asks, repeats;
	bool is_mine;			/* about the current server... */
	u8 resets;			/* ...and its foreign segments */
	bool fin;			/* a FIN follows the held data */
	/* The data: @have octets from the beginning, and one more piece behind a gap. */
	u32 have, from, to, room;
	u8 *bytes;
};

enum lvs_handshake_step {
	LVS_DO_NONE,
	LVS_DO_PASS,			/* the segment belongs to another connection */
	LVS_DO_CHALLENGE,		/* a SYN or a reset may be forged: send lvs_handshake_challenge() */
	LVS_DO_END,			/* the client has reset it */
	LVS_DO_SYNACK,			/* send lvs_handshake_synack() */
	LVS_DO_ASK,			/* show the data to a worker */
	LVS_DO_LOCAL,			/* connect to the local socket */
	LVS_DO_CONNECT,			/* send lvs_handshake_syn() */
	LVS_DO_UNANSWERED, LVS_DO_REFUSED,
	LVS_DO_RESET,			/* the server has an older handshake with these ports: reset it, and call */
	LVS_DO_REOPEN,			/* the same, perhaps in TIME_WAIT: reset it, and send lvs_segment_reopen() */
	LVS_DO_BIND,
};

void lvs_handshake_begin(struct lvs_handshake *w, const struct lvs_segment *syn, u32 isn, u32 tsval);
/* @held counts the held bytes of all waiters. */
void lvs_handshake_end(struct lvs_handshake *w, atomic_t *held);
/* A segment of the client, whose data is at @data of @buf. */
enum lvs_handshake_step lvs_handshake_client(struct lvs_handshake *w, const struct lvs_segment *s,
			      const struct lvs_buf *buf, u32 data, u32 now, atomic_t *held);
/* A segment of the server that is being called. */
enum lvs_handshake_step lvs_handshake_server(struct lvs_handshake *w, const struct lvs_segment *s);
/* These set the stage: LVS_STAGE_OPEN to ask a worker, and LVS_STAGE_CONNECTING to connect to a server. */
void lvs_handshake_open(struct lvs_handshake *w, u32 now);
void lvs_handshake_choose(struct lvs_handshake *w, bool is_mine, u32 now);
/* Has the connection expired?  @born and @now are jiffies.  @is_short: waiters or their memory are running out. */
bool lvs_handshake_has_expired(const struct lvs_handshake *w, u32 born, u32 now, bool is_short);

struct lvs_segment lvs_handshake_synack(const struct lvs_handshake *w, u16 mss);
/* The challenge ACK of RFC 5961.  A client that has lost the connection answers it with an exact reset. */
struct lvs_segment lvs_handshake_challenge(const struct lvs_handshake *w);
struct lvs_segment lvs_handshake_syn(const struct lvs_handshake *w);
/* @answer is the server's SYN-ACK.  Does it accept all that the client was granted, on a path that takes @mss octets? */
bool lvs_handshake_accepts(const struct lvs_handshake *w, const struct lvs_segment *answer, u32 mss);
struct lvs_shift lvs_handshake_shift(const struct lvs_handshake *w, const struct lvs_segment *answer);
/* The segment with the held data from @at on, for a path that takes @mss octets.  The last one ends at w->have. */
struct lvs_segment lvs_handshake_data(const struct lvs_handshake *w, const struct lvs_segment *answer, u32 at, u32 mss);

/*
 * SYN cookies (RFC 4987): in a flood, a SYN creates no state.  Our sequence number is a keyed hash, and
 * encodes one of four MSS values.  Our timestamp encodes window scale and SACK, so clients without
 * timestamps get neither.  @flow is a keyed hash of addresses and ports.  A cookie is valid for two
 * values of @period.
 */
void lvs_cookie_make(struct lvs_handshake *w, const struct lvs_segment *syn, const struct lvs_hash_key *key, u32 flow,
		     u32 period);
enum lvs_cookie {
	LVS_COOKIE_BAD,
	LVS_COOKIE_AHEAD,		/* the client is ours, but an earlier segment must come first */
	LVS_COOKIE_GOOD,		/* *@w is as after lvs_cookie_make() */
};
enum lvs_cookie lvs_cookie_check(struct lvs_handshake *w, const struct lvs_segment *s, const struct lvs_hash_key *key,
				 u32 flow, u32 period);

#endif
