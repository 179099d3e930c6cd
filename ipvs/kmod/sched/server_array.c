// SPDX-License-Identifier: GPL-2.0
#include "sched/server_array.h"

enum { LVS_SERVER_ARRAY_MIN = 4, LVS_SERVER_ARRAY_SPARSE = 16 };

struct lvs_server_array *lvs_server_array_alloc(const struct lvs_pool *pool, size_t extra_per_seat)
{
	struct lvs_server_array *t;
	struct lvs_server *s;
	u32 n = 0, cap = LVS_SERVER_ARRAY_MIN;
	size_t size;

	list_for_each_entry(s, &pool->servers, list)
		n++;
	while (cap < n + n / 2 + 1)
		cap *= 2;
	size = sizeof(*t) + cap * (sizeof(t->at[0]) + extra_per_seat + sizeof(t->id[0]));
	t = kvzalloc(size, GFP_KERNEL_ACCOUNT);
	if (!t)
		return NULL;
	t->cap = cap;
	t->end = n;
	t->id = (u32 *)((u8 *)lvs_server_array_extra(t) + cap * extra_per_seat);
	list_for_each_entry(s, &pool->servers, list) {
		t->at[--n] = s;
		t->id[n] = s->id;
	}
	return t;
}

static void lvs_seat_set(struct lvs_sched_inst *inst, const struct lvs_server *s, u32 no)
{
	struct lvs_seat *seat = lvs_sched_node(inst, s);

	/* NULL: the allocation failed when the server was added. */
	if (seat)
		WRITE_ONCE(seat->no, no);
}

void lvs_server_array_set_seats(struct lvs_sched_inst *inst, const struct lvs_server_array *t)
{
	u32 i;

	for (i = 0; i < t->end; i++)
		if (t->at[i])
			lvs_seat_set(inst, t->at[i], i + 1);
}

bool lvs_server_array_unfit(const struct lvs_server_array *t, const struct lvs_pool *pool)
{
	return t->end == t->cap || t->cap / LVS_SERVER_ARRAY_SPARSE > pool->n_servers + 1;
}

u32 lvs_server_array_add(struct lvs_sched_inst *inst, struct lvs_server_array *t, struct lvs_server *s)
{
	u32 seat = t->end;

	WRITE_ONCE(t->id[seat], s->id);
	/* Publishes the server after its fields and its id. */
	smp_store_release(&t->at[seat], s);
	/* Pairs with lvs_server_array_find(). */
	smp_store_release(&t->end, seat + 1);
	lvs_seat_set(inst, s, seat + 1);
	return seat;
}

u32 lvs_server_array_remove(struct lvs_sched_inst *inst, struct lvs_server_array *t, struct lvs_server *s)
{
	u32 seat = lvs_seat_of(inst, s);

	if (seat == LVS_NO_SEAT)
		return seat;
	WRITE_ONCE(t->at[seat], NULL);
	lvs_seat_set(inst, s, 0);
	return seat;
}

struct lvs_server *lvs_server_array_find(const struct lvs_server_array *t, u32 id)
{
	/* Pairs with lvs_server_array_add(): the seats below the end are filled. */
	u32 low = 0, high = smp_load_acquire(&t->end), mid;

	while (low < high) {
		LVS_STEP();
		mid = (low + high) / 2;
		if (READ_ONCE(t->id[mid]) < id)
			low = mid + 1;
		else
			high = mid;
	}
	if (low == t->cap || READ_ONCE(t->id[low]) != id)
		return NULL;
	return READ_ONCE(t->at[low]);
}
