// SPDX-License-Identifier: GPL-2.0
#include "helper/seqadj.h"
#include "lib/bytes.h"

/* ------------------------------------------------------------------- lines -- */

static void lvs_line_begin(struct lvs_line *l)
{
	l->at = l->next;
	l->len = 0;
	l->ended = false;
	l->skip = false;
	l->binary = false;
	l->done = false;
}

u32 lvs_line_segment(struct lvs_line *l, u32 seq, u32 len)
{
	s32 before = (s32)(l->next - seq);

	if (!l->begun || before < 0) {
		l->begun = true;
		l->next = seq;
		lvs_line_begin(l);
		return 0;
	}
	/* Where TLS ends, text may begin. */
	if (l->binary && (u32)before < len)
		lvs_line_begin(l);
	return min_t(u32, before, len);
}

static bool lvs_is_text(u8 c)
{
	return c >= ' ' || c == '\r' || c == '\n' || c == '\t';
}

u32 lvs_line_read(struct lvs_line *l, const u8 *data, u32 len)
{
	u32 i;

	if (l->ended)
		lvs_line_begin(l);
	for (i = 0; i < len && !l->ended; i++) {
		l->ended = data[i] == '\n';
		if (!lvs_is_text(data[i]))
			l->binary = true;
		if (l->binary || l->len == LVS_LINE_ROOM)
			l->skip = true;
		else
			l->text[l->len++] = (char)data[i];
	}
	l->next += i;
	return i;
}

/* ----------------------------------------------------------------- splices -- */

/*
 * The length of the part of the replacement that stands for the first @i original characters.  A
 * segment may end between them.  The last character always gets at least one byte.
 */
static u32 lvs_seqadj_part(const struct lvs_replacement *p, u32 i)
{
	return i < p->cut ? min(i, (u32)p->len - 1) : p->len;
}

bool lvs_seqadj_add(struct lvs_seqadj *s, const struct lvs_replacement *new)
{
	const struct lvs_replacement *last = &s->of[s->n ? s->n - 1 : 0];

	if (!new->cut || !new->len || new->len > LVS_REPLACEMENT_ROOM)
		return false;
	if (s->n && (s32)(new->at - last->at - last->cut) < 0)
		return false;
	if (s->n == LVS_SEQADJ_MAX) {
		if ((s32)(s->acked - s->of[0].at - s->of[0].cut) < 0)
			return false;
		s->base += s->of[0].len - s->of[0].cut;
		memmove(&s->of[0], &s->of[1], (LVS_SEQADJ_MAX - 1) * sizeof(s->of[0]));
		s->n--;
	}
	if (!s->n)
		s->acked = new->at;
	/* The server retransmits the last reply that the other director has changed. */
	if (!s->n && s->is_restored && (s32)(new->at - s->restored.init) <= 0) {
		s->base = s->restored.before;
		s->is_restored = false;
	}
	s->of[s->n++] = *new;
	return true;
}

static u32 lvs_seqadj_own(const struct lvs_seqadj *s, u32 here)
{
	u32 by = s->base, i;
	s32 in;

	for (i = 0; i < s->n; i++) {
		in = (s32)(here - s->of[i].at);
		if (in <= 0)
			break;
		if (in < s->of[i].cut)
			return s->of[i].at + by + lvs_seqadj_part(&s->of[i], (u32)in);
		by += s->of[i].len - s->of[i].cut;
	}
	return here + by;
}

u32 lvs_seqadj_to_receiver(const struct lvs_seqadj *s, u32 here)
{
	return s->is_restored && (s32)(here - s->restored.init) <= 0 ? here + s->restored.before : lvs_seqadj_own(s, here);
}

/* The characters of @p that lie in front of number @seq + @len. */
static u32 lvs_seqadj_passed(const struct lvs_replacement *p, u32 seq, u32 len)
{
	s64 in = (s64)len - (s32)(p->at - seq);

	return in <= 0 ? 0 : in < p->cut ? (u32)in : p->cut;
}

