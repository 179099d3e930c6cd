// SPDX-License-Identifier: GPL-2.0
/*
 * Sends all ARP requests and neighbour solicitations of the module.  It works in rounds, and only while a
 * server is a suspect.  A round judges the probes of the last round, and then sends at most one on each
 * device.  The suspects of a device take turns.  Suspects with the same next hop share their probes.
 *
 * A round holds ns->lock.  It touches routes and neighbours as a packet does: under RCU, without bottom halves.
 */
#include <net/neighbour.h>

#include "table/health.h"
#include "table/probe.h"
#include "table/route.h"

/* A device that leads to a suspect.  It holds a reference to each of its neighbours. */
struct lvs_link {
	struct list_head list;		/* ns->probed_links */
	int ifindex;
	struct neighbour *asked;	/* got the probe of the last round; may be NULL */
	struct neighbour *witness;	/* gets the control probes until it misses one; may be NULL */
	u32 asked_at;			/* jiffies */
	bool is_control;		/* that probe was a control probe */
	struct lvs_dest *next;		/* during a round: the suspect that has waited longest */
};

static void lvs_probe_lock(void)
{
	local_bh_disable();
	rcu_read_lock();
}

static void lvs_probe_unlock(void)
{
	rcu_read_unlock();
	local_bh_enable();
}

/* ---------------------------------------------------------------- neighbours -- */

/* Replaces the reference in *@slot by one to @n, which may be NULL. */
static void lvs_neigh_assign(struct neighbour **slot, struct neighbour *n)
{
	if (n && !refcount_inc_not_zero(&n->refcnt))
		n = NULL;
	if (*slot)
		neigh_release(*slot);
	*slot = n;
}

/* Is @when at or after @since?  Both are jiffies of the past. */
static bool lvs_is_since(u32 when, u32 since)
{
	u32 now = (u32)jiffies;

	return now - when <= now - since;
}

static bool lvs_neigh_has_answered(const struct neighbour *n, u32 since)
{
	return lvs_is_since((u32)READ_ONCE(n->confirmed), since);
}

/*
 * Sends exactly one request.  A valid entry keeps its state: in NUD_PROBE the kernel would repeat the
 * request outside our budget, and would drop the clients' packets after three losses.
 */
static void lvs_neigh_solicit(struct neighbour *n)
{
	int unicasts = NEIGH_VAR(n->parms, UCAST_PROBES) + NEIGH_VAR(n->parms, APP_PROBES);

	/* IPv6 ignores the answer for a failed entry.  So the kernel resolves it anew, with no repeats left. */
	if (READ_ONCE(n->nud_state) & NUD_FAILED) {
		neigh_event_send(n, NULL);
		atomic_set(&n->probes, unicasts + NEIGH_VAR(n->parms, MCAST_PROBES));
		return;
	}

	/*
	 * With this count the request is a broadcast, which also finds a server that has a new link-layer
	 * address.  The kernel sets the count again before it begins to probe.
	 */
	write_lock(&n->lock);
	if (!(n->nud_state & (NUD_PROBE | NUD_INCOMPLETE)))
		atomic_set(&n->probes, unicasts);
	write_unlock(&n->lock);
	n->ops->solicit(n, NULL);
}

/* --------------------------------------------------------------------- links -- */

/* Finds or creates the link of a device.  NULL: no memory. */
static struct lvs_link *lvs_link_get(struct lvs_netns *ns, int ifindex)
{
	struct lvs_link *link;

	list_for_each_entry(link, &ns->probed_links, list)
		if (link->ifindex == ifindex)
			return link;

	link = kzalloc(sizeof(*link), GFP_ATOMIC);
	if (!link)
		return NULL;
	link->ifindex = ifindex;
	list_add(&link->list, &ns->probed_links);
	return link;
}

static void lvs_link_free(struct lvs_link *link)
{
	lvs_neigh_assign(&link->asked, NULL);
	lvs_neigh_assign(&link->witness, NULL);
	list_del(&link->list);
	kfree(link);
}

/*
 * Makes the next hop of @dest the witness of @link, with a chance of one in @candidates + 1.
 * False: @dest is no candidate.
 */
static bool lvs_link_offer_witness(struct lvs_link *link, struct lvs_dest *dest, u32 candidates)
{
	struct dst_entry *dst = lvs_route_dest(dest, NULL);
	struct neighbour *n;

	if (!dst || dst->dev->ifindex != link->ifindex || READ_ONCE(dest->health.is_suspect) ||
	    !lvs_retries(dest->ns, rcu_dereference(dest->svc)))
		return false;
	/* The lookup comes last, because it may add an entry to the kernel's table. */
	if (get_random_u32() % (candidates + 1))
		return true;

	n = lvs_dest_neigh(dest, dst);
	if (!n || n == link->asked)
		return false;
	lvs_neigh_assign(&link->witness, n);
	return true;
}

/* Chooses among the servers of all services.  An idle server may be dead, too, so the choice is random. */
static void lvs_link_choose_witness(struct lvs_netns *ns, struct lvs_link *link)
{
	struct lvs_service *svc;
	struct lvs_server *s;
	u32 candidates = 0;
	unsigned long id;

	xa_for_each(&ns->service_ids, id, svc) {
		list_for_each_entry(s, &svc->pool.servers, list) {
			lvs_probe_lock();
			if (lvs_link_offer_witness(link, lvs_dest_of(s), candidates))
				candidates++;
			lvs_probe_unlock();
		}
		cond_resched();
	}
}

