/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The header of the PROXY protocol, versions 1 and 2, in front of a client's first byte.  This decides;
 * packet/fullnat.c sends the packets.  Pure: also built in user space.
 *
 * The server gets a SYN whose sequence number is lower by the length of the header.  So the header
 * fills the numbers up to the client's first byte, and no later segment needs a change.
 *
 *   client                  module                    server
 *   SYN isn           -->   SYN isn - len       -->
 *                     <--   ack isn + 1         <--   SYN-ACK, ack isn + 1 - len
 *   ACK               -->   the header          -->
 *                     <--                       <--   ack isn + 1: the header is no longer due
 *
 * Rules:
 *  - The module has no timer.  The header takes the place of the client's ACK.  If it is lost, the
 *    server repeats its SYN-ACK or the client its first bytes, and either one repeats the header.
 *  - The header is always one whole segment.
 *  - A client cannot write the header.  Its SYN loses its data, nothing else passes before the server has
 *    accepted that SYN, and nothing passes that touches the numbers of the header while it is due.
 *    This does not hold against the SYN cookies of a server; see packet/FULLNAT.md.
 *  - A client cannot open a second connection, which would have no header.  The server gets only the first SYN
 *    and its repetitions, and only until another segment has passed.
 */
#ifndef LVS_LIB_PROXY_HEADER_H
#define LVS_LIB_PROXY_HEADER_H

#include "lib/gate.h"

enum {
	LVS_PROXY_VERSIONS = 2,
	LVS_PROXY_LONGEST = 104,	/* octets: version 1 with IPv6 */
	LVS_PROXY_PAUSE = HZ / 20,	/* first bytes that follow the header so closely do not repeat it */
};

/* The gate has the client's first number and the stage of the handshake.  It sees each segment first. */
struct lvs_proxy {
	u32 sent;			/* jiffies when the header last left */
	u8 version, len;
};

/*
 * Writes the header for TCP from @client to @service, and returns its length.  @to has LVS_PROXY_LONGEST
 * octets.  An address has one word (AF_INET) or four.
 */
u32 lvs_proxy_write(u8 *to, u8 version, u8 af, const __be32 *client, __be16 cport, const __be32 *service, __be16 vport);

enum lvs_proxy_request {
	LVS_PROXY_DROP,
	LVS_PROXY_PASS,
	LVS_PROXY_REPLACE,		/* the server gets lvs_proxy_segment() instead */
	LVS_PROXY_PRECEDE,		/* it gets lvs_proxy_segment() first */
};
/* A segment of the client.  @is_due: the server has not acknowledged the header.  @now: jiffies. */
enum lvs_proxy_request lvs_proxy_request(struct lvs_proxy *p, const struct lvs_gate *g, const struct lvs_segment *s,
					 bool is_due, u32 now);
/*
 * For the client's SYN, the SYN for the server.  For a SYN with another number, an ACK.  For any other segment, the
 * segment of the header.
 */
struct lvs_segment lvs_proxy_segment(const struct lvs_proxy *p, const struct lvs_gate *g, const struct lvs_segment *s);

enum lvs_proxy_reply {
	LVS_PROXY_UNRELATED,		/* it says nothing about the header */
	LVS_PROXY_MISSING,		/* the header is due, and the client must get the acknowledgement isn + 1 */
	LVS_PROXY_ARRIVED,
	LVS_PROXY_FORGOTTEN,		/* the server has begun another connection with these ports */
};
/* A segment of the server. */
enum lvs_proxy_reply lvs_proxy_reply(const struct lvs_proxy *p, const struct lvs_gate *g, const struct lvs_segment *s, bool is_due);

/* Is @seq the number of the server's SYN, or of an octet of the header? */
static inline bool lvs_proxy_covers(const struct lvs_proxy *p, const struct lvs_gate *g, u32 seq)
{
	return g->seq - seq <= p->len;
}

#endif
