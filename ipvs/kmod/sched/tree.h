/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A tree above the seats of a pool.  Its leaves have one value per server, and an
 * inner node has the greatest value below it, or the sum.  So the time for these
 * searches is the depth of the tree: the next server with at least a given
 * weight, and the server at a given share of the sum.  The value also says
 * whether a server is eligible.  So it changes with the configuration and the
 * thresholds, but hardly ever with connections.
 *
 * Picks read without a lock.  While a value is being changed, the nodes may not
 * fit together.  So a pick checks the server that it found, and may try again.
 */
#ifndef LVS_SCHED_TREE_H
#define LVS_SCHED_TREE_H

#include "sched/server_array.h"

/* The value of @s in the tree.  It depends only on weight and flags. */
typedef u64 (*lvs_value_fn)(const struct lvs_server *s);

enum lvs_tree_kind { LVS_TREE_MAX, LVS_TREE_SUM };

/* The beginning of inst->priv. */
struct lvs_tree {
	struct lvs_server_array __rcu *seats;
	lvs_value_fn value;
	enum lvs_tree_kind kind;
};

int lvs_tree_start(struct lvs_sched_inst *inst, enum lvs_tree_kind kind, lvs_value_fn value);
void lvs_tree_stop(struct lvs_sched_inst *inst);
int lvs_tree_added(struct lvs_sched_inst *inst, struct lvs_server *s);
void lvs_tree_removed(struct lvs_sched_inst *inst, struct lvs_server *s);
/* Recomputes the value of @s. */
void lvs_tree_refresh(struct lvs_sched_inst *inst, struct lvs_server *s);

/*
 * Node 1 is the root, the children of i are 2i and 2i + 1, leaves start at cap.  Node 0 holds the
 * greatest value that any leaf has had in this array.
 */
static inline u64 *lvs_tree_nodes(const struct lvs_server_array *t)
{
	return lvs_server_array_extra(t);
}

static inline struct lvs_server_array *lvs_tree_seats(struct lvs_sched_inst *inst)
{
	struct lvs_tree *tree = lvs_sched_priv(inst);

	return rcu_dereference(tree->seats);
}

/* For the sleepable calls. */
static inline struct lvs_server_array *lvs_tree_seats_held(struct lvs_sched_inst *inst)
{
	struct lvs_tree *tree = lvs_sched_priv(inst);

	return rcu_dereference_protected(tree->seats, 1);
}

/* For counts_changed.  Usually the value has not changed, and no lock is taken. */
static __always_inline void lvs_tree_counts(struct lvs_sched_inst *inst, struct lvs_server *s,
					    lvs_value_fn value)
{
	const struct lvs_server_array *t;
	u32 seat;

	/* Orders the caller's change of the counters before the reads below. */
	smp_mb__after_atomic();
	t = lvs_tree_seats(inst);
	seat = lvs_seat_of(inst, s);
	if (seat >= t->cap || READ_ONCE(lvs_tree_nodes(t)[t->cap + seat]) == value(s))
		return;
	lvs_tree_refresh(inst, s);
}

/*
 * The highest seat below @seat whose value is at least @least, or LVS_NO_SEAT.  If @seat is
 * LVS_NO_SEAT, all seats are searched.  LVS_TREE_MAX only.
 */
u32 lvs_tree_below(const struct lvs_server_array *t, u32 seat, u64 least);

#endif
