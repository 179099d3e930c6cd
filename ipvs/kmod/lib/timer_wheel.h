/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Nodes, ordered by the time at which they end: a wheel of lists, one for each half
 * second of the next two minutes.  Filing a node, removing it and taking the next
 * one cost the same with any number of nodes.  Nothing runs by itself: the owner
 * takes the nodes that are due, as many at a time as it wants.  If a node ends
 * later than the wheel reaches, it is filed in the last list.  The owner files it
 * again when that list is due.
 *
 * There are four kinds of nodes, and each kind has its own lists.  So the owner can
 * take the next node of one kind before its time.
 */
#ifndef LVS_LIB_TIMER_WHEEL_H
#define LVS_LIB_TIMER_WHEEL_H

#include "lib/kernel.h"

enum lvs_wheel_kind {
	LVS_WHEEL_CLOSED,	/* over, and kept for late packets only */
	LVS_WHEEL_HALF_OPEN,	/* the client may not exist */
	LVS_WHEEL_IN_USE,
	LVS_WHEEL_UNCONFIRMED,	/* anybody may have sent its record */
	LVS_WHEEL_KINDS,
};

enum {
	LVS_WHEEL_SLOTS = 256,		/* a power of two */
	LVS_WHEEL_CPU_BITS = 6,
};

/* Embedded in each of the owner's objects.  Must be zeroed before it is first filed. */
struct lvs_wheel_node {
	struct list_head list;
	u16 at;				/* the low half of the tick it is filed under */
	u8 kind : 2;
	u8 cpu : LVS_WHEEL_CPU_BITS;	/* for an owner that has a wheel for each CPU */
};

/* The owner may use the padding of a node from this offset on. */
enum { LVS_WHEEL_NODE_END = offsetof(struct lvs_wheel_node, at) + sizeof(u16) + sizeof(u8) };

struct lvs_wheel_list {
	u32 count;
	u32 first;			/* nothing is filed under an earlier tick */
	struct list_head slot[LVS_WHEEL_SLOTS];
};

struct lvs_wheel {
	spinlock_t lock;
	u32 now;			/* no node is filed under an earlier tick */
	u32 count;
	struct lvs_wheel_list of[LVS_WHEEL_KINDS];
};

static inline u32 lvs_wheel_count(const struct lvs_wheel *d, enum lvs_wheel_kind kind)
{
	return READ_ONCE(d->of[kind].count);
}

void lvs_wheel_init(struct lvs_wheel *d, u32 now);
/* All of these must be called with bottom halves off.  Files or refiles @n to expire at @tick.  @now is the current tick. */
void lvs_wheel_add(struct lvs_wheel *d, struct lvs_wheel_node *n, u32 now, u32 tick,
		   enum lvs_wheel_kind kind);
/* Nothing happens if it is not filed. */
void lvs_wheel_remove(struct lvs_wheel *d, struct lvs_wheel_node *n);
/* Take out one that is due at @now; NULL: there is none. */
struct lvs_wheel_node *lvs_wheel_take(struct lvs_wheel *d, u32 now);
/* Take out the one of @kind that would end first; NULL: there is none. */
struct lvs_wheel_node *lvs_wheel_take_kind(struct lvs_wheel *d, enum lvs_wheel_kind kind);

#endif
