/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Frees much memory without a long pause.  Everything here may sleep.
 *
 * A freed page goes to a list of its CPU.  When that list is full, the kernel moves a batch
 * of pages to the zone, with interrupts off.  It doubles the batch as long as nobody allocates
 * on this CPU, up to nearly the whole list: thousands of pages, and a millisecond or more.
 * cond_resched() does not prevent that, but one allocation now and then does.
 */
#ifndef LVS_LIB_FREE_H
#define LVS_LIB_FREE_H

#include <linux/mm.h>
#include <linux/slab.h>

enum { LVS_FREE_RUN = 32 };	/* pages; half of the kernel's smallest batch */

/*
 * Call it after freeing each object that may be the last one in its page.  @nth numbers the
 * objects; pass 0 for the final one.
 */
static inline void lvs_freed(size_t nth)
{
	if (nth % LVS_FREE_RUN)
		return;
	free_page(__get_free_page(GFP_NOWAIT | __GFP_NOWARN));
	cond_resched();
}

/*
 * The number of pages that kvmalloc() has mapped at @p, if they are many; else 0.  It may have
 * mapped more than it was asked for.  An unmapped guard page always follows them.
 */
static inline size_t lvs_many_pages(const void *p)
{
	size_t n = 0;

	while (is_vmalloc_addr(p) && vmalloc_to_page(p + n * PAGE_SIZE))
		n++;
	return n > LVS_FREE_RUN ? n : 0;
}

/* Like kvfree().  vfree() would free all pages in one run, so we hold references and drop them in small runs. */
static inline void lvs_free_array(void *p)
{
	size_t n = lvs_many_pages(p), i;
	struct page **pages = kmalloc_array(n, sizeof(*pages), GFP_KERNEL | __GFP_NOWARN);

	if (!pages)
		n = 0;
	for (i = 0; i < n; i++) {
		pages[i] = vmalloc_to_page(p + i * PAGE_SIZE);
		get_page(pages[i]);
	}
	kvfree(p);
	while (n--) {
		put_page(pages[n]);
		lvs_freed(n);
	}
	kfree(pages);
}

/* The same after a grace period; @p has a member rcu.  Waits only for a large array. */
#define lvs_free_array_rcu(p)			\
	do {					\
		if (lvs_many_pages(p)) {	\
			synchronize_rcu();	\
			lvs_free_array(p);	\
		} else {			\
			kvfree_rcu(p, rcu);	\
		}				\
	} while (0)

#endif
