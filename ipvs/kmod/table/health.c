// SPDX-License-Identifier: GPL-2.0
/*
 * Passive health checks.  Counts the connections that a server fails, and probes an idle server with
 * ARP or neighbour discovery.  outage.c draws the conclusions.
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

	if (why == LVS_REFUSED)
		atomic_inc(&h->refused);
	else if (why == LVS_UNANSWERED)
		atomic_inc(&h->unanswered);
	if (lvs_health_due(&dest->ns->health, streak, reported, now - reported) &&
	    cmpxchg(&h->reported, reported, now) == reported)
		dest->ns->failed(dest, why);
}

static enum lvs_link lvs_link_of(const struct neighbour *n)
{
	u8 state = READ_ONCE(n->nud_state);

	if (state & NUD_FAILED)
		return LVS_LINK_FAILED;
	return state & (NUD_PROBE | NUD_INCOMPLETE) ? LVS_LINK_ASKED : LVS_LINK_FINE;
}

/* Probes the neighbour.  The kernel would do that only after half a minute, or never. */
static void lvs_neigh_probe(struct lvs_dest *dest, struct neighbour *n)
{
	u32 now = (u32)jiffies;

	if (now - READ_ONCE(dest->health.asked) < HZ / 2)
		return;
	WRITE_ONCE(dest->health.asked, now);
	if (READ_ONCE(n->nud_state) == NUD_NONE)	/* nothing was sent to it yet */
		neigh_event_send(n, NULL);
	else if (now - (u32)READ_ONCE(n->confirmed) >= LVS_PROBE_IDLE &&
		 READ_ONCE(n->nud_state) & (NUD_REACHABLE | NUD_STALE | NUD_DELAY))
		neigh_update(n, NULL, NUD_PROBE, 0, 0);
}

/* The kernel gives a neighbour up after three probes, and a lossy network loses three now and then.
 * So a silent server gets more. */
static void lvs_neigh_reprobe(struct lvs_dest *dest, struct neighbour *n, enum lvs_link link)
{
	u32 now = (u32)jiffies, reprobes = READ_ONCE(dest->health.reprobes);
	bool has_failed = link == LVS_LINK_FAILED || reprobes >= LVS_REPROBES;

	if (now - READ_ONCE(dest->health.asked) < (has_failed ? HZ / 2 : LVS_REPROBE_INTERVAL))
		return;
	WRITE_ONCE(dest->health.asked, now);
	if (link == LVS_LINK_FAILED)
		neigh_event_send(n, NULL);
	if (has_failed) {
		lvs_dest_failed(dest, LVS_UNREACHABLE);
	} else if (n->ops->solicit) {
		WRITE_ONCE(dest->health.reprobes, reprobes + 1);
		n->ops->solicit(n, NULL);
	}
}

/* The server needs no probe, or may get none. */
static void lvs_neigh_assume_reachable(struct lvs_dest *dest)
{
	WRITE_ONCE(dest->health.confirmed, (u32)jiffies);
	lvs_server_flag(&dest->server, LVS_SERVER_SILENT, false);
}

static void lvs_neigh_check(struct lvs_dest *dest, struct neighbour *n)
{
	bool was = READ_ONCE(dest->server.flags) & LVS_SERVER_SILENT, silent;
	u32 confirmed = (u32)READ_ONCE(n->confirmed), updated = (u32)READ_ONCE(n->updated);
	enum lvs_link link = lvs_link_of(n);

	if (link == LVS_LINK_FINE || confirmed != READ_ONCE(dest->health.confirmed)) {
		WRITE_ONCE(dest->health.confirmed, confirmed);
		WRITE_ONCE(dest->health.reprobes, 0);
	}
	silent = lvs_link_silent(link, (u32)jiffies - updated, was);
	lvs_server_flag(&dest->server, LVS_SERVER_SILENT, silent);
	if (silent)
		lvs_neigh_reprobe(dest, n, link);
	else if (link == LVS_LINK_FINE)
		lvs_neigh_probe(dest, n);
}

