// SPDX-License-Identifier: GPL-2.0
/* The master daemon sends records of its connections; sync.h explains when. */
#include <linux/net.h>
#include <net/sock.h>

#include "sync/conn_record.h"
#include "sync/master.h"
#include "sync/peer_relay.h"
#include "sync/peer_send.h"
#include "sync/socket.h"
#include "sync/sync.h"
#include "sync/wire.h"

enum {
	LVS_SYNC_RESEND_PACKETS = 16,	/* after this many packets, resend the record in case it was lost */
};

/* ------------------------------------------------------------------- queue -- */

static struct lvs_sync_buf *lvs_sync_buf_new(const struct lvs_sync *s)
{
	u32 room = max_t(u32, s->cfg.maxlen, LVS_SYNC_LEAST);
	struct lvs_sync_buf *buf = kmalloc(sizeof(*buf) + room, GFP_ATOMIC | __GFP_NOWARN);

	if (buf)
		lvs_sync_begin(&buf->msg, buf->data, room);
	return buf;
}

static bool lvs_lane_put(struct lvs_sync_lane *lane, const struct lvs_sync_record *r)
{
	struct lvs_netns *ns = lane->sync->ns;

	lockdep_assert_held(&lane->lock);

	if (likely(lane->filling)) {
		if (likely(lvs_sync_add(&lane->filling->msg, r)))
			return true;
		list_add_tail(&lane->filling->list, &lane->full);
		lane->n_full++;
		lane->filling = NULL;
	}
	if (lane->n_full < READ_ONCE(ns->sysctl.sync_qlen_max))
		lane->filling = lvs_sync_buf_new(lane->sync);
	return lane->filling && lvs_sync_add(&lane->filling->msg, r);
}

static noinline void lvs_sync_put(struct lvs_sync *s, const struct lvs_conn *cp)
{
	struct lvs_sync_lane *lane = &s->lanes[ntohs(cp->cport) & (s->n_lanes - 1)];
	struct lvs_sync_record r;
	bool put, arm;

	lvs_record_fill(&r, cp);
	spin_lock_bh(&lane->lock);
	put = lvs_lane_put(lane, &r);
	arm = !lane->armed;
	lane->armed = true;
	spin_unlock_bh(&lane->lock);
	if (arm)
		queue_delayed_work(lvs_wq, &lane->work, READ_ONCE(lane->sent) == jiffies);
	if (unlikely(!put))
		atomic_long_inc(&s->ns->synced.lost);
}

/* ----------------------------------------------------------------- telling -- */

static bool lvs_sync_is_due(const struct lvs_netns *ns, const struct lvs_conn *cp)
{
	u32 period = (u32)READ_ONCE(ns->sysctl.sync_refresh_period) ?:
		     READ_ONCE(cp->timeout) / LVS_SYNC_REFRESHES;
	u16 stamp = READ_ONCE(cp->synced_at);

	return !stamp || (u16)(lvs_sync_stamp() - stamp) > min(period >> LVS_SYNC_STAMP_SHIFT, 1U << 15);
}

static bool lvs_is_template(const struct lvs_conn *cp)
{
	return cp && READ_ONCE(cp->flags) & IP_VS_CONN_F_TEMPLATE;
}

static __always_inline void lvs_sync_conn(struct lvs_sync *s, struct lvs_conn *cp, bool is_new)
{
	struct lvs_peers *g = rcu_dereference(s->ns->peers);

	if (!lvs_conn_is_syncable(cp))
		return;
	WRITE_ONCE(cp->synced_at, lvs_sync_stamp());
	if (g && READ_ONCE(g->n))
		lvs_peers_send(g, cp, is_new);
	if (!g || READ_ONCE(g->multicast))
		lvs_sync_put(s, cp);
}

/* Sends the record of @cp, and before it that of its template if that is due. */
static __always_inline void lvs_sync_conn_and_template(struct lvs_netns *ns, struct lvs_conn *cp, bool is_new)
{
	struct lvs_sync *s = rcu_dereference(ns->sync[LVS_SYNC_MASTER]);

	if (!s)
		return;
	if (unlikely(lvs_is_template(cp->control))) {
		bool alone = READ_ONCE(ns->sysctl.sync_persist_mode);

		if (lvs_sync_is_due(ns, cp->control))
			lvs_sync_conn(s, cp->control, is_new && alone);
		if (alone)
			return;
	}
	lvs_sync_conn(s, cp, is_new);
}

