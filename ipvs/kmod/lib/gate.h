/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The gate of a TCP connection with full NAT.  This decides; packet/fullnat.c sends the packets.  Pure: also built
 * in user space.
 *
 * The server knows a client only by its source port, and may have another client's connection with that port.  So
 * the gate opens only when the sequence numbers show that both ends mean the same connection.
 *
 *   a new connection     SYN_SENT --the server's SYN-ACK--> SYN_RECEIVED --the client's ACK--> OPEN
 *
 *   from a sync record   SYNCED_OPENING, SYNCED, SYNCED_CLOSING --the server's numbers fit the record--> OPEN
 *                        SYNCED --a segment of the client--> CLAIMED --the server's numbers fit either--> OPEN
 *
 * A record may be out of date: the master can have given the port away while its records were lost.  The numbers of
 * another connection fit a record by chance once in 16,384 times.  If a director loses the source address, its own
 * entries count as records from then on.
 */
#ifndef LVS_LIB_GATE_H
#define LVS_LIB_GATE_H

#include "lib/tcp_segment.h"

enum lvs_gate_stage {
	LVS_GATE_SYN_SENT,
	LVS_GATE_SYNCED_OPENING,
	LVS_GATE_SYN_RECEIVED,
	LVS_GATE_SYNCED_CLOSING,
	LVS_GATE_SYNCED,
	LVS_GATE_CLAIMED,
	LVS_GATE_OPEN,
};

enum {
	LVS_GATE_STEP = 1 << 17,	/* octets: @seq follows the stream in such steps... */
	LVS_GATE_SLACK = 4096,		/* ...and a number may be so far before it */
	LVS_GATE_RESETS = 8,		/* foreign segments that one handshake answers */
};

struct lvs_gate {
	u32 seq;			/* the client's: its first number, and later a recently acknowledged one */
	union {
		u32 server_isn[2];	/* the numbers of the last SYN-ACK and the first; SYN cookies make them differ */
		struct {
			u32 seq, ack;
		} claim;		/* LVS_GATE_CLAIMED: the client's first segment on this director */
	};
	u16 syn_len;			/* octets of data in the SYN */
	u8 stage;
	u8 resets;			/* left */
};

/* The gate of a connection that begins with @syn. */
struct lvs_gate lvs_gate_new(const struct lvs_segment *syn);
/* The gate of a connection from a record, which has the sender's @seq and enum lvs_tcp_state. */
struct lvs_gate lvs_gate_of_record(u32 seq, u8 state);

/* A segment of the client.  False: drop it. */
bool lvs_gate_request(struct lvs_gate *g, const struct lvs_segment *s);

enum lvs_gate_reply {
	LVS_GATE_PASS,
	LVS_GATE_DROP,
	LVS_GATE_FOREIGN,		/* drop it, and end its connection at the server: see lvs_segment_reopen() */
	LVS_GATE_TICKLE,		/* drop it, and make the client send its numbers */
};
/* A segment of the server.  @header: the length of the PROXY header, or 0. */
enum lvs_gate_reply lvs_gate_reply(struct lvs_gate *g, const struct lvs_segment *s, u32 header);

/* Can @seq be a current number of this client?  Only a gate that is not open knows that. */
bool lvs_gate_covers(const struct lvs_gate *g, u32 seq);

/* The server has acknowledged @ack through the open gate.  True: g->seq must become @ack. */
static __always_inline bool lvs_gate_lags(const struct lvs_gate *g, u32 ack)
{
	return ack - READ_ONCE(g->seq) + LVS_GATE_SLACK >= LVS_GATE_STEP;
}

#endif
