// SPDX-License-Identifier: GPL-2.0
#include "lib/bytes.h"
#include "lib/state.h"
#include "lib/tcp_segment.h"

enum { LVS_OPT_END, LVS_OPT_NOP, LVS_OPT_MSS, LVS_OPT_SCALE, LVS_OPT_SACK_OK, LVS_OPT_SACK, LVS_OPT_TS = 8 };
enum { LVS_OPT_MPTCP = 30, LVS_MP_JOIN = 1 };
enum { LVS_AT_SEQ = 4, LVS_AT_ACK = 8, LVS_AT_SIZE = 12, LVS_AT_WINDOW = 14, LVS_AT_SUM = 16 };

/* Moves *@at to the next option, and returns its length.  0: there is none. */
static __always_inline u32 lvs_option(const u8 *tcp, u32 size, u32 *at)
{
	while (*at < size && tcp[*at] == LVS_OPT_NOP)
		++*at;
	if (*at + 2 > size || tcp[*at] == LVS_OPT_END || tcp[*at + 1] < 2 || *at + tcp[*at + 1] > size)
		return 0;
	return tcp[*at + 1];
}

static void lvs_segment_option(struct lvs_segment *s, const u8 *option, u32 len)
{
	if (option[0] == LVS_OPT_TS && len == 10) {
		s->has_ts = true;
		s->tsval = lvs_get32(option + 2);
		s->tsecr = lvs_get32(option + 6);
	} else if (option[0] == LVS_OPT_MSS && len == 4) {
		s->mss = (u16)lvs_get16(option + 2);
	} else if (option[0] == LVS_OPT_SCALE && len == 3) {
		s->scale = min_t(u8, option[2], LVS_SCALE_MAX);
	} else if (option[0] == LVS_OPT_SACK_OK && len == 2) {
		s->sack = true;
	} else if (option[0] == LVS_OPT_MPTCP && len == 12 && option[2] >> 4 == LVS_MP_JOIN) {
		s->joins = true;
	}
}

bool lvs_segment_read(const struct lvs_buf *buf, u32 l4, u32 end, struct lvs_segment *s)
{
	u8 copy[LVS_TCP_LONGEST];
	const u8 *tcp = lvs_peek(buf, l4, LVS_TCP_HEADER, copy);
	u32 size = tcp ? (tcp[LVS_AT_SIZE] >> 4) * 4U : 0, at, len;

	if (size < LVS_TCP_HEADER || l4 + size > end)
		return false;
	tcp = lvs_peek(buf, l4, size, copy);
	if (!tcp)
		return false;
	*s = (struct lvs_segment){
		.seq = lvs_get32(tcp + LVS_AT_SEQ), .ack = lvs_get32(tcp + LVS_AT_ACK),
		.header = size, .len = end - l4 - size, .flags = tcp[LVS_TCP_FLAGS],
		.window = (u16)lvs_get16(tcp + LVS_AT_WINDOW), .scale = LVS_NO_SCALE,
	};
	for (at = LVS_TCP_HEADER; (len = lvs_option(tcp, size, &at)); at += len)
		lvs_segment_option(s, tcp + at, len);
	return true;
}

/* Appends an option, with padding in front up to a whole word.  Returns where its value goes. */
static u8 *lvs_option_add(u8 *tcp, u32 *size, u8 kind, u8 len)
{
	u8 *option;

	memset(tcp + *size, LVS_OPT_NOP, 4);
	*size += ALIGN((u32)len, 4);
	option = tcp + *size - len;
	option[0] = kind;
	option[1] = len;
	return option + 2;
}

u32 lvs_segment_write(u8 *to, const struct lvs_segment *s)
{
	bool is_syn = s->flags & LVS_TCP_SYN;
	u32 size = LVS_TCP_HEADER;
	u8 *stamps;

	memset(to, 0, LVS_TCP_HEADER);
	lvs_put32(to + LVS_AT_SEQ, s->seq);
	lvs_put32(to + LVS_AT_ACK, s->ack);
	lvs_put16(to + LVS_AT_WINDOW, s->window);
	to[LVS_TCP_FLAGS] = s->flags;
	if (is_syn && s->mss)
		lvs_put16(lvs_option_add(to, &size, LVS_OPT_MSS, 4), s->mss);
	if (is_syn && s->sack)
		lvs_option_add(to, &size, LVS_OPT_SACK_OK, 2);
	if (s->has_ts) {
		stamps = lvs_option_add(to, &size, LVS_OPT_TS, 10);
		lvs_put32(stamps, s->tsval);
		lvs_put32(stamps + 4, s->tsecr);
	}
	if (is_syn && s->scale != LVS_NO_SCALE)
		*lvs_option_add(to, &size, LVS_OPT_SCALE, 3) = s->scale;
	to[LVS_AT_SIZE] = (u8)(size / 4 << 4);
	return size;
}