/* The known IPv4 neighbour of the next hop to @s, without a reference; or NULL. */
static struct neighbour *lvs_neigh_of(struct dst_entry *dst, const struct lvs_server *s)
{
	const struct rtable *rt = container_of(dst, struct rtable, dst);

	if (s->af != AF_INET || rt->rt_gw_family == AF_INET6)
		return NULL;
	return __ipv4_neigh_lookup_noref(dst->dev, (__force u32)(rt->rt_gw_family ? rt->rt_gw4 : s->addr.ip));
}

void lvs_dest_probe_neigh(struct lvs_dest *dest)
{
	enum { STEP = HZ / 50 + 1 };
	u32 now = (u32)jiffies;
	struct neighbour *n, *held = NULL;
	struct dst_entry *dst;

	/* A neighbour that has just answered would get no probe.  Among many servers, each connection would pay for the lookup. */
	if (now - READ_ONCE(dest->health.confirmed) < LVS_PROBE_IDLE && !(READ_ONCE(dest->server.flags) & LVS_SERVER_SILENT))
		return;
	if (now - READ_ONCE(dest->health.checked) < STEP)
		return;
	WRITE_ONCE(dest->health.checked, now);
	if (!lvs_retries(dest->ns, rcu_dereference(dest->svc))) {
		lvs_neigh_assume_reachable(dest);
		return;
	}
	dst = lvs_route_dest(dest, NULL);
	if (!dst) {
		lvs_server_flag(&dest->server, LVS_SERVER_SILENT, true);
		return;
	}
	if (lvs_dst_is_local(dst, dest->server.af)) {
		lvs_neigh_assume_reachable(dest);
		return;
	}
	n = lvs_neigh_of(dst, &dest->server);
	if (unlikely(!n))
		n = held = dst_neigh_lookup(dst, &dest->server.addr);
	if (!n)
		return;
	if (READ_ONCE(n->nud_state) & (NUD_PERMANENT | NUD_NOARP))
		lvs_neigh_assume_reachable(dest);
	else
		lvs_neigh_check(dest, n);
	if (held)
		neigh_release(held);
}

/* Jiffies since @dest answered a client or a probe. */
static u32 lvs_dest_quiet(const struct lvs_dest *dest)
{
	u32 answered = READ_ONCE(dest->health.answered), confirmed = READ_ONCE(dest->health.confirmed);
	u32 now = (u32)jiffies;

	return min(now - answered, now - confirmed);
}

/* The least lvs_dest_quiet() of the other servers.  Probes them, because they may have no clients. */
static u32 lvs_others_quiet(const struct lvs_dest *dest)
{
	enum { WITNESSES = 16 };
	struct lvs_service *svc = rcu_dereference(dest->svc);
	u32 least = U32_MAX, left = WITNESSES;
	struct lvs_server *s;

	if (!svc)
		return least;
	list_for_each_entry_rcu(s, &svc->pool.servers, list) {
		if (s == &dest->server)
			continue;
		lvs_dest_is_silent(lvs_dest_of(s));
		least = min(least, lvs_dest_quiet(lvs_dest_of(s)));
		if (!--left)
			break;
	}
	return least;
}

bool lvs_dest_is_dead(struct lvs_dest *dest)
{
	struct lvs_outage *outage = &dest->health.outage;
	u32 others;

	if (!lvs_dest_is_silent(dest))
		return false;
	if ((u32)jiffies - READ_ONCE(outage->seen) >= LVS_REPROBE_INTERVAL) {
		others = lvs_others_quiet(dest);
		spin_lock_bh(&dest->route_lock);
		lvs_outage_observe(outage, (u32)jiffies, lvs_dest_quiet(dest), others);
		spin_unlock_bh(&dest->route_lock);
	}
	return READ_ONCE(outage->proved);
}
