// SPDX-License-Identifier: GPL-2.0
#include "conn/linger.h"
#include "conn/timer.h"
#include "conn/udp_ports.h"
#include "packet/hooks.h"
#include "table/route.h"

struct lvs_linger {
	struct lvs_wheel_node due;
	struct lvs_port_pool *pool;	/* counted in pool->n_lingering */
	u32 tick;			/* when it is due; the wheel may not reach so far */
	__be16 sport, dport;
	u32 client;			/* UDP: for the quota */
	u32 seq;			/* TCP: a number that the server has acknowledged */
	bool is_tracked;
};

/* Files a copy of @draft for @cp, due in @delay jiffies.  False: there is no memory. */
static bool lvs_linger_add(const struct lvs_conn *cp, const struct lvs_linger *draft, u32 delay)
{
	struct lvs_linger *l = kmemdup(draft, sizeof(*draft), GFP_ATOMIC | __GFP_NOWARN);

	if (!l)
		return false;
	l->pool = lvs_fullnat(cp)->pool;
	l->tick = lvs_expire_tick_in(delay) + !!delay;
	l->sport = cp->sport;
	l->dport = cp->dport;
	atomic_inc(&l->pool->n_lingering);
	lvs_wheel_add(&cp->ns->timers->lingering, &l->due, lvs_expire_now(), l->tick, LVS_WHEEL_CLOSED);
	return true;
}

/* The server may have missed or ignored the reset that led to CLOSE.  Among active directors, only the port's owner acts. */
static bool lvs_linger_may_be_open(const struct lvs_conn *cp)
{
	if (lvs_dest_is_all_active(cp->dest) &&
	    !lvs_port_is_in_share(lvs_fullnat(cp)->pool, ntohs(cp->sport), lvs_port_share(&cp->ns->conns)))
		return false;
	if (lvs_conn_gate(cp)->stage < LVS_GATE_SYNCED || cp->state == LVS_TCP_TIME_WAIT)
		return false;
	return cp->state != LVS_TCP_CLOSE || (u32)jiffies - READ_ONCE(cp->lastuse) >= cp->timeout;
}

void lvs_linger_begin(const struct lvs_conn *cp)
{
	bool was_used = cp->flags & IP_VS_CONN_F_HASHED && !READ_ONCE(cp->ns->dying);
	struct lvs_linger draft = { .is_tracked = cp->flags & IP_VS_CONN_F_NFCT };
	struct lvs_port_pool *pool = lvs_fullnat(cp)->pool;
	u32 rest = 0;

	lvs_assert_packet();

	if (cp->proto == IPPROTO_UDP) {
		draft.client = lvs_udp_client(&cp->ns->conns, cp);
		rest = was_used ? lvs_udp_rest(cp, (u32)jiffies) : 0;
		/* Without memory, the port rests until a sweep frees it. */
		if (!rest || !lvs_linger_add(cp, &draft, rest))
			lvs_port_charge(pool, draft.client, -1);
	} else if (was_used && lvs_linger_may_be_open(cp)) {
		draft.seq = READ_ONCE(lvs_conn_gate(cp)->seq);
		lvs_linger_add(cp, &draft, 0);
	}
	lvs_port_release(pool, ntohs(cp->sport), rest);
}

/*
 * A reset needs the exact number, which only the server knows.  It answers an old SYN with an ACK (RFC 5961), and this
 * host's TCP resets that.  If a packet is lost, or the port has a new connection, the gate of that connection does the job.
 */
static void lvs_linger_reset(struct lvs_netns *ns, const struct lvs_linger *l)
{
	const struct lvs_segment syn = { .flags = LVS_TCP_SYN, .seq = l->seq - LVS_GATE_SLACK, .scale = LVS_NO_SCALE };
	const struct lvs_port_key *key = &l->pool->key;
	const struct lvs_pkt ends = { .af = key->af, .saddr = key->source, .sport = l->sport, .daddr = key->server, .dport = l->dport };

	if (lvs_addr_is_local(ns->net, key->af, key->source.ip6) &&
	    !lvs_conn_table_out(&ns->conns, key->af, IPPROTO_TCP, key->server.ip6, l->dport, key->source.ip6, l->sport))
		lvs_segment_output(ns->net, &ends, &syn, l->is_tracked);
}

static void lvs_linger_end(struct lvs_netns *ns, struct lvs_linger *l)
{
	if (l->pool->key.proto == IPPROTO_UDP) {
		lvs_port_end_rest(l->pool, ntohs(l->sport));
		lvs_port_charge(l->pool, l->client, -1);
	} else {
		lvs_linger_reset(ns, l);
	}
	atomic_dec(&l->pool->n_lingering);
	kfree(l);
}

/* Ends or refiles one job that is due.  False: there is none. */
static bool lvs_linger_expire_one(struct lvs_netns *ns, u32 now)
{
	struct lvs_wheel_node *due = lvs_wheel_take(&ns->timers->lingering, now);
	struct lvs_linger *l;

	if (!due)
		return false;
	l = container_of(due, struct lvs_linger, due);
	if ((s32)(l->tick - now) > 0)
		lvs_wheel_add(&ns->timers->lingering, due, now, l->tick, LVS_WHEEL_CLOSED);
	else
		lvs_linger_end(ns, l);
	return true;
}

void lvs_linger_expire(struct lvs_netns *ns, u32 now)
{
	bool more = true;

	while (more) {
		local_bh_disable();
		rcu_read_lock();
		more = lvs_linger_expire_one(ns, now);
		rcu_read_unlock();
		local_bh_enable();
		cond_resched();
	}
}

void lvs_linger_net_exit(struct lvs_netns *ns)
{
	struct lvs_wheel_node *due;

	for (;;) {
		local_bh_disable();
		due = lvs_wheel_take_kind(&ns->timers->lingering, LVS_WHEEL_CLOSED);
		local_bh_enable();
		if (!due)
			return;
		kfree(container_of(due, struct lvs_linger, due));
		cond_resched();
	}
}
