/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A conversation in lines of text over TCP, of which the module replaces a few characters.
 * Pure: also built in user space.
 *
 * struct lvs_line puts the lines of one direction together, whatever segments they come in.
 * struct lvs_seqadj remembers which characters were replaced.  Every segment that has some
 * of them gets the same replacement, also when it is sent again in other pieces.  Sequence
 * numbers behind a replacement move by the difference in length, and so do the receiver's
 * acknowledgements on their way back.
 *
 * Sequence numbers are in host order.  "Here" is as the sender counts, "there" as the
 * receiver counts.
 */
#ifndef LVS_HELPER_SEQADJ_H
#define LVS_HELPER_SEQADJ_H

#include "lib/kernel.h"

enum {
	LVS_LINE_ROOM = 128,	/* longer lines are skipped */
	LVS_REPLACEMENT_ROOM = 24,
	LVS_SEQADJ_MAX = 4,	/* unacknowledged replacements at most */
};

struct lvs_line {
	u32 next;		/* sequence number of the next byte to read */
	u32 at;			/* sequence number of text[0] */
	u8 len;
	bool begun;		/* @next is valid */
	bool ended;		/* the text ends with '\n' */
	bool skip;		/* too long, or no text */
	bool binary;
	bool done;		/* set by the owner: ignore the rest of this line */
	char text[LVS_LINE_ROOM];
};

/*
 * A segment of @len bytes at @seq is read next; returns how many of them were read
 * before.  After a gap, or behind bytes that are no text, it begins a new line.
 */
u32 lvs_line_segment(struct lvs_line *l, u32 seq, u32 len);
/* Reads on, up to the end of the line; returns how many bytes that were, 0 if @len is 0. */
u32 lvs_line_read(struct lvs_line *l, const u8 *data, u32 len);

struct lvs_replacement {
	u32 at;			/* here */
	u8 cut;			/* characters replaced, 1 or more... */
	u8 len;			/* ...by so many, 1 or more */
	char text[LVS_REPLACEMENT_ROOM];
};

/* The sum of all replacements, as in sync records: numbers after @init move by @delta, the others by @before. */
struct lvs_seq {
	u32 init, delta, before;
};

struct lvs_seqadj {
	u32 base;		/* offset of the numbers before the first replacement */
	u32 sent;		/* here: behind the last byte that passed */
	u32 acked;		/* here */
	struct lvs_seq restored;	/* the replacements of another director, if @is_restored */
	bool is_restored;
	u8 n;
	struct lvs_replacement of[LVS_SEQADJ_MAX];
};

/* Are any sequence numbers shifted? */
static inline bool lvs_seqadj_used(const struct lvs_seqadj *s)
{
	return s->n || s->base || s->is_restored;
}

/* False: there are too many replacements, or @new does not come after the others. */
bool lvs_seqadj_add(struct lvs_seqadj *s, const struct lvs_replacement *new);
u32 lvs_seqadj_to_receiver(const struct lvs_seqadj *s, u32 here);
/* Translates an acknowledgement back to the sender's numbers, never acknowledging more than @there does. */
u32 lvs_seqadj_to_sender(const struct lvs_seqadj *s, u32 there);
/* The length that lvs_seqadj_segment() gives a segment. */
u32 lvs_seqadj_length(const struct lvs_seqadj *s, u32 seq, u32 len);
/* Replaces in the @len bytes of a segment at @seq and returns the new length.  There must be room for it. */
u32 lvs_seqadj_segment(const struct lvs_seqadj *s, u32 seq, u8 *data, u32 len);
/* Moves the acknowledgement and the SACK blocks of a TCP header of @len bytes. */
void lvs_seqadj_acks(struct lvs_seqadj *s, u8 *header, u32 len);
/* False: nothing was replaced. */
bool lvs_seqadj_sum(const struct lvs_seqadj *s, struct lvs_seq *sum);
/* Discards our own replacements, and continues from the sum of another director. */
void lvs_seqadj_restore(struct lvs_seqadj *s, const struct lvs_seq *sum);

#endif