/* Only replacements in this segment count.  Offsets from other directors do not change its length. */
u32 lvs_seqadj_length(const struct lvs_seqadj *s, u32 seq, u32 len)
{
	u32 now = len, from, to, i;

	for (i = 0; i < s->n; i++) {
		from = lvs_seqadj_passed(&s->of[i], seq, 0);
		to = lvs_seqadj_passed(&s->of[i], seq, len);
		now += lvs_seqadj_part(&s->of[i], to) - lvs_seqadj_part(&s->of[i], from) - (to - from);
	}
	return now;
}

u32 lvs_seqadj_to_sender(const struct lvs_seqadj *s, u32 there)
{
	u32 by = s->base, i, here;
	s32 in;

	if (s->is_restored && (s32)(there - s->restored.before - s->restored.init) <= 0)
		return there - s->restored.before;
	for (i = 0; i < s->n; i++) {
		const struct lvs_replacement *p = &s->of[i];

		in = (s32)(there - by - p->at);
		if (in <= 0)
			break;
		if (in < p->len) {
			here = p->at + (in == p->len - 1 ? p->cut - 1 : min((u32)in, (u32)p->cut - 1));
			return (s32)(here - s->sent) > 0 ? s->sent : here;
		}
		by += p->len - p->cut;
	}
	return there - by;
}

u32 lvs_seqadj_segment(const struct lvs_seqadj *s, u32 seq, u8 *data, u32 len)
{
	u32 now = len, i, part, till;
	s32 from, to;

	/* Go from the last to the first, so that earlier offsets stay valid. */
	for (i = s->n; i-- > 0;) {
		const struct lvs_replacement *p = &s->of[i];

		from = (s32)(p->at - seq);
		if (from <= -p->cut || from >= (s32)len)
			continue;
		to = from + p->cut;
		part = from < 0 ? lvs_seqadj_part(p, (u32)-from) : 0;
		till = to > (s32)len ? lvs_seqadj_part(p, len - (u32)from) : p->len;
		from = max(from, 0);
		to = min_t(s32, to, len);
		memmove(data + from + (till - part), data + to, now - (u32)to);
		memcpy(data + from, p->text + part, till - part);
		now += till - part - (u32)(to - from);
	}
	return now;
}

/* ----------------------------------------------------------- other directors -- */

bool lvs_seqadj_sum(const struct lvs_seqadj *s, struct lvs_seq *sum)
{
	const struct lvs_replacement *last = &s->of[s->n ? s->n - 1 : 0];

	*sum = s->restored;
	if (!s->n)
		return s->is_restored;
	sum->init = last->at;
	sum->before = lvs_seqadj_own(s, last->at) - last->at;
	sum->delta = sum->before + last->len - last->cut;
	return true;
}

void lvs_seqadj_restore(struct lvs_seqadj *s, const struct lvs_seq *sum)
{
	*s = (struct lvs_seqadj){ .base = sum->delta, .restored = *sum, .is_restored = true };
}

/* ---------------------------------------------------------- acknowledgements -- */

void lvs_seqadj_acks(struct lvs_seqadj *s, u8 *header, u32 len)
{
	enum { ACK = 8, OPTIONS = 20, END = 0, NOP = 1, SACK = 5 };
	u32 ack = lvs_seqadj_to_sender(s, lvs_get32(header + ACK)), at = OPTIONS, i;

	lvs_put32(header + ACK, ack);
	if ((s32)(ack - s->acked) > 0)
		s->acked = ack;
	while (at + 1 < len && header[at] != END) {
		u32 size = header[at] == NOP ? 1 : header[at + 1];

		if (!size || (size == 1 && header[at] != NOP) || size > len - at)
			break;
		for (i = 2; header[at] == SACK && i + 4 <= size; i += 4)
			lvs_put32(header + at + i, lvs_seqadj_to_sender(s, lvs_get32(header + at + i)));
		at += size;
	}
}
