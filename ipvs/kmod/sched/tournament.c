// SPDX-License-Identifier: GPL-2.0
#include "sched/tournament.h"

enum { LVS_TOURNAMENT_TRIES = 8 };

/*
 * Layout behind the seats: a bitmap of noted seats, a load for each seat, and the matches.  Match 1
 * is the final.  Match i is between the winners of matches 2i and 2i + 1; from cap / 2 on, it is
 * between seats 2i - cap and 2i - cap + 1.  A match stores its loser, and entry 0 stores the
 * champion.  So every seat is stored in exactly one entry on its path to the root, and an unchanged
 * result needs no write.
 */

/* One bit would do, but with two bytes the minimum of four seats fills a word. */
enum { LVS_TOURNAMENT_NOTE_BYTES = 2 };
enum { LVS_TOURNAMENT_PER_SEAT =
	LVS_TOURNAMENT_NOTE_BYTES + sizeof(struct lvs_load) + sizeof(u64) + sizeof(u32) };

static inline unsigned long *lvs_tournament_notes(const struct lvs_server_array *t)
{
	return lvs_server_array_extra(t);
}

static inline struct lvs_matches lvs_tournament_matches(const struct lvs_server_array *t)
{
	struct lvs_matches m;

	m.load = (struct lvs_load *)((u8 *)lvs_tournament_notes(t) + LVS_TOURNAMENT_NOTE_BYTES * t->cap);
	m.bar = (u64 *)(m.load + t->cap);
	m.loser = (u32 *)(m.bar + t->cap);
	return m;
}

static struct lvs_server_array *lvs_tournament_seats_held(struct lvs_sched_inst *inst)
{
	struct lvs_tournament *best = lvs_sched_priv(inst);

	return rcu_dereference_protected(best->seats, 1);
}

/* -------- comparing seats */

/* Does seat @a beat seat @b?  In a draw, the newer server wins. */
static bool lvs_seat_beats(const struct lvs_load *load, u32 a, u32 b)
{
	const struct lvs_load *l = &load[a], *r = &load[b];

	if (lvs_load_less(l->load, l->weight, r->load, r->weight))
		return true;
	return a > b && !lvs_load_less(r->load, r->weight, l->load, l->weight);
}

/* Is the load too large for a key?  Then keys are not used. */
static inline bool lvs_load_wide(const struct lvs_load *l)
{
	return (l->load | (u64)l->weight << 16) > U32_MAX;
}

/*
 * Load per weight in units of 2^-32, rounded down.  Keys compare like the exact fractions: with
 * weights below 2^16, two different fractions differ by more than one unit.
 */
static inline u64 lvs_load_key(const struct lvs_load *l)
{
	return likely(l->weight) ? div_u64(l->load << 32, l->weight) : U64_MAX - 1;
}

/* -------- the matches; all functions up to lvs_tournament_noted() need inst->lock */

/*
 * @seat has lost match @at, which is between @half seats and the next @half.
 * A seat from the other side wins the match if its key is below the bar.
 */
static inline void lvs_tournament_lost(const struct lvs_matches *m, unsigned long at, u32 seat, u32 half)
{
	m->loser[at] = seat;
	if (at)
		m->bar[at] = lvs_load_key(&m->load[seat]) + !(seat & half);
}

static inline void lvs_tournament_crown(struct lvs_tournament *best, const struct lvs_server_array *t, u32 seat)
{
	best->match.loser[0] = seat;
	WRITE_ONCE(best->champion, best->match.load[seat].weight ? t->at[seat] : NULL);
}

/*
 * The champion's load has grown: replays its matches up to the root, and the winner of each moves
 * on.  Every new connection costs log2(seats) of these steps, so a step compares only one number.
 * The bar of entry 0 is 0, which ends the loop.
 */
