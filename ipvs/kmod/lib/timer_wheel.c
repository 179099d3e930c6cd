// SPDX-License-Identifier: GPL-2.0
#include "lib/timer_wheel.h"

void lvs_wheel_init(struct lvs_wheel *d, u32 now)
{
	unsigned int kind, i;

	spin_lock_init(&d->lock);
	d->now = now;
	d->count = 0;
	for (kind = 0; kind < LVS_WHEEL_KINDS; kind++) {
		d->of[kind].count = 0;
		d->of[kind].first = now;
		for (i = 0; i < LVS_WHEEL_SLOTS; i++)
			INIT_LIST_HEAD(&d->of[kind].slot[i]);
	}
}

static bool lvs_wheel_is_pending(const struct lvs_wheel_node *n)
{
	return n->list.next && !list_empty(&n->list);
}

static void lvs_wheel_unlink(struct lvs_wheel *d, struct lvs_wheel_node *n)
{
	lockdep_assert_held(&d->lock);

	if (!lvs_wheel_is_pending(n))
		return;
	list_del(&n->list);
	INIT_LIST_HEAD(&n->list);
	d->of[n->kind].count--;
	d->count--;
}

void lvs_wheel_add(struct lvs_wheel *d, struct lvs_wheel_node *n, u32 now, u32 tick,
		   enum lvs_wheel_kind kind)
{
	struct lvs_wheel_list *l = &d->of[kind];

	spin_lock(&d->lock);
	lvs_wheel_unlink(d, n);
	if (!d->count++)
		d->now = now;
	if ((s32)(tick - d->now) < 0)
		tick = d->now;
	else if (tick - d->now >= LVS_WHEEL_SLOTS)
		tick = d->now + LVS_WHEEL_SLOTS - 1;
	n->at = (u16)tick;
	n->kind = (u8)kind;
	list_add_tail(&n->list, &l->slot[tick % LVS_WHEEL_SLOTS]);
	if (!l->count++ || (s32)(tick - l->first) < 0)
		l->first = tick;
	spin_unlock(&d->lock);
}

void lvs_wheel_remove(struct lvs_wheel *d, struct lvs_wheel_node *n)
{
	spin_lock(&d->lock);
	lvs_wheel_unlink(d, n);
	spin_unlock(&d->lock);
}

static struct lvs_wheel_node *lvs_wheel_at(struct lvs_wheel *d, struct lvs_wheel_list *l, u32 tick)
{
	struct list_head *slot = &l->slot[tick % LVS_WHEEL_SLOTS];
	struct lvs_wheel_node *n;

	lockdep_assert_held(&d->lock);

	LVS_STEP();
	if (list_empty(slot))
		return NULL;
	n = list_first_entry(slot, struct lvs_wheel_node, list);
	lvs_wheel_unlink(d, n);
	return n;
}

struct lvs_wheel_node *lvs_wheel_take(struct lvs_wheel *d, u32 now)
{
	struct lvs_wheel_node *n = NULL;
	unsigned int kind;

	spin_lock(&d->lock);
	while (d->count && (s32)(d->now - now) <= 0) {
		for (kind = 0; !n && kind < LVS_WHEEL_KINDS; kind++)
			n = lvs_wheel_at(d, &d->of[kind], d->now);
		if (n)
			break;
		d->now++;
	}
	spin_unlock(&d->lock);
	return n;
}

struct lvs_wheel_node *lvs_wheel_take_kind(struct lvs_wheel *d, enum lvs_wheel_kind kind)
{
	struct lvs_wheel_list *l = &d->of[kind];
	struct lvs_wheel_node *n = NULL;

	if (!READ_ONCE(l->count))
		return NULL;
	spin_lock(&d->lock);
	if ((s32)(l->first - d->now) < 0)
		l->first = d->now;
	while (l->count && !(n = lvs_wheel_at(d, l, l->first)))
		l->first++;
	spin_unlock(&d->lock);
	return n;
}
