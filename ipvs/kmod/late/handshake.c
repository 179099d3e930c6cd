// SPDX-License-Identifier: GPL-2.0
#include "late/handshake.h"
#include "lib/gate.h"
#include "lib/state.h"

enum { LVS_HOLD_LEAST = 512, LVS_USUAL_MSS = 536, LVS_LEAST_MSS = 256 };
/*
 * A range behind a gap must end within the first LVS_GAP_FREE octets, or within LVS_GAP_RATIO times the
 * octets that have come.  So a few octets cannot reserve much memory.
 */
enum { LVS_GAP_FREE = 2048, LVS_GAP_RATIO = 4 };

void lvs_handshake_begin(struct lvs_handshake *w, const struct lvs_segment *syn, u32 isn, u32 tsval)
{
	*w = (struct lvs_handshake){ .syn = *syn, .isn = isn, .tsval = tsval };
}

void lvs_handshake_end(struct lvs_handshake *w, atomic_t *held)
{
	atomic_sub((int)w->room, held);
	kfree(w->bytes);
}

void lvs_handshake_open(struct lvs_handshake *w, u32 now)
{
	w->stage = LVS_STAGE_OPEN;
	w->since = now;
}

void lvs_handshake_choose(struct lvs_handshake *w, bool is_mine, u32 now)
{
	w->stage = LVS_STAGE_CONNECTING;
	w->since = now;
	w->is_mine = is_mine;
	w->resets = 0;
	w->repeats = 0;
}

bool lvs_handshake_has_expired(const struct lvs_handshake *w, u32 born, u32 now, bool is_short)
{
	return now - born >= LVS_HANDSHAKE_LIFE ||
	       (is_short && w->stage != LVS_STAGE_SYNACK_SENT && now - w->since >= LVS_HANDSHAKE_STALLED);
}

/* ---------------------------------------------------------------- the data -- */

/* May the octets from @from to @to be held, although they are behind a gap? */
static bool lvs_handshake_takes_ahead(const struct lvs_handshake *w, u32 from, u32 to)
{
	if (w->to && (to < w->from || from > w->to))
		return false;
	if (w->to) {
		from = min(from, w->from);
		to = max(to, w->to);
	}
	return to <= LVS_GAP_FREE || to <= LVS_GAP_RATIO * (w->have + to - from);
}

static bool lvs_handshake_grow(struct lvs_handshake *w, u32 need, atomic_t *held)
{
	u32 room = max_t(u32, LVS_HOLD_LEAST, 1U << fls(need - 1));
	u8 *bytes = NULL;

	if (atomic_add_return((int)room, held) <= LVS_HOLD_ALL)
		bytes = kmalloc(room, GFP_ATOMIC | __GFP_NOWARN);
	if (!bytes) {
		atomic_sub((int)room, held);
		return false;
	}
	if (w->room)
		memcpy(bytes, w->bytes, w->room);
	lvs_handshake_end(w, held);
	w->bytes = bytes;
	w->room = room;
	return true;
}

/*
 * Stores the octets from @from to @to, which are at @data.  Octets that a worker may have seen are not
 * overwritten.  Only one out-of-order range is kept; the client must retransmit others.  False: there
 * is no memory.
 */
static bool lvs_handshake_hold(struct lvs_handshake *w, u32 from, u32 to, const struct lvs_buf *buf, u32 data, atomic_t *held)
{
	u32 first = max(from, w->have);
	const void *there;

	if (to <= first || (from > w->have && !lvs_handshake_takes_ahead(w, from, to)))
		return true;
	if (to > w->room && !lvs_handshake_grow(w, to, held))
		return false;
	there = lvs_peek(buf, data + first - from, to - first, w->bytes + first);
	if (!there)
		return true;
	if (there != w->bytes + first)
		memcpy(w->bytes + first, there, to - first);
	if (from <= w->have) {
		w->have = to;
	} else {
		w->from = w->to ? min(from, w->from) : from;
		w->to = max(to, w->to);
	}
	if (w->to && w->from <= w->have) {
		w->have = max(w->have, w->to);
		w->from = w->to = 0;
	}
	return true;
}

/* -------------------------------------------------------------- the client -- */

static enum lvs_handshake_step lvs_handshake_connecting(struct lvs_handshake *w, u32 now)
{
	if (w->repeats < 2)
		w->repeats++;
	if (!w->is_mine && w->repeats == 2 && now - w->since >= LVS_HANDSHAKE_SERVER)
		return LVS_DO_UNANSWERED;
	return LVS_DO_CONNECT;
}

