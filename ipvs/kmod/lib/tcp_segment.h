/* SPDX-License-Identifier: GPL-2.0 */
/*
 * TCP headers for late binding: reads them, writes them, and shifts their numbers.
 * Pure: also built in user space.
 *
 * The module has told the client its own first sequence number, timestamp and window
 * scale.  The server has chosen others.  A shift is the difference:
 *
 *   server to client   sequence number + seq, TSval + ts, window << down
 *   client to server   acknowledgement and SACK blocks - seq, TSecr - ts, window << up
 */
#ifndef LVS_LIB_TCP_SEGMENT_H
#define LVS_LIB_TCP_SEGMENT_H

#include "lib/kernel.h"

enum {
	LVS_TCP_PSH = 0x08,
	LVS_TCP_LONGEST = 60,		/* header */
	LVS_TS_SIZE = 12,		/* the option with its padding */
	LVS_SCALE_MAX = 14,
	LVS_NO_SCALE = 15,
};

struct lvs_segment {
	u32 seq, ack;
	u32 tsval, tsecr;		/* with has_ts */
	u32 header, len;		/* octets of the header and of the data */
	u16 window;
	u8 flags;			/* LVS_TCP_* */
	bool has_ts;
	/* Only a SYN has these. */
	u16 mss;			/* 0: none */
	u8 scale;			/* or LVS_NO_SCALE */
	bool sack;
	bool joins;			/* MP_JOIN of Multipath TCP (RFC 8684) */
};

/*
 * The segment from @l4 to @end.  False: its header is not whole.  Options behind a broken one
 * are ignored, as Linux does.
 */
bool lvs_segment_read(const struct lvs_buf *buf, u32 l4, u32 end, struct lvs_segment *s);
/* Writes a header without ports and checksum, and returns its size.  @to has LVS_TCP_LONGEST octets. */
u32 lvs_segment_write(u8 *to, const struct lvs_segment *s);

/*
 * A server has answered our SYN with @foreign, an ACK of an earlier connection.  A reset ends that connection, but not a
 * TIME_WAIT that follows RFC 1337.  The returned SYN does: it has a higher number and no timestamp (RFC 1122, 4.2.2.13).
 * Reset its SYN-ACK, too.  Then the server accepts any SYN, so no later segment needs other numbers.
 */
struct lvs_segment lvs_segment_reopen(const struct lvs_segment *foreign);

struct lvs_shift {
	u32 seq, ts;
	u32 isn;			/* the client's; it distinguishes this connection from a later one */
	s8 down;			/* -LVS_SCALE_MAX to LVS_SCALE_MAX */
	u8 up;				/* not 0 if the server does not scale windows */
};

enum { LVS_SHIFT_SIZE = 16 };		/* octets in a sync record */
void lvs_shift_put(u8 *to, const struct lvs_shift *s);
/* False: it is out of range. */
bool lvs_shift_get(struct lvs_shift *s, const u8 *from);

static inline bool lvs_shift_same(const struct lvs_shift *a, const struct lvs_shift *b)
{
	return a->seq == b->seq && a->ts == b->ts && a->isn == b->isn && a->down == b->down && a->up == b->up;
}

/* @tcp has a header of @size octets, at least LVS_TCP_HEADER.  @sums: its checksum is complete, and must be updated. */
void lvs_shift_header(const struct lvs_shift *s, u8 *tcp, u32 size, bool reply, bool sums);

#endif
