/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Seats: an array of a pool's servers, oldest first.  "Newest first" means from
 * the end, and between equal servers the higher seat wins.  A server keeps its
 * seat until it leaves, and no seat is used twice.  When no seat is left, a new
 * array is made for the remaining servers, at least one and a half times as large
 * as they need.  So adding a server takes constant time on average, and packets
 * never see a server move.
 *
 * The owner of the array can store data for each seat behind it.  struct lvs_seat
 * is the first member of a server's node.
 */
#ifndef LVS_SCHED_SERVER_ARRAY_H
#define LVS_SCHED_SERVER_ARRAY_H

#include "sched/sched.h"

#define LVS_NO_SEAT U32_MAX

struct lvs_seat {
	u32 no;				/* seat + 1; 0: none */
};

struct lvs_server_array {
	struct rcu_head rcu;
	u32 cap;			/* a power of two */
	u32 end;			/* the first seat never given */
	u32 *id;			/* server->id, also of removed servers; ascending */
	struct lvs_server *at[];	/* NULL: removed; READ_ONCE */
};

static inline void *lvs_server_array_extra(const struct lvs_server_array *t)
{
	return (void *)&t->at[t->cap];
}

/* The seat of @s, LVS_NO_SEAT if it has none (any more, or yet). */
static inline u32 lvs_seat_of(const struct lvs_sched_inst *inst, const struct lvs_server *s)
{
	const struct lvs_seat *seat = lvs_sched_node(inst, s);

	return seat ? READ_ONCE(seat->no) - 1 : LVS_NO_SEAT;
}

/*
 * Puts the pool's servers into a new array, with room for more; NULL without memory.  Their nodes
 * are not updated yet.
 */
struct lvs_server_array *lvs_server_array_alloc(const struct lvs_pool *pool, size_t extra_per_seat);
/* Stores each server's seat in its node. */
void lvs_server_array_set_seats(struct lvs_sched_inst *inst, const struct lvs_server_array *t);
/* Is there no seat left, or far too many of them? */
bool lvs_server_array_unfit(const struct lvs_server_array *t, const struct lvs_pool *pool);
/* Gives @s the next seat.  There must be a free one. */
u32 lvs_server_array_add(struct lvs_sched_inst *inst, struct lvs_server_array *t, struct lvs_server *s);
/* Returns the seat that got free. */
u32 lvs_server_array_remove(struct lvs_sched_inst *inst, struct lvs_server_array *t, struct lvs_server *s);
/* The server with this id if it is still there. */
struct lvs_server *lvs_server_array_find(const struct lvs_server_array *t, u32 id);

#endif