static enum lvs_handshake_step lvs_handshake_took(struct lvs_handshake *w, const struct lvs_segment *s,
				   const struct lvs_buf *buf, u32 data, u32 now, atomic_t *held)
{
	u32 from = s->seq - w->syn.seq - 1, to = from + s->len;
	bool is_first = !w->have && !w->to && !w->fin, has_room, is_new;

	if (from > LVS_HOLD)
		return LVS_DO_NONE;
	is_new = to > w->have || (!s->len && !w->fin);
	has_room = w->fin || lvs_handshake_hold(w, from, min_t(u32, to, LVS_HOLD), buf, data, held);
	w->fin |= s->flags & LVS_TCP_FIN && to == w->have;
	if (w->stage == LVS_STAGE_CONNECTING)
		return is_new && has_room && from ? LVS_DO_NONE : lvs_handshake_connecting(w, now);
	if (is_first)
		w->since = now;
	if (!has_room || (w->fin && !w->have) || now - w->since >= LVS_HANDSHAKE_VERDICT || w->asks >= LVS_HANDSHAKE_ASKS)
		return LVS_DO_LOCAL;
	if (!w->have || from > w->have)
		return LVS_DO_NONE;
	w->asks++;
	w->repeats += !is_new;
	return LVS_DO_ASK;
}

/* A reset must have the number that we have acknowledged, or the one after the held data (RFC 5961). */
static enum lvs_handshake_step lvs_handshake_reset(const struct lvs_handshake *w, const struct lvs_segment *s)
{
	u32 at = s->seq - w->syn.seq - 1;

	if (!at || at == w->have + w->fin)
		return LVS_DO_END;
	return at <= U16_MAX ? LVS_DO_CHALLENGE : LVS_DO_PASS;
}

enum lvs_handshake_step lvs_handshake_client(struct lvs_handshake *w, const struct lvs_segment *s,
			      const struct lvs_buf *buf, u32 data, u32 now, atomic_t *held)
{
	if (s->flags & LVS_TCP_RST)
		return lvs_handshake_reset(w, s);
	if ((s->flags & (LVS_TCP_SYN | LVS_TCP_ACK)) == LVS_TCP_SYN) {
		if (s->seq != w->syn.seq)
			return LVS_DO_CHALLENGE;
		if (w->stage != LVS_STAGE_SYNACK_SENT)
			return LVS_DO_NONE;
		w->syn.tsval = s->tsval;
		return LVS_DO_SYNACK;
	}
	if ((s->flags & (LVS_TCP_SYN | LVS_TCP_ACK)) != LVS_TCP_ACK || s->ack != w->isn + 1)
		return LVS_DO_PASS;
	if (w->stage == LVS_STAGE_SYNACK_SENT)
		lvs_handshake_open(w, now);
	w->window = s->window;
	if (s->has_ts && (s32)(s->tsval - w->syn.tsval) > 0)
		w->syn.tsval = s->tsval;
	return s->len || s->flags & LVS_TCP_FIN ? lvs_handshake_took(w, s, buf, data, now, held) : LVS_DO_NONE;
}

struct lvs_segment lvs_handshake_synack(const struct lvs_handshake *w, u16 mss)
{
	return (struct lvs_segment){
		.flags = LVS_TCP_SYN | LVS_TCP_ACK, .seq = w->isn, .ack = w->syn.seq + 1, .window = U16_MAX,
		.has_ts = w->syn.has_ts, .tsval = w->tsval, .tsecr = w->syn.tsval, .mss = mss, .sack = w->syn.sack,
		.scale = w->syn.scale == LVS_NO_SCALE ? LVS_NO_SCALE : LVS_OUR_SCALE,
	};
}

struct lvs_segment lvs_handshake_challenge(const struct lvs_handshake *w)
{
	struct lvs_segment s = lvs_handshake_synack(w, 0);

	s.flags = LVS_TCP_ACK;
	s.seq++;
	if (s.scale != LVS_NO_SCALE)
		s.window = (U16_MAX >> LVS_OUR_SCALE) + 1;
	return s;
}

/* -------------------------------------------------------------- the server -- */

enum lvs_handshake_step lvs_handshake_server(struct lvs_handshake *w, const struct lvs_segment *s)
{
	bool answers = s->ack == w->syn.seq + 1;

	if (!(s->flags & LVS_TCP_ACK))
		return LVS_DO_NONE;
	if (s->flags & LVS_TCP_RST)
		return answers ? LVS_DO_REFUSED : LVS_DO_NONE;
	if (s->flags & LVS_TCP_SYN && answers)
		return LVS_DO_BIND;
	if (w->resets == LVS_GATE_RESETS)
		return LVS_DO_NONE;
	w->resets++;
	return s->flags & LVS_TCP_SYN ? LVS_DO_RESET : LVS_DO_REOPEN;
}

struct lvs_segment lvs_handshake_syn(const struct lvs_handshake *w)
{
	struct lvs_segment s = w->syn;

	s.flags = LVS_TCP_SYN;
	s.ack = s.tsecr = s.len = 0;
	return s;
}

/*
 * No ICMP error of ours would tell the client that its segments are too large.  A client that was granted
 * SACK does not count duplicate ACKs without SACK blocks, so it would repair each loss by a timeout.  A
 * client that was granted timestamps may drop segments without them (RFC 7323).  A missing window scale
 * does no harm, because the shift makes up for it.
 */