static noinline void lvs_tournament_yield(struct lvs_tournament *best, const struct lvs_server_array *t, u32 seat)
{
	const struct lvs_matches m = best->match;
	unsigned long at = ((unsigned long)t->cap + seat) / 2;
	u64 key = lvs_load_key(&m.load[seat]), bar;
	u32 other;

	for (;; at /= 2) {
		LVS_STEP();
		if (likely(key < m.bar[at]))
			continue;
		if (!at)
			break;
		other = m.loser[at];
		bar = m.bar[at];
		m.loser[at] = seat;
		m.bar[at] = key + (seat < other);
		key = bar - (other < seat);
		seat = other;
	}
	lvs_tournament_crown(best, t, seat);
}

/* The load of any @seat has grown: replays its matches up to the one that it had lost. */
static noinline void lvs_tournament_sink(struct lvs_tournament *best, const struct lvs_server_array *t, u32 seat)
{
	const struct lvs_matches m = best->match;
	unsigned long at = ((unsigned long)t->cap + seat) / 2;
	u32 half = 1, comes = seat, other;

	for (; (other = m.loser[at]) != seat; at /= 2, half *= 2) {
		LVS_STEP();
		if (lvs_seat_beats(m.load, comes, other))
			continue;
		lvs_tournament_lost(&m, at, comes, half);
		comes = other;
	}
	lvs_tournament_lost(&m, at, comes, half);
	if (!at)
		lvs_tournament_crown(best, t, comes);
}

/*
 * @seat has improved, so it repeats the match that it had lost.  The winner of that match
 * is stored higher up, at the match that it lost itself.  If @seat beats it now,
 * the former winner moves down and @seat goes on to its place.
 */
static noinline void lvs_tournament_rise(struct lvs_tournament *best, const struct lvs_server_array *t, u32 seat)
{
	const struct lvs_matches m = best->match;
	unsigned long at = ((unsigned long)t->cap + seat) / 2, place;
	u32 half = 1, below;

	for (; m.loser[at] != seat; at /= 2, half *= 2)
		LVS_STEP();
	for (place = at; place; place = at) {
		below = half;
		do {
			LVS_STEP();
			at /= 2;
			half *= 2;
		} while ((m.loser[at] ^ seat) >= 2 * below);
		if (!lvs_seat_beats(m.load, seat, m.loser[at])) {
			lvs_tournament_lost(&m, place, seat, below);
			return;
		}
		lvs_tournament_lost(&m, place, m.loser[at], below);
	}
	lvs_tournament_crown(best, t, seat);
}

static __always_inline void lvs_tournament_seat(struct lvs_tournament *best, struct lvs_server_array *t, u32 seat)
{
	const struct lvs_server *s = READ_ONCE(t->at[seat]);
	struct lvs_load now = s ? best->load(s) : LVS_LOAD_NONE;
	struct lvs_load was = best->match.load[seat];

	if (now.roomy != was.roomy)
		WRITE_ONCE(best->roomy, best->roomy + now.roomy - was.roomy);
	if (unlikely(lvs_load_wide(&now)))
		best->wide = true;
	best->match.load[seat] = now;
	if (lvs_load_less(now.load, now.weight, was.load, was.weight))
		lvs_tournament_rise(best, t, seat);
	else if (!lvs_load_less(was.load, was.weight, now.load, now.weight))
		return;
	else if (best->match.loser[0] == seat && likely(!best->wide))
		lvs_tournament_yield(best, t, seat);
	else
		lvs_tournament_sink(best, t, seat);
}

static void lvs_tournament_noted(struct lvs_tournament *best, struct lvs_server_array *t)
{
	unsigned long *notes = lvs_tournament_notes(t), bits;
	u32 i;

	if (!xchg(&best->postponed, 0))
		return;
	for (i = 0; i * BITS_PER_LONG < t->cap; i++) {
		if (!READ_ONCE(notes[i]))
			continue;
		for (bits = xchg(&notes[i], 0); bits; bits &= bits - 1)
			lvs_tournament_seat(best, t, i * BITS_PER_LONG + (u32)__ffs(bits));
	}
}

/*
 * Called after unlocking: plays the seats that were noted meanwhile.  If another CPU has the lock,
 * that CPU plays them.
 */