static __always_inline void lvs_sync_opening(const struct lvs_conn *cp)
{
	struct lvs_peers *g = rcu_dereference(cp->ns->peers);

	if (g && !READ_ONCE(g->is_busy) && READ_ONCE(g->n) && lvs_conn_is_syncable(cp) &&
	    !(cp->control && READ_ONCE(cp->ns->sysctl.sync_persist_mode)))
		lvs_peers_send_opening(g, cp);
}

static void lvs_sync_changed(struct lvs_conn *cp, u8 old, u8 state)
{
	if (lvs_sync_needs_record(cp->proto, old, state))
		lvs_sync_conn_and_template(cp->ns, cp, READ_ONCE(cp->flags) & LVS_CONN_ACTIVE);
	else if (state == LVS_TCP_SYN_RECV && old != state && cp->proto == IPPROTO_TCP)
		lvs_sync_opening(cp);
}

static void lvs_sync_template_used(struct lvs_conn *tmpl)
{
	struct lvs_sync *s = rcu_dereference(tmpl->ns->sync[LVS_SYNC_MASTER]);

	if (s && lvs_sync_is_due(tmpl->ns, tmpl))
		lvs_sync_conn(s, tmpl, false);
}

/* A template may have a shorter timeout than its connection, and then needs more records. */
static void lvs_sync_used(struct lvs_conn *cp)
{
	if (lvs_conn_kind(cp) != LVS_WHEEL_IN_USE)
		return;
	if (READ_ONCE(cp->packets) == LVS_SYNC_RESEND_PACKETS || lvs_sync_is_due(cp->ns, cp))
		lvs_sync_conn_and_template(cp->ns, cp, false);
	else if (unlikely(lvs_is_template(cp->control)))
		lvs_sync_template_used(cp->control);
}

static void lvs_sync_seqadj_changed(struct lvs_conn *cp)
{
	/* This makes all earlier records older than this one. */
	WRITE_ONCE(cp->lastuse, (u32)jiffies);
	lvs_sync_conn_and_template(cp->ns, cp, true);
}

static void lvs_sync_send_record(struct lvs_conn *cp)
{
	lvs_sync_conn_and_template(cp->ns, cp, false);
}

/* As after a record for an unknown server, a bulk sync follows when a server is added. */
static void lvs_sync_copy_lost(struct lvs_netns *ns)
{
	struct lvs_peers *g = rcu_dereference(ns->peers);
	u32 i;

	if (!g)
		return;
	spin_lock_bh(&g->lock);
	for (i = 0; i < g->n; i++)
		lvs_stream_missed(&g->of[i]->stream, READ_ONCE(ns->servers_added));
	spin_unlock_bh(&g->lock);
}

const struct lvs_sync_ops lvs_master_ops = {
	.changed = lvs_sync_changed,
	.used = lvs_sync_used,
	.template_used = lvs_sync_template_used,
	.seqadj_changed = lvs_sync_seqadj_changed,
	.send = lvs_sync_send_record,
	.copy_lost = lvs_sync_copy_lost,
	.relay_to = lvs_peers_relay_to,
	.relay_onward = lvs_peers_relay_onward,
};

/* ----------------------------------------------------------------- sending -- */

static void lvs_sync_send(struct lvs_sync_lane *lane, struct lvs_sync_buf *buf)
{
	struct sockaddr_storage to;
	struct msghdr msg = { .msg_flags = MSG_NOSIGNAL, .msg_name = &to };
	struct kvec vec = { .iov_base = buf->data, .iov_len = buf->msg.len };
	struct lvs_netns *ns = lane->sync->ns;
	int n;

	msg.msg_namelen = lvs_sync_addr(lane, &to);
	lvs_sync_end(&buf->msg, (u8)lane->sync->cfg.id, 0);
	n = kernel_sendmsg(lane->sock, &msg, &vec, 1, vec.iov_len);
	atomic_long_add(buf->msg.count, n < 0 ? &ns->synced.lost : &ns->synced.sent);
	kfree(buf);
}

/* Sends all datagrams that are there now.  A later record arms the work again. */
void lvs_sync_send_work(struct work_struct *work)
{
	struct lvs_sync_lane *lane = container_of(to_delayed_work(work), struct lvs_sync_lane, work);
	struct lvs_sync_buf *buf, *next;
	LIST_HEAD(all);

	spin_lock_bh(&lane->lock);
	list_splice_init(&lane->full, &all);
	if (lane->filling)
		list_add_tail(&lane->filling->list, &all);
	lane->filling = NULL;
	lane->n_full = 0;
	lane->armed = false;
	WRITE_ONCE(lane->sent, jiffies);
	spin_unlock_bh(&lane->lock);
	list_for_each_entry_safe(buf, next, &all, list)
		lvs_sync_send(lane, buf);
}