struct lvs_segment lvs_segment_reopen(const struct lvs_segment *foreign)
{
	return (struct lvs_segment){ .flags = LVS_TCP_SYN, .seq = foreign->ack + U16_MAX, .window = U16_MAX, .scale = LVS_NO_SCALE };
}

/* ------------------------------------------------------------------ shifts -- */

void lvs_shift_put(u8 *to, const struct lvs_shift *s)
{
	lvs_put32(to, s->seq);
	lvs_put32(to + 4, s->ts);
	lvs_put32(to + 8, s->isn);
	lvs_put32(to + 12, (u32)(u8)s->down << 24 | (u32)s->up << 16);
}

bool lvs_shift_get(struct lvs_shift *s, const u8 *from)
{
	s->seq = lvs_get32(from);
	s->ts = lvs_get32(from + 4);
	s->isn = lvs_get32(from + 8);
	s->down = (s8)from[12];
	s->up = from[13];
	return s->down >= -LVS_SCALE_MAX && s->down <= LVS_SCALE_MAX && s->up <= LVS_SCALE_MAX;
}

/*
 * Adds @by to the number at @at, and returns the change of the checksum (RFC 1624).  An option may
 * begin at an odd offset.
 */
static __always_inline u64 lvs_shift_number(u8 *tcp, u32 at, u32 by)
{
	u32 old = lvs_get32(tcp + at);

	lvs_put32(tcp + at, old + by);
	return ((u64)(u32)~old + (u32)(old + by)) << (at % 2 * 8);
}

/* A window that does not fit the field becomes the largest one. */
static u64 lvs_shift_window(u8 *tcp, int by)
{
	u32 old = lvs_get16(tcp + LVS_AT_WINDOW), now = by < 0 ? old >> -by : min_t(u32, old << by, U16_MAX);

	lvs_put16(tcp + LVS_AT_WINDOW, now);
	return (~old & U16_MAX) + now;
}

static __always_inline u64 lvs_shift_options(const struct lvs_shift *s, u8 *tcp, u32 size, bool reply)
{
	u32 at, len, edge;
	u64 sum = 0;

	for (at = LVS_TCP_HEADER; (len = lvs_option(tcp, size, &at)); at += len) {
		if (tcp[at] == LVS_OPT_TS && len == 10)
			sum += reply ? lvs_shift_number(tcp, at + 2, s->ts) : lvs_shift_number(tcp, at + 6, -s->ts);
		else if (tcp[at] == LVS_OPT_SACK && !reply)
			for (edge = 2; edge + 4 <= len; edge += 4)
				sum += lvs_shift_number(tcp, at + edge, -s->seq);
	}
	return sum;
}

void lvs_shift_header(const struct lvs_shift *s, u8 *tcp, u32 size, bool reply, bool sums)
{
	int window = reply ? s->down : s->up;
	u64 sum;

	/* Without ACK, a segment of the client has none of the server's numbers. */
	if (!reply && !(tcp[LVS_TCP_FLAGS] & LVS_TCP_ACK))
		return;
	sum = reply ? lvs_shift_number(tcp, LVS_AT_SEQ, s->seq) : lvs_shift_number(tcp, LVS_AT_ACK, -s->seq);
	if (window)
		sum += lvs_shift_window(tcp, window);
	sum += lvs_shift_options(s, tcp, size, reply);
	if (!sums)
		return;
	sum += ~lvs_get16(tcp + LVS_AT_SUM) & U16_MAX;
	while (sum >> 16)
		sum = (sum & U16_MAX) + (sum >> 16);
	lvs_put16(tcp + LVS_AT_SUM, ~(u32)sum);
}