static noinline void lvs_tournament_rest(struct lvs_sched_inst *inst)
{
	struct lvs_tournament *best = lvs_sched_priv(inst);

	do {
		if (!spin_trylock(&inst->lock))
			return;
		lvs_tournament_noted(best, lvs_tournament_seats_held(inst));
		spin_unlock(&inst->lock);
		/* Unlock before reading postponed: a CPU that notes a seat later finds the lock free. */
		smp_mb();
	} while (READ_ONCE(best->postponed));
}

static __always_inline void lvs_tournament_finish(struct lvs_sched_inst *inst)
{
	struct lvs_tournament *best = lvs_sched_priv(inst);

	/* Unlock before reading postponed, as in lvs_tournament_rest(). */
	smp_mb();
	if (unlikely(READ_ONCE(best->postponed)))
		lvs_tournament_rest(inst);
}

/*
 * Notes the seat of @s for the CPU that has the lock.  Repeats that if the array was replaced
 * meanwhile.  An array that is published later is filled from the counters, and needs no note.
 */
static noinline void lvs_tournament_note(struct lvs_sched_inst *inst, const struct lvs_server *s)
{
	struct lvs_tournament *best = lvs_sched_priv(inst);
	struct lvs_server_array *t;
	u32 seat;

	do {
		t = rcu_dereference(best->seats);
		seat = lvs_seat_of(inst, s);
		if (seat < t->cap)
			set_bit((int)(seat % BITS_PER_LONG),
				&lvs_tournament_notes(t)[seat / BITS_PER_LONG]);
		/* Sets the note before postponed announces it. */
		smp_mb__after_atomic();
		xchg(&best->postponed, 1);
	} while (t != rcu_access_pointer(best->seats));
	lvs_tournament_rest(inst);
}

void lvs_tournament_counts(struct lvs_sched_inst *inst, struct lvs_server *s)
{
	struct lvs_tournament *best = lvs_sched_priv(inst);
	struct lvs_server_array *t;
	u32 seat;

	/* Orders the caller's change of the counters before the reads below. */
	smp_mb__after_atomic();
	if (!spin_trylock(&inst->lock)) {
		lvs_tournament_note(inst, s);
		return;
	}
	t = lvs_tournament_seats_held(inst);
	seat = lvs_seat_of(inst, s);
	if (likely(seat < t->cap))
		lvs_tournament_seat(best, t, seat);
	spin_unlock(&inst->lock);
	lvs_tournament_finish(inst);
}

/* The champion has reached its threshold or is being removed, and the tournament is not updated yet. */
static noinline struct lvs_server *lvs_tournament_again(struct lvs_sched_inst *inst)
{
	struct lvs_tournament *best = lvs_sched_priv(inst);
	struct lvs_server *s = NULL;
	u32 tries, seat;

	for (tries = 0; tries < LVS_TOURNAMENT_TRIES; tries++) {
		spin_lock(&inst->lock);
		s = best->champion;
		seat = s ? lvs_seat_of(inst, s) : LVS_NO_SEAT;
		if (seat != LVS_NO_SEAT)
			lvs_tournament_seat(best, lvs_tournament_seats_held(inst), seat);
		s = best->champion;
		spin_unlock(&inst->lock);
		if (!s || lvs_server_eligible(s))
			break;
	}
	lvs_tournament_finish(inst);
	return s;
}

struct lvs_server *lvs_tournament_pick(struct lvs_sched_inst *inst, const struct lvs_pick *p)
{
	struct lvs_tournament *best = lvs_sched_priv(inst);
	struct lvs_server *s = READ_ONCE(best->champion);

	if (likely(!s || lvs_server_eligible(s)))
		return s;
	return lvs_tournament_again(inst);
}

/* -------- configuration */

static void lvs_tournament_begin(struct lvs_sched_inst *inst) __acquires(&inst->lock)
{
	local_bh_disable();
	spin_lock(&inst->lock);
}

static void lvs_tournament_end(struct lvs_sched_inst *inst) __releases(&inst->lock)
{
	spin_unlock(&inst->lock);
	lvs_tournament_finish(inst);
	local_bh_enable();
}