bool lvs_handshake_accepts(const struct lvs_handshake *w, const struct lvs_segment *answer, u32 mss)
{
	return answer->mss >= min_t(u32, w->syn.mss, mss) && (answer->sack || !w->syn.sack) &&
	       (answer->has_ts || !w->syn.has_ts);
}

/* Windows are scaled only if both ends have named a scale (RFC 7323). */
struct lvs_shift lvs_handshake_shift(const struct lvs_handshake *w, const struct lvs_segment *answer)
{
	struct lvs_shift shift = { .seq = w->isn - answer->seq, .ts = w->tsval - answer->tsval, .isn = w->syn.seq };

	if (w->syn.scale == LVS_NO_SCALE)
		return shift;
	shift.down = (s8)((answer->scale == LVS_NO_SCALE ? 0 : answer->scale) - LVS_OUR_SCALE);
	shift.up = answer->scale == LVS_NO_SCALE ? w->syn.scale : 0;
	return shift;
}

struct lvs_segment lvs_handshake_data(const struct lvs_handshake *w, const struct lvs_segment *answer, u32 at, u32 mss)
{
	struct lvs_segment s = {
		.flags = LVS_TCP_ACK, .seq = w->syn.seq + 1 + at, .ack = answer->seq + 1,
		.window = (u16)min_t(u32, (u32)w->window << lvs_handshake_shift(w, answer).up, U16_MAX),
		.has_ts = w->syn.has_ts && answer->has_ts, .tsval = w->syn.tsval, .tsecr = answer->tsval,
	};

	mss = max_t(u32, min_t(u32, mss, answer->mss ?: LVS_USUAL_MSS), LVS_LEAST_MSS);
	s.len = min(w->have - at, mss - (s.has_ts ? LVS_TS_SIZE : 0));
	if (at + s.len == w->have)
		s.flags |= (s.len ? LVS_TCP_PSH : 0) | (w->fin ? LVS_TCP_FIN : 0);
	return s;
}

/* ----------------------------------------------------------------- cookies -- */

/* In our timestamp: the window scale, and a bit for SACK. */
enum { LVS_COOKIE_SACK = 16, LVS_COOKIE_OPTIONS = 31 };
static const u16 lvs_cookie_mss[] = { LVS_USUAL_MSS, 1220, 1380, 1440 };

static u32 lvs_cookie_isn(const struct lvs_hash_key *key, u32 flow, u32 seq, u32 period, u32 mss)
{
	const u64 words[] = { lvs_pair64(flow, seq), lvs_pair64(period, mss) };

	return lvs_hash_words(key, words, 2) << 2 | mss;
}

static u32 lvs_cookie_stamp(const struct lvs_hash_key *key, u32 flow)
{
	const u64 word = flow;

	return lvs_hash_words(key, &word, 1) & ~LVS_COOKIE_OPTIONS;
}

static void lvs_cookie_begin(struct lvs_handshake *w, struct lvs_segment syn, u32 isn, u32 tsval)
{
	syn.mss = lvs_cookie_mss[isn % 4];
	syn.sack = syn.has_ts && tsval & LVS_COOKIE_SACK;
	syn.scale = syn.has_ts ? tsval % LVS_COOKIE_SACK : LVS_NO_SCALE;
	syn.window = (u16)min_t(u32, (u32)syn.window << syn.scale % LVS_NO_SCALE, U16_MAX);
	lvs_handshake_begin(w, &syn, isn, tsval);
}

void lvs_cookie_make(struct lvs_handshake *w, const struct lvs_segment *syn, const struct lvs_hash_key *key, u32 flow,
		     u32 period)
{
	u32 mss = ARRAY_SIZE(lvs_cookie_mss) - 1;

	while (mss && lvs_cookie_mss[mss] > syn->mss)
		mss--;
	lvs_cookie_begin(w, *syn, lvs_cookie_isn(key, flow, syn->seq, period, mss),
			 lvs_cookie_stamp(key, flow) | (syn->sack ? LVS_COOKIE_SACK : 0) | syn->scale);
}

enum lvs_cookie lvs_cookie_check(struct lvs_handshake *w, const struct lvs_segment *s, const struct lvs_hash_key *key,
				 u32 flow, u32 period)
{
	struct lvs_segment syn = *s;
	u32 isn = s->ack - 1;

	if ((s->flags & (LVS_TCP_SYN | LVS_TCP_ACK | LVS_TCP_RST)) != LVS_TCP_ACK)
		return LVS_COOKIE_BAD;
	syn.seq--;
	if (isn == lvs_cookie_isn(key, flow, syn.seq, period, isn % 4) ||
	    isn == lvs_cookie_isn(key, flow, syn.seq, period - 1, isn % 4)) {
		lvs_cookie_begin(w, syn, isn, s->tsecr);
		return LVS_COOKIE_GOOD;
	}
	return s->has_ts && (s->tsecr & ~LVS_COOKIE_OPTIONS) == lvs_cookie_stamp(key, flow) ? LVS_COOKIE_AHEAD :
											       LVS_COOKIE_BAD;
}
