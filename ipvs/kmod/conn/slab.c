// SPDX-License-Identifier: GPL-2.0
/* The slab caches of connections, and the freeing of their memory. */
#include <linux/llist.h>

#include "conn/slab.h"

struct kmem_cache *lvs_conn_caches[LVS_CACHES];

void lvs_conn_free(struct lvs_conn *cp)
{
	if (likely(!(cp->flags & (LVS_CONN_EXTRA | LVS_CONN_FULLNAT | LVS_CONN_LATE)))) {
		kmem_cache_free(lvs_conn_cache(cp->af, LVS_CACHE_PLAIN), cp);
	} else if (cp->flags & LVS_CONN_EXTRA) {
		kfree(lvs_extra(cp)->data);
		kfree(lvs_extra(cp));
	} else if (cp->flags & LVS_CONN_FULLNAT) {
		kmem_cache_free(lvs_conn_cache(cp->af, LVS_CACHE_FULLNAT), lvs_fullnat(cp));
	} else {
		kmem_cache_free(lvs_conn_cache(cp->af, LVS_CACHE_LATE), lvs_conn_shift(cp));
	}
}

/*
 * Frees destroyed connections.  RCU callbacks would free thousands in one go with bottom
 * halves off, so a work item frees them after an RCU grace period.
 */
struct lvs_conn_rcu_batch {
	struct llist_head dead;
	struct llist_node *waiting;	/* for the grace period @since */
	unsigned long since;
	struct delayed_work work;
};

static DEFINE_PER_CPU(struct lvs_conn_rcu_batch, lvs_conn_rcu_batches);

/* Reuses cp->due as the list node: the connection is in no wheel any more. */
static struct llist_node *lvs_conn_rcu_batch_node(struct lvs_conn *cp)
{
	return (struct llist_node *)&cp->due;
}

void lvs_conn_free_rcu(struct lvs_conn *cp)
{
	struct lvs_conn_rcu_batch *g = this_cpu_ptr(&lvs_conn_rcu_batches);

	lvs_assert_packet();

	if (llist_add(lvs_conn_rcu_batch_node(cp), &g->dead))
		queue_delayed_work(lvs_wq, &g->work, HZ / 50 + 1);
}

static void lvs_conn_rcu_batch_free(struct llist_node *n)
{
	struct llist_node *next;
	size_t nth = 0;

	for (; n; n = next) {
		next = n->next;
		lvs_conn_free(container_of((struct lvs_wheel_node *)n, struct lvs_conn, due));
		lvs_freed(next ? ++nth : 0);
	}
}

static void lvs_conn_rcu_batch_work(struct work_struct *work)
{
	struct lvs_conn_rcu_batch *g = container_of(to_delayed_work(work), struct lvs_conn_rcu_batch, work);

	if (!g->waiting || poll_state_synchronize_rcu(g->since)) {
		lvs_conn_rcu_batch_free(g->waiting);
		g->waiting = llist_del_all(&g->dead);
		if (!g->waiting)
			return;
		g->since = start_poll_synchronize_rcu();
	}
	queue_delayed_work(lvs_wq, &g->work, 1);
}

static void lvs_conn_rcu_batches_init(void)
{
	int cpu;

	for_each_possible_cpu(cpu)
		INIT_DELAYED_WORK(&per_cpu_ptr(&lvs_conn_rcu_batches, cpu)->work, lvs_conn_rcu_batch_work);
}

void lvs_conn_rcu_batches_exit(void)
{
	int cpu;

	for_each_possible_cpu(cpu)
		cancel_delayed_work_sync(&per_cpu_ptr(&lvs_conn_rcu_batches, cpu)->work);
	synchronize_rcu();
	for_each_possible_cpu(cpu) {
		struct lvs_conn_rcu_batch *g = per_cpu_ptr(&lvs_conn_rcu_batches, cpu);

		lvs_conn_rcu_batch_free(g->waiting);
		lvs_conn_rcu_batch_free(llist_del_all(&g->dead));
	}
}

/*
 * Nothing is copied to user space.  The usercopy region only keeps the kernel from merging this
 * cache with others of its size.
 */
static struct kmem_cache *lvs_cache(const char *name, unsigned int size, unsigned int align)
{
	return kmem_cache_create_usercopy(name, size, align, 0, 0, sizeof(long), NULL);
}

int lvs_conn_caches_init(void)
{
	enum { SHIFT = offsetof(struct lvs_shifted, c), FULLNAT = offsetof(struct lvs_fullnat, shifted.c) };
	unsigned int i = 0;

	BUILD_BUG_ON(offsetof(struct lvs_conn, cport) != offsetof(struct lvs_node, tag));
	BUILD_BUG_ON(IS_ENABLED(CONFIG_LOCKDEP) == 0 && sizeof(spinlock_t) == 4 &&
		     sizeof(struct lvs_conn) > 128);
	lvs_conn_caches[0] = lvs_cache("ip_vs_conn", sizeof(struct lvs_conn), 64);
	lvs_conn_caches[1] = lvs_cache("ip_vs_conn6", sizeof(struct lvs_conn6), 64);
	lvs_conn_caches[2] = lvs_cache("ip_vs_late", SHIFT + sizeof(struct lvs_conn), 16);
	lvs_conn_caches[3] = lvs_cache("ip_vs_late6", SHIFT + sizeof(struct lvs_conn6), 16);
	lvs_conn_caches[4] = lvs_cache("ip_vs_fullnat", FULLNAT + sizeof(struct lvs_conn), 8);
	lvs_conn_caches[5] = lvs_cache("ip_vs_fullnat6", FULLNAT + sizeof(struct lvs_conn6), 8);
	while (i < LVS_CACHES && lvs_conn_caches[i])
		i++;
	if (i == LVS_CACHES) {
		lvs_conn_rcu_batches_init();
		return 0;
	}
	lvs_conn_caches_exit();
	return -ENOMEM;
}

void lvs_conn_caches_exit(void)
{
	unsigned int i;

	for (i = 0; i < LVS_CACHES; i++)
		kmem_cache_destroy(lvs_conn_caches[i]);
}