/* Computes the load of every seat from the current counters. */
static void lvs_tournament_enter(struct lvs_tournament *best, const struct lvs_server_array *t)
{
	struct lvs_load *load = best->match.load;
	u32 i, roomy = 0;

	best->wide = false;
	for (i = 0; i < t->cap; i++) {
		load[i] = t->at[i] ? best->load(t->at[i]) : LVS_LOAD_NONE;
		roomy += load[i].roomy;
		best->wide |= lvs_load_wide(&load[i]);
	}
	WRITE_ONCE(best->roomy, roomy);
}

/* Plays all matches: first computes the winners, then replaces them with the losers, from the final down. */
static void lvs_tournament_season(struct lvs_tournament *best, const struct lvs_server_array *t)
{
	const struct lvs_matches m = lvs_tournament_matches(t);
	u32 i, a, b, crown, half = t->cap / 2;

	best->match = m;
	lvs_tournament_enter(best, t);
	for (i = t->cap - 1; i; i--) {
		a = i < half ? m.loser[2 * i] : 2 * i - t->cap;
		b = i < half ? m.loser[2 * i + 1] : a + 1;
		m.loser[i] = lvs_seat_beats(m.load, a, b) ? a : b;
	}
	crown = m.loser[1];
	for (i = 1; i < t->cap; i++) {
		a = m.loser[i] ^ (i < half ? m.loser[2 * i] ^ m.loser[2 * i + 1] : 1);
		lvs_tournament_lost(&m, i, a, t->cap >> fls((int)i));
	}
	m.bar[0] = 0;
	lvs_tournament_crown(best, t, crown);
}

static int lvs_tournament_remake(struct lvs_sched_inst *inst)
{
	struct lvs_tournament *best = lvs_sched_priv(inst);
	struct lvs_server_array *old = lvs_tournament_seats_held(inst);
	struct lvs_server_array *t = lvs_server_array_alloc(inst->pool, LVS_TOURNAMENT_PER_SEAT);

	if (!t)
		return -ENOMEM;
	lvs_tournament_begin(inst);
	lvs_server_array_set_seats(inst, t);
	rcu_assign_pointer(best->seats, t);
	/* A CPU that noted a seat in the old array had changed the counters before. */
	smp_mb();
	lvs_tournament_season(best, t);
	lvs_tournament_end(inst);
	if (old)
		kvfree_rcu(old, rcu);
	return 0;
}

int lvs_tournament_start(struct lvs_sched_inst *inst, lvs_load_fn load)
{
	struct lvs_tournament *best = lvs_sched_priv(inst);

	best->load = load;
	return lvs_tournament_remake(inst);
}

void lvs_tournament_stop(struct lvs_sched_inst *inst)
{
	kvfree(lvs_tournament_seats_held(inst));
}

int lvs_tournament_added(struct lvs_sched_inst *inst, struct lvs_server *s)
{
	struct lvs_server_array *t = lvs_tournament_seats_held(inst);
	u32 seat;

	if (lvs_server_array_unfit(t, inst->pool))
		return lvs_tournament_remake(inst);
	lvs_tournament_begin(inst);
	seat = lvs_server_array_add(inst, t, s);
	/* Publishes the seat before it reads the counters; pairs with lvs_tournament_counts(). */
	smp_mb();
	lvs_tournament_seat(lvs_sched_priv(inst), t, seat);
	lvs_tournament_end(inst);
	return 0;
}

void lvs_tournament_removed(struct lvs_sched_inst *inst, struct lvs_server *s)
{
	struct lvs_server_array *t = lvs_tournament_seats_held(inst);
	u32 seat;

	lvs_tournament_begin(inst);
	seat = lvs_server_array_remove(inst, t, s);
	if (seat != LVS_NO_SEAT)
		lvs_tournament_seat(lvs_sched_priv(inst), t, seat);
	lvs_tournament_end(inst);
}

void lvs_tournament_edited(struct lvs_sched_inst *inst, struct lvs_server *s)
{
	struct lvs_server_array *t = lvs_tournament_seats_held(inst);
	u32 seat;

	if (!s)
		return;
	lvs_tournament_begin(inst);
	seat = lvs_seat_of(inst, s);
	if (seat != LVS_NO_SEAT)
		lvs_tournament_seat(lvs_sched_priv(inst), t, seat);
	lvs_tournament_end(inst);
}