/* Spends this round's probe on link->next, or on the control probe that it needs. */
static void lvs_link_probe(struct lvs_netns *ns, struct lvs_link *link)
{
	struct lvs_dest *dest = link->next;
	bool needs_control = lvs_outage_needs_control(&dest->health.outage);

	if (link->asked && link->asked == link->witness && !lvs_neigh_has_answered(link->asked, link->asked_at))
		lvs_neigh_assign(&link->witness, NULL);

	lvs_probe_lock();
	lvs_neigh_assign(&link->asked, lvs_dest_neigh(dest, lvs_route_dest(dest, NULL)));
	lvs_probe_unlock();

	if (needs_control && !link->witness)
		lvs_link_choose_witness(ns, link);
	link->is_control = needs_control && link->witness;
	if (link->is_control)
		lvs_neigh_assign(&link->asked, link->witness);

	link->asked_at = (u32)jiffies;
	dest->health.last_turn = link->asked_at;
	if (!link->asked)
		return;
	lvs_probe_lock();
	lvs_neigh_solicit(link->asked);
	lvs_probe_unlock();
}

/* -------------------------------------------------------------------- rounds -- */

/* Has the suspect or its next hop @n answered, or does no client need the verdict any more? */
static bool lvs_suspicion_has_ended(const struct lvs_health *h, const struct neighbour *n)
{
	u32 suspected = READ_ONCE(h->suspected);

	return lvs_is_since(READ_ONCE(h->answered), suspected) || lvs_neigh_has_answered(n, suspected) ||
	       !lvs_is_since(READ_ONCE(h->checked), (u32)jiffies - LVS_SUSPECT_UNUSED);
}

/* Adds the last probe of @link to the evidence against @dest, whose next hop is @n. */
static void lvs_suspect_record(struct lvs_dest *dest, const struct neighbour *n, const struct lvs_link *link)
{
	bool is_answered = lvs_neigh_has_answered(link->asked, link->asked_at);

	if (link->asked == n && !is_answered) {
		lvs_outage_record_miss(&dest->health.outage);
		lvs_server_flag(&dest->server, LVS_SERVER_SILENT, true);
		dest->health.last_turn = link->asked_at;
	}
	if (link->is_control)
		lvs_outage_record_control(&dest->health.outage, is_answered);
}

/* Acquits the suspect, or lets it queue for the next probe of its device. */
static void lvs_suspect_judge(struct lvs_dest *dest)
{
	struct neighbour *n = lvs_dest_neigh(dest, lvs_route_dest(dest, NULL));
	struct lvs_health *h = &dest->health;
	struct lvs_link *link;

	if (!n || !lvs_retries(dest->ns, rcu_dereference(dest->svc)) || lvs_suspicion_has_ended(h, n)) {
		lvs_dest_acquit(dest);
		return;
	}
	link = lvs_link_get(dest->ns, n->dev->ifindex);
	if (!link)
		return;

	if (link->asked)
		lvs_suspect_record(dest, n, link);
	if (lvs_outage_is_proved(&h->outage) || READ_ONCE(n->nud_state) & NUD_FAILED)
		lvs_dest_failed(dest, LVS_UNREACHABLE);

	if (!link->next || !lvs_is_since(h->last_turn, link->next->health.last_turn))
		link->next = dest;
}

static void lvs_probe_round(struct lvs_netns *ns)
{
	struct lvs_link *link, *following;
	struct lvs_service *svc;
	struct lvs_server *s;
	unsigned long id;

	xa_for_each(&ns->service_ids, id, svc) {
		list_for_each_entry(s, &svc->pool.servers, list) {
			/* Pairs with the release in health.c: the time of the suspicion is visible. */
			if (!smp_load_acquire(&lvs_dest_of(s)->health.is_suspect))
				continue;
			lvs_probe_lock();
			lvs_suspect_judge(lvs_dest_of(s));
			lvs_probe_unlock();
		}
		cond_resched();
	}

	list_for_each_entry_safe(link, following, &ns->probed_links, list) {
		if (link->next) {
			lvs_link_probe(ns, link);
			link->next = NULL;
		} else {
			lvs_link_free(link);
		}
	}
}

static void lvs_probe_work(struct work_struct *work)
{
	struct lvs_netns *ns = container_of(to_delayed_work(work), struct lvs_netns, probe_work);
	u32 rested = (u32)jiffies - ns->last_probe_round;

	/* Packets queue the work at any time.  This pause is the budget. */
	if (rested < LVS_PROBE_INTERVAL) {
		queue_delayed_work(lvs_wq, &ns->probe_work, LVS_PROBE_INTERVAL - rested);
		return;
	}

	mutex_lock(&ns->lock);
	lvs_probe_round(ns);
	mutex_unlock(&ns->lock);

	ns->last_probe_round = (u32)jiffies;
	if (!list_empty(&ns->probed_links))
		queue_delayed_work(lvs_wq, &ns->probe_work, LVS_PROBE_INTERVAL);
}

void lvs_probe_net_init(struct lvs_netns *ns)
{
	INIT_LIST_HEAD(&ns->probed_links);
	INIT_DELAYED_WORK(&ns->probe_work, lvs_probe_work);
}

void lvs_probe_net_exit(struct lvs_netns *ns)
{
	struct lvs_link *link, *following;

	cancel_delayed_work_sync(&ns->probe_work);
	list_for_each_entry_safe(link, following, &ns->probed_links, list)
		lvs_link_free(link);
}
