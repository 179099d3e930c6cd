/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Knows the least loaded server at any moment, by a tournament.
 *
 * Every server has a seat (server_array.h) with a load and a weight.  In a
 * match, the smaller load per weight wins.  If both are equal, the higher seat
 * wins, which is the newer server.  So the winner of the tournament is the server
 * that a scan of the list, newest first, would find.  A match stores its loser.
 * When a connection begins or ends, only the matches above its server are played
 * again, and only as long as the result can change.  Mostly this costs one
 * comparison for each match and no write.  A pick reads one pointer.
 *
 * The matches are played under inst->lock.  A CPU that finds the lock taken notes
 * the seat and continues.  The CPU that has the lock plays the noted seats before
 * it stops.  So the winner is exact while no CPU is playing, and on one CPU
 * always.  If C CPUs pick at once, a server gets at most C - 1 connections that
 * an exact scheduler would have given to others, until its load counts.
 *
 * A scheduler that uses this file only needs a function that returns the load of
 * a server.
 */
#ifndef LVS_SCHED_TOURNAMENT_H
#define LVS_SCHED_TOURNAMENT_H

#include "sched/server_array.h"

struct lvs_load {
	u64 load;			/* up to LVS_LOAD_MAX */
	u32 weight;
	u32 roomy;			/* 1: counted in lvs_tournament.roomy */
};

/* Loses every match.  For an empty seat, or a server that must not be picked. */
#define LVS_LOAD_NONE ((struct lvs_load){ .load = 1 })

typedef struct lvs_load (*lvs_load_fn)(const struct lvs_server *s);

/* Behind the seats of lvs_tournament.seats. */
struct lvs_matches {
	struct lvs_load *load;		/* one for each seat */
	u64 *bar;			/* for each match, the smallest key that loses it */
	u32 *loser;			/* seat */
};

/* The beginning of inst->priv. */
struct lvs_tournament {
	struct lvs_server_array __rcu *seats;
	lvs_load_fn load;
	struct lvs_server *champion;	/* READ_ONCE; NULL: no server is eligible */
	u32 roomy;			/* READ_ONCE */
	u32 postponed;			/* some seats are noted */
	bool wide;			/* some load is too large for a key */
	struct lvs_matches match;	/* inst->lock protects this and @wide */
};

int lvs_tournament_start(struct lvs_sched_inst *inst, lvs_load_fn load);
void lvs_tournament_stop(struct lvs_sched_inst *inst);
int lvs_tournament_added(struct lvs_sched_inst *inst, struct lvs_server *s);
void lvs_tournament_removed(struct lvs_sched_inst *inst, struct lvs_server *s);
void lvs_tournament_edited(struct lvs_sched_inst *inst, struct lvs_server *s);
void lvs_tournament_counts(struct lvs_sched_inst *inst, struct lvs_server *s);
struct lvs_server *lvs_tournament_pick(struct lvs_sched_inst *inst, const struct lvs_pick *p);

/* Does @s have fewer active connections than half its weight, and is it below its upper threshold? */
static inline u32 lvs_server_roomy(const struct lvs_server *s)
{
	return (s64)atomic_read(&s->active) * 2 < READ_ONCE(s->weight) &&
	       !(READ_ONCE(s->flags) & LVS_SERVER_OVERLOAD);
}

/* The load for wlc.  lblc and lblcr use it after a cache miss. */
static inline struct lvs_load lvs_load_wlc(const struct lvs_server *s)
{
	struct lvs_load l = LVS_LOAD_NONE;

	if (lvs_server_eligible(s)) {
		l.load = lvs_server_overhead(s);
		l.weight = (u32)READ_ONCE(s->weight);
	}
	return l;
}

#define LVS_SCHED_TOURNAMENT(name_, start_, active_, total_)                  \
	const struct lvs_sched_ops lvs_sched_##name_ = {                      \
		.name = #name_,                                               \
		.inst_size = sizeof(struct lvs_tournament),                   \
		.node_size = sizeof(struct lvs_seat),                         \
		.wants_active = active_,                                      \
		.wants_total = total_,                                        \
		.start = start_,                                              \
		.stop = lvs_tournament_stop,                                  \
		.server_added = lvs_tournament_added,                         \
		.server_removed = lvs_tournament_removed,                     \
		.server_edited = lvs_tournament_edited,                       \
		.counts_changed = lvs_tournament_counts,                      \
		.pick = lvs_tournament_pick,                                  \
	}

#endif
