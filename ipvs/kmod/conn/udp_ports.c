// SPDX-License-Identifier: GPL-2.0
#include "conn/udp_ports.h"

enum { LVS_QUERY_REQUESTS = 2, LVS_UDP_SAMPLES = 64 };

void lvs_udp_count(struct lvs_conn *cp, enum lvs_dir dir, u32 now)
{
	struct lvs_query *q = &lvs_fullnat(cp)->query;

	lockdep_assert_held(&cp->lock);

	if (dir == LVS_DIR_IN)
		WRITE_ONCE(q->requests, q->requests + 1);
	else
		WRITE_ONCE(q->answers, q->answers + 1);
	if (q->requests > LVS_QUERY_REQUESTS || q->answers > q->requests)
		WRITE_ONCE(cp->flags, cp->flags & ~LVS_CONN_QUERY);
	else if (dir == LVS_DIR_OUT)
		WRITE_ONCE(cp->lastuse, now);	/* so a slow answer does not count in cp->packets */
}

bool lvs_udp_is_query(const struct lvs_conn *cp)
{
	return READ_ONCE(cp->flags) & LVS_CONN_QUERY && !READ_ONCE(cp->packets) && !READ_ONCE(cp->synced_at);
}

/* A datagram may have come after @now. */
static u32 lvs_udp_idle(const struct lvs_conn *cp, u32 now)
{
	return (u32)max_t(s32, (s32)(now - READ_ONCE(cp->lastuse)), 0);
}

/* DNS and NTP answer a request once.  Others, such as SIP and CoAP, may first say that the answer will follow. */
static bool lvs_udp_answers_once(__be16 port)
{
	return port == htons(53) || port == htons(123);
}

/* How long after the last datagram an answer may come. */
static u32 lvs_udp_answer_time(const struct lvs_conn *cp)
{
	const struct lvs_query *q = &lvs_fullnat(cp)->query;

	if (lvs_udp_is_query(cp) && READ_ONCE(q->answers) == READ_ONCE(q->requests) &&
	    (lvs_udp_answers_once(cp->vport) || lvs_udp_answers_once(cp->dport)))
		return 0;
	return min_t(u32, READ_ONCE(cp->timeout), LVS_UDP_PATIENCE);
}

u32 lvs_udp_patience(const struct lvs_conn *cp, u32 now)
{
	u32 time = lvs_udp_answer_time(cp);

	return time - min(time, lvs_udp_idle(cp, now));
}

static bool lvs_udp_gives_way(const struct lvs_conn *cp, u32 now)
{
	u32 idle = lvs_udp_idle(cp, now);

	return lvs_udp_is_query(cp) && idle >= lvs_udp_answer_time(cp) + LVS_UDP_REST && idle < READ_ONCE(cp->timeout);
}

u32 lvs_udp_rest(const struct lvs_conn *cp, u32 now)
{
	u32 timeout = READ_ONCE(cp->timeout);

	/* Anybody may have sent the record of an unconfirmed flow. */
	if (READ_ONCE(cp->flags) & LVS_CONN_UNCONFIRMED || lvs_udp_gives_way(cp, now))
		return 0;
	/* The copy on another director lives longer, and would get the next client's answer after a failover. */
	return lvs_udp_patience(cp, now) + LVS_UDP_REST + (READ_ONCE(cp->synced_at) ? lvs_sync_margin(timeout) : 0);
}

u32 lvs_udp_client(const struct lvs_conn_table *t, const struct lvs_conn *cp)
{
	const u32 *addr = (__force const u32 *)lvs_conn_addr(cp, LVS_CLIENT);
	u64 prefix = lvs_pair64(addr[0], cp->af == AF_INET ? 0 : addr[1]);

	return lvs_hash_words(&t->key, &prefix, 1);
}

struct lvs_conn *lvs_udp_find_spare(const struct lvs_conn_table *t, const struct lvs_port_pool *pool, u32 client, u32 now)
{
	union lvs_port_share share = lvs_port_share(t);
	bool is_over_quota = lvs_port_is_over_quota(pool, client, share);
	u32 unconfirmed = 0, i;

	lvs_assert_packet();

	for (i = 0; i < LVS_UDP_SAMPLES; i++) {
		struct lvs_conn *cp = lvs_conn_table_by_port(t, pool, htons(lvs_port_random(pool, share)));
		u32 flags = cp ? READ_ONCE(cp->flags) : 0;

		if (!(flags & IP_VS_CONN_F_HASHED))
			continue;
		/* After a failover, true flows are unconfirmed, too.  So these give way only if they fill the pool. */
		if (flags & LVS_CONN_UNCONFIRMED ? ++unconfirmed <= LVS_UDP_SAMPLES / 2 : !lvs_udp_gives_way(cp, now))
			continue;
		if (!is_over_quota || lvs_port_is_over_quota(pool, lvs_udp_client(t, cp), share))
			return cp;
	}
	return NULL;
}
