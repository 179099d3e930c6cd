// SPDX-License-Identifier: GPL-2.0
/*
 * Passive health checks.  Counts the connections that a server fails, and finds the signs of failure
 * that make it a suspect.  probe.c asks the suspects, and outage.c draws the conclusions.
 */
#include <net/arp.h>
#include <net/neighbour.h>

#include "table/health.h"
#include "table/route.h"

void lvs_dest_failed(struct lvs_dest *dest, enum lvs_failure why)
{
	struct lvs_health *h = &dest->health;
	u32 streak = (u32)atomic_inc_return(&h->streak);
	u32 reported = READ_ONCE(h->reported), now = (u32)jiffies | 1;

	lvs_assert_packet();

	if (why == LVS_REFUSED)
		atomic_inc(&h->refused);
	else if (why == LVS_UNANSWERED)
		atomic_inc(&h->unanswered);
	if (lvs_health_due(&dest->ns->health, streak, reported, now - reported) &&
	    cmpxchg(&h->reported, reported, now) == reported)
		dest->ns->failed(dest, why);
}

/* The known IPv4 neighbour of the next hop to @s, without a reference; or NULL. */
static struct neighbour *lvs_neigh_of(struct dst_entry *dst, const struct lvs_server *s)
{
	const struct rtable *rt = container_of(dst, struct rtable, dst);

	if (s->af != AF_INET || rt->rt_gw_family == AF_INET6)
		return NULL;
	return __ipv4_neigh_lookup_noref(dst->dev, (__force u32)(rt->rt_gw_family ? rt->rt_gw4 : s->addr.ip));
}

struct neighbour *lvs_dest_neigh(const struct lvs_dest *dest, struct dst_entry *dst)
{
	const u8 af = (u8)dest->server.af;
	struct neighbour *n;

	lvs_assert_packet();

	if (!dst || lvs_dst_is_local(dst, af))
		return NULL;
	/* One gateway says nothing about the flows that take another. */
	if (lvs_dst_has_gateway(dst, af) && !lvs_route_is_only(dest->ns->net, rcu_dereference(dest->route), af))
		return NULL;

	n = lvs_neigh_of(dst, &dest->server);
	if (unlikely(!n)) {
		n = dst_neigh_lookup(dst, &dest->server.addr);
		if (!n)
			return NULL;
		neigh_release(n);	/* RCU keeps it */
	}
	return READ_ONCE(n->nud_state) & (NUD_PERMANENT | NUD_NOARP) || !n->ops->solicit ? NULL : n;
}

/* Has the kernel asked for the link-layer address in vain?  Then no packet reaches the neighbour. */
static bool lvs_neigh_is_unresolved(const struct neighbour *n)
{
	u8 state = READ_ONCE(n->nud_state);

	if (state & NUD_INCOMPLETE)
		return time_after(jiffies, READ_ONCE(n->updated) + LVS_PROBE_INTERVAL);
	return state & NUD_FAILED;
}

/* Makes @dest a suspect if there is a sign of failure, and if a probe can tell more. */
static void lvs_dest_examine(struct lvs_dest *dest, bool is_overdue)
{
	struct dst_entry *dst = lvs_route_dest(dest, NULL);
	struct neighbour *n = lvs_dest_neigh(dest, dst);
	bool lacks_route = !dst && !lvs_has_policy_routing(dest->ns->net, (u8)dest->server.af);
	bool is_unreachable = lacks_route || (n && lvs_neigh_is_unresolved(n));

	lvs_server_flag(&dest->server, LVS_SERVER_SILENT, is_unreachable);
	if (n && (is_overdue || is_unreachable)) {
		WRITE_ONCE(dest->health.suspected, (u32)jiffies);
		/* Publishes the time of the suspicion to probe.c. */
		smp_store_release(&dest->health.is_suspect, true);
	}
}

void lvs_dest_check_quiet(struct lvs_dest *dest)
{
	struct lvs_service *svc = rcu_dereference(dest->svc);
	struct lvs_health *h = &dest->health;
	u32 awaited = READ_ONCE(h->awaited), now = (u32)jiffies;
	bool is_overdue = READ_ONCE(h->answer) == LVS_ANSWER_AWAITED && now - awaited >= LVS_ANSWER_TIMEOUT;

	/* Among many servers, each connection would otherwise pay for a lookup of the neighbour. */
	if (!is_overdue && now - READ_ONCE(h->checked) < LVS_ANSWER_TIMEOUT)
		return;
	WRITE_ONCE(h->checked, now);
	if (is_overdue)
		WRITE_ONCE(h->answer, LVS_ANSWER_NONE);

	if (!svc || !lvs_retries(dest->ns, svc)) {
		lvs_server_flag(&dest->server, LVS_SERVER_SILENT, false);
		return;
	}
	if (!READ_ONCE(h->is_suspect))
		lvs_dest_examine(dest, is_overdue);
	if (READ_ONCE(h->is_suspect))
		queue_delayed_work(lvs_wq, &dest->ns->probe_work, 0);
}
