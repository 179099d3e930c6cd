// SPDX-License-Identifier: GPL-2.0
/*
 * Inserts connections, tracks their state, and destroys them.  conn_table.c looks them up.
 *
 * Ageing.  A packet writes only cp->lastuse, at most once in an eighth of a
 * second.  Each connection is filed under the time at which it expires (timer.h).
 * At that time lvs_conn_expire() computes how long it was idle, and files it again for
 * the rest of the timeout.  A state change refiles the connection only if it now
 * expires sooner, or if its kind (enum lvs_wheel_kind) has changed.
 *
 * Destruction.  LVS_CONN_DEAD is set once, under cp->lock.  The caller that sets
 * it destroys the connection.  Nobody files a dead connection.
 */
#include "conn/conn.h"
#include "conn/linger.h"
#include "conn/listing.h"
#include "conn/nfct.h"
#include "conn/slab.h"
#include "conn/timer.h"
#include "table/dest.h"
#include "table/health.h"
#include "table/route.h"

enum {
	/* Flags that the first packet from the server clears. */
	LVS_CONN_UNTIL_REPLY = IP_VS_CONN_F_NOOUTPUT | LVS_CONN_UNANSWERED | LVS_CONN_REFUSED,
};

/* ------------------------------------------------- inserting and removing -- */

static void lvs_conn_unbind(struct lvs_conn *cp)
{
	struct lvs_dest *dest = cp->dest;

	if (!dest)
		return;
	if (cp->flags & IP_VS_CONN_F_TEMPLATE) {
		lvs_dest_count_template(dest, -1);
		return;
	}
	lvs_conn_count_unconfirmed(cp, -1);
	if (cp->flags & LVS_CONN_ACTIVE)
		atomic_dec(&dest->server.active);
	/* The order matters: a nonzero total keeps the dest from being freed. */
	atomic_dec(&dest->server.total);
	lvs_dest_counts(dest, cp->flags & LVS_CONN_ACTIVE, true);
}

/* Lets the template of @cp last for the persistence time after the last packet of @cp. */
static noinline void lvs_session_extend(const struct lvs_conn *cp)
{
	const struct lvs_service *svc = rcu_dereference(cp->dest->svc);
	u32 lastuse = READ_ONCE(cp->lastuse), timeout;
	struct lvs_conn *tmpl = cp->control;

	if (!svc || (READ_ONCE(tmpl->flags) & (IP_VS_CONN_F_TEMPLATE | LVS_CONN_INVALID)) != IP_VS_CONN_F_TEMPLATE)
		return;
	timeout = READ_ONCE(svc->timeout);
	spin_lock_bh(&tmpl->lock);
	if ((s32)(lastuse + timeout - tmpl->lastuse - tmpl->timeout) > 0) {
		WRITE_ONCE(tmpl->lastuse, lastuse);
		WRITE_ONCE(tmpl->timeout, timeout);
	}
	spin_unlock_bh(&tmpl->lock);
}

/* Drops the connection's references and removes it from all counts. */
static void lvs_conn_release(struct lvs_conn *cp)
{
	if (unlikely(cp->flags & LVS_CONN_FULLNAT) && lvs_fullnat(cp)->pool)
		lvs_linger_begin(cp);
	if (cp->control && cp->dest && lvs_server_has_sessions(&cp->dest->server))
		lvs_session_extend(cp);
	lvs_conn_count_kind(cp, -1);
	lvs_conn_unbind(cp);
	if (cp->control)
		lvs_control_put(cp->control);
	atomic_sub(cp->flags & LVS_CONN_EXTRA ? LVS_EXTRA_ROOM : 1, &cp->ns->n_conns);
}

void lvs_conn_discard(struct lvs_conn *cp)
{
	/* With full NAT, packets can find a connection before it is published.  They do not write to it. */
	bool has_entry = (cp->flags & (LVS_CONN_FULLNAT | LVS_CONN_NO_REPLY_ENTRY)) == LVS_CONN_FULLNAT;

	lvs_assert_packet();

	if (has_entry)
		lvs_htable_remove(&cp->ns->conns.tab, &cp->answer);
	lvs_conn_release(cp);
	if (has_entry)
		lvs_conn_free_rcu(cp);
	else
		lvs_conn_free(cp);
}

/* @cp must not be dead. */
static __always_inline void lvs_conn_update_port(const struct lvs_conn *cp)
{
	lockdep_assert_held(&cp->lock);

	if (unlikely(cp->flags & LVS_CONN_FULLNAT) && cp->flags & IP_VS_CONN_F_HASHED)
		lvs_port_set_spare(lvs_fullnat(cp)->pool, ntohs(cp->sport), lvs_conn_port_is_spare(cp));
}

/* Must be called by the one that set LVS_CONN_DEAD. */
static __flatten void lvs_conn_destroy(struct lvs_conn *cp)
{
	lvs_assert_packet();

	lvs_conn_clear_expiry(cp);
	lvs_conn_table_remove(&cp->ns->conns, cp);
	lvs_nfct_forget(cp);
	lvs_conn_release(cp);
	lvs_conn_free_rcu(cp);
}

__flatten struct lvs_conn *lvs_conn_publish(struct lvs_conn *cp, u32 hash)
{
	struct lvs_netns *ns = cp->ns;
	struct lvs_conn *other;

	lvs_assert_packet();

	/* The lock keeps other CPUs from changing the connection before it is known to be in the table. */
	spin_lock(&cp->lock);
	other = lvs_conn_table_add(&ns->conns, cp, hash);
	if (likely(!other)) {
		WRITE_ONCE(cp->flags, cp->flags | IP_VS_CONN_F_HASHED);
		lvs_conn_set_expiry(cp);
		lvs_conn_update_port(cp);
	}
	spin_unlock(&cp->lock);
	if (unlikely(other)) {
		lvs_conn_discard(cp);
		return other;
	}
	if (cp->flags & LVS_CONN_NO_REPLY_ENTRY)
		lvs_conn_table_add_reply(&ns->conns, cp, true);
	if (unlikely(lvs_htable_wants_resize(&ns->conns.tab)) && !READ_ONCE(ns->dying))
		queue_delayed_work(lvs_wq, &ns->resize_work, 1);
	return cp;
}

struct lvs_conn *lvs_template_publish(struct lvs_conn *tmpl)
{
	u32 hash = lvs_conn_table_hash(&tmpl->ns->conns, tmpl->af, tmpl->proto,
				       lvs_conn_addr(tmpl, LVS_CLIENT), tmpl->cport,
				       lvs_conn_addr(tmpl, LVS_VIRTUAL), tmpl->vport);

	lvs_assert_packet();

	if (tmpl->flags & LVS_CONN_EXTRA)
		hash ^= lvs_extra(tmpl)->salt;
	return lvs_conn_publish(tmpl, hash);
}

void lvs_template_invalidate(struct lvs_conn *tmpl)
{
	lvs_assert_packet();

	lvs_conn_table_invalidate(&tmpl->ns->conns, tmpl);
	if (!tmpl->dest || !lvs_server_has_sessions(&tmpl->dest->server))
		return;
	spin_lock_bh(&tmpl->lock);
	WRITE_ONCE(tmpl->timeout, 0);
	if (!(tmpl->flags & LVS_CONN_DEAD))
		lvs_conn_update_expiry(tmpl);
	spin_unlock_bh(&tmpl->lock);
}

/* ----------------------------------------------------------------- ageing -- */

/* True: it has expired, and the caller must destroy it. */
static bool lvs_conn_is_over(struct lvs_conn *cp)
{
	lockdep_assert_held(&cp->lock);

	if (cp->flags & LVS_CONN_DEAD)
		return false;
	if ((s32)(cp->timeout - ((u32)jiffies - READ_ONCE(cp->lastuse))) <= 0) {
		if (!atomic_read(&cp->n_control)) {
			cp->flags |= LVS_CONN_DEAD;
			return true;
		}
		WRITE_ONCE(cp->timeout, LVS_CONTROL_WAIT * HZ);
		WRITE_ONCE(cp->lastuse, (u32)jiffies);
	}
	lvs_conn_set_expiry(cp);
	return false;
}

void lvs_conn_expire(struct lvs_conn *cp)
{
	bool over, has_lasted;

	lvs_assert_packet();

	spin_lock(&cp->lock);
	has_lasted = lvs_conn_awaits_first_sync(cp);
	if (has_lasted)
		WRITE_ONCE(cp->flags, cp->flags & ~LVS_CONN_YOUNG);
	over = lvs_conn_is_over(cp);
	spin_unlock(&cp->lock);
	if (over)
		lvs_conn_destroy(cp);
	else if (has_lasted && lvs_sync_is_master(cp->ns))
		cp->ns->sync_ops->used(cp);
}

bool lvs_conn_evict(struct lvs_conn *cp)
{
	bool goes = false;

	spin_lock(&cp->lock);
	if (!(cp->flags & LVS_CONN_DEAD)) {
		/* Keep it if it was used since it was filed, or if it controls other connections. */
		goes = !atomic_read(&cp->n_control) && lvs_conn_kind(cp) == cp->due.kind &&
		       (cp->due.kind == LVS_WHEEL_IN_USE ? lvs_conn_is_idle(cp, (u32)jiffies) :
			cp->due.kind == LVS_WHEEL_UNCONFIRMED || !lvs_conn_expiry_is_stale(cp));
		if (goes)
			cp->flags |= LVS_CONN_DEAD;
		else
			lvs_conn_set_expiry(cp);
	}
	spin_unlock(&cp->lock);
	if (goes)
		lvs_conn_destroy(cp);
	return goes;
}

bool lvs_conn_kill(struct lvs_conn *cp)
{
	bool ours = false;

	lvs_assert_packet();

	spin_lock_bh(&cp->lock);
	if (!(cp->flags & LVS_CONN_DEAD) && !atomic_read(&cp->n_control)) {
		cp->flags |= LVS_CONN_DEAD;
		ours = true;
	}
	spin_unlock_bh(&cp->lock);
	if (ours)
		lvs_conn_destroy(cp);
	return ours;
}

bool lvs_control_get(struct lvs_conn *tmpl, u32 timeout)
{
	bool ok;

	lvs_assert_packet();

	spin_lock_bh(&tmpl->lock);
	ok = !(tmpl->flags & LVS_CONN_DEAD);
	if (ok) {
		atomic_inc(&tmpl->n_control);
		/* A client confirms a template, and must assure it again. */
		if (unlikely(tmpl->flags & LVS_CONN_UNCONFIRMED) && tmpl->flags & IP_VS_CONN_F_TEMPLATE) {
			WRITE_ONCE(tmpl->flags, tmpl->flags & ~LVS_CONN_UNCONFIRMED);
			WRITE_ONCE(tmpl->state, LVS_TEMPLATE_NONE);
		}
		if (tmpl->packets != U16_MAX)
			WRITE_ONCE(tmpl->packets, tmpl->packets + 1);
		WRITE_ONCE(tmpl->timeout, timeout);
		WRITE_ONCE(tmpl->lastuse, (u32)jiffies);
		lvs_conn_update_expiry(tmpl);
	}
	spin_unlock_bh(&tmpl->lock);
	return ok;
}

/* A template without connections may become evictable, so it is refiled. */
void lvs_control_put(struct lvs_conn *tmpl)
{
	rcu_read_lock();
	if (atomic_dec_and_test(&tmpl->n_control)) {
		spin_lock_bh(&tmpl->lock);
		if (!(tmpl->flags & LVS_CONN_DEAD))
			lvs_conn_update_expiry(tmpl);
		spin_unlock_bh(&tmpl->lock);
	}
	rcu_read_unlock();
}

/* ------------------------------------------------------------------ state -- */

/* The state after this packet; @state if the packet causes no transition. */
static __always_inline u8 lvs_next_state(const struct lvs_ctx *x, const struct lvs_conn *cp,
					 enum lvs_dir dir, u8 state)
{
	const struct lvs_pkt *pkt = &x->pkt;
	enum lvs_sctp_event ev;
	int flags;

	if (pkt->proto == IPPROTO_UDP)
		return state;
	if (dir == LVS_DIR_IN && READ_ONCE(cp->flags) & IP_VS_CONN_F_NOOUTPUT)
		dir = LVS_DIR_IN_ONLY;
	if (pkt->proto == IPPROTO_TCP) {
		flags = lvs_tcp_flags(x->skb, pkt->l4);
		if (flags < 0)
			return state;
		return lvs_tcp_next(dir, lvs_tcp_event(flags), state,
				    READ_ONCE(x->ns->defense.secure_tcp));
	}
	if (pkt->proto == IPPROTO_SCTP && lvs_sctp_event(x->skb, pkt->l4, &ev))
		return lvs_sctp_next(dir, ev, state);
	return state;
}

/* True: the server's active count changed. */
static bool lvs_conn_set_state(struct lvs_conn *cp, u8 state, u32 timeout, u32 lastuse)
{
	bool active = lvs_state_active(cp->proto, state);
	u32 flags = cp->flags;

	lockdep_assert_held(&cp->lock);

	WRITE_ONCE(cp->state, state);
	WRITE_ONCE(cp->timeout, timeout);
	WRITE_ONCE(cp->lastuse, lastuse);
	lvs_conn_update_expiry(cp);
	lvs_conn_update_port(cp);
	if (!cp->dest || !(flags & LVS_CONN_COUNTED) || active == !!(flags & LVS_CONN_ACTIVE))
		return false;
	if (active) {
		flags = (flags | LVS_CONN_ACTIVE) & ~IP_VS_CONN_F_INACTIVE;
		atomic_inc(&cp->dest->server.active);
	} else {
		flags = (flags & ~LVS_CONN_ACTIVE) | IP_VS_CONN_F_INACTIVE;
		atomic_dec(&cp->dest->server.active);
	}
	if (unlikely(flags & LVS_CONN_UNCONFIRMED))
		atomic_add(active ? 1 : -1, &cp->dest->server.active_unconfirmed);
	WRITE_ONCE(cp->flags, flags);
	return true;
}

void lvs_conn_confirm(struct lvs_conn *cp)
{
	bool is_first;

	lvs_assert_packet();

	spin_lock_bh(&cp->lock);
	is_first = (cp->flags & (LVS_CONN_UNCONFIRMED | LVS_CONN_DEAD)) == LVS_CONN_UNCONFIRMED;
	if (is_first) {
		lvs_conn_count_unconfirmed(cp, -1);
		WRITE_ONCE(cp->flags, cp->flags & ~LVS_CONN_UNCONFIRMED);
		lvs_conn_update_expiry(cp);
	}
	spin_unlock_bh(&cp->lock);
	if (!is_first)
		return;
	lvs_dest_counts(cp->dest, true, true);
	if (READ_ONCE(cp->flags) & LVS_CONN_NO_REPLY_ENTRY)
		lvs_conn_table_add_reply(&cp->ns->conns, cp, true);
}

void lvs_conn_set_header_due(struct lvs_conn *cp, bool is_due)
{
	lvs_assert_packet();

	if (is_due == !!(READ_ONCE(cp->flags) & LVS_CONN_HEADER_DUE))
		return;
	spin_lock_bh(&cp->lock);
	WRITE_ONCE(cp->flags, is_due ? cp->flags | LVS_CONN_HEADER_DUE : cp->flags & ~LVS_CONN_HEADER_DUE);
	spin_unlock_bh(&cp->lock);
}

void lvs_conn_shut_gate(struct lvs_conn *cp, u32 seq, u8 state)
{
	lvs_assert_rcu();

	spin_lock_bh(&cp->lock);
	*lvs_conn_gate(cp) = lvs_gate_of_record(seq, state);
	WRITE_ONCE(cp->flags, cp->flags | LVS_CONN_GATED);
	spin_unlock_bh(&cp->lock);
}

void lvs_conn_shut_gates(struct lvs_netns *ns)
{
	struct lvs_htable_cursor at = {};
	struct lvs_conn *cp;

	rcu_read_lock();
	while ((cp = lvs_conn_walk(ns, &at)))
		if (READ_ONCE(cp->flags) & LVS_CONN_FULLNAT && cp->proto == IPPROTO_TCP &&
		    !lvs_addr_is_local(ns->net, cp->af, lvs_conn_source(cp)))
			lvs_conn_shut_gate(cp, READ_ONCE(lvs_conn_gate(cp)->seq), READ_ONCE(cp->state));
	rcu_read_unlock();
}

noinline void lvs_conn_move_gate(struct lvs_conn *cp, u32 ack)
{
	lvs_assert_packet();

	WRITE_ONCE(lvs_conn_gate(cp)->seq, ack);
	if (lvs_sync_is_master(cp->ns))
		cp->ns->sync_ops->send(cp);
}

static bool lvs_state_assures(u8 proto, u8 state, enum lvs_dir dir)
{
	return proto == IPPROTO_TCP ? state == LVS_TCP_ESTABLISHED :
	       proto == IPPROTO_SCTP ? state == LVS_SCTP_ESTABLISHED : dir == LVS_DIR_OUT;
}

/* The client has completed a connection, so its template must survive memory pressure. */
static void lvs_assure(struct lvs_conn *tmpl)
{
	if (READ_ONCE(tmpl->state) == LVS_TEMPLATE_ASSURED ||
	    !(READ_ONCE(tmpl->flags) & IP_VS_CONN_F_TEMPLATE))
		return;
	spin_lock_bh(&tmpl->lock);
	WRITE_ONCE(tmpl->state, LVS_TEMPLATE_ASSURED);
	if (!(tmpl->flags & LVS_CONN_DEAD))
		lvs_conn_update_expiry(tmpl);
	spin_unlock_bh(&tmpl->lock);
}

/*
 * Does the packet that led to @state show that the server accepts connections?  A reset does not.
 * If replies bypass the director, the ACK that ends the handshake shows that the server has answered.
 */
static bool lvs_state_answers(u8 proto, u8 old, u8 state, enum lvs_dir dir)
{
	if (dir == LVS_DIR_OUT)
		return proto != IPPROTO_TCP || state != LVS_TCP_CLOSE;
	return proto == IPPROTO_TCP && state == LVS_TCP_ESTABLISHED && old != state;
}

static noinline __flatten void lvs_conn_change(const struct lvs_ctx *x, struct lvs_conn *cp, enum lvs_dir dir)
{
	bool moved = false;
	u8 old = 0, state = 0;

	/* A reply has no mark.  It comes here because the timeout of a record has a margin. */
	if (unlikely(READ_ONCE(cp->flags) & LVS_CONN_UNCONFIRMED) && !lvs_conn_lacks_mark(cp, 0))
		lvs_conn_confirm(cp);
	spin_lock(&cp->lock);
	if (!(cp->flags & LVS_CONN_DEAD)) {
		if (dir == LVS_DIR_OUT)
			WRITE_ONCE(cp->flags, cp->flags & ~LVS_CONN_UNTIL_REPLY);
		old = cp->state;
		state = lvs_next_state(x, cp, dir, old);
		if (unlikely(cp->flags & LVS_CONN_GATED) && state == LVS_TCP_ESTABLISHED)
			state = old;
		moved = lvs_conn_set_state(cp, state, lvs_state_timeout(x->ns, cp->dest, cp->proto, state), (u32)jiffies);
	}
	spin_unlock(&cp->lock);
	if (moved)
		lvs_dest_counts(cp->dest, true, false);
	if (cp->dest && lvs_state_answers(cp->proto, old, state, dir))
		lvs_dest_mark_alive(cp->dest);
	if (cp->control && lvs_state_assures(cp->proto, state, dir))
		lvs_assure(cp->control);
	if (lvs_sync_is_master(x->ns))
		cp->ns->sync_ops->changed(cp, old, state);
}

/* Sets the state of a connection whose server has answered another director, or late binding. */
void lvs_conn_apply_state(struct lvs_conn *cp, u8 state, u32 timeout, u32 lastuse)
{
	bool moved = false;

	lvs_assert_packet();

	spin_lock_bh(&cp->lock);
	if (!(cp->flags & LVS_CONN_DEAD)) {
		WRITE_ONCE(cp->flags, cp->flags & ~LVS_CONN_UNANSWERED);
		moved = lvs_conn_set_state(cp, state, timeout, lastuse);
	}
	spin_unlock_bh(&cp->lock);
	if (moved)
		lvs_dest_counts(cp->dest, true, false);
}

/* A UDP connection was used again, so it is refiled as in use. */
static noinline void lvs_conn_mark_in_use(struct lvs_conn *cp)
{
	spin_lock_bh(&cp->lock);
	if (!(cp->flags & LVS_CONN_DEAD))
		lvs_conn_update_expiry(cp);
	spin_unlock_bh(&cp->lock);
}

/* Runs a few times a second at most.  With UDP, only ARP or ND shows that the server is down. */
static noinline void lvs_conn_datagram(struct lvs_conn *cp, enum lvs_dir dir)
{
	if (cp->packets == 1)
		lvs_conn_mark_in_use(cp);
	if (!cp->dest)
		return;
	if (dir == LVS_DIR_OUT) {
		lvs_dest_mark_alive(cp->dest);
	} else {
		lvs_dest_is_silent(cp->dest);
		lvs_dest_datagram_sent(cp->dest);
	}
}

/* Its client has closed its side within the first second, and goes on receiving. */
static noinline void lvs_conn_lasts_half_closed(struct lvs_conn *cp)
{
	spin_lock_bh(&cp->lock);
	WRITE_ONCE(cp->flags, cp->flags & ~LVS_CONN_YOUNG);
	spin_unlock_bh(&cp->lock);
	cp->ns->sync_ops->changed(cp, LVS_TCP_ESTABLISHED, LVS_TCP_FIN_WAIT);
}

void lvs_conn_packet(const struct lvs_ctx *x, struct lvs_conn *cp, enum lvs_dir dir)
{
	u8 state = READ_ONCE(cp->state), next = lvs_next_state(x, cp, dir, state);
	u32 timeout = lvs_state_timeout(x->ns, cp->dest, x->pkt.proto, next);
	u32 now = (u32)jiffies;

	lvs_assert_packet();

	if (unlikely(next != state || timeout != READ_ONCE(cp->timeout) ||
		     (dir == LVS_DIR_OUT && READ_ONCE(cp->flags) & LVS_CONN_UNTIL_REPLY))) {
		lvs_conn_change(x, cp, dir);
		return;
	}
	if (dir == LVS_DIR_OUT && cp->proto == IPPROTO_UDP && cp->dest)
		lvs_dest_datagram_received(cp->dest);
	if (now - READ_ONCE(cp->lastuse) >= LVS_LASTUSE_STEP) {
		WRITE_ONCE(cp->lastuse, now);
		if (cp->packets != U16_MAX)
			WRITE_ONCE(cp->packets, cp->packets + 1);
		if (cp->proto == IPPROTO_UDP)
			lvs_conn_datagram(cp, dir);
		if (!lvs_sync_is_master(x->ns))
			return;
		if (unlikely(READ_ONCE(cp->flags) & LVS_CONN_YOUNG) && state == LVS_TCP_FIN_WAIT &&
		    cp->packets >= HZ / LVS_LASTUSE_STEP)
			lvs_conn_lasts_half_closed(cp);
		cp->ns->sync_ops->used(cp);
	}
}

/* ---------------------------------------------------------------- the end -- */

static bool lvs_conn_orphaned(const struct lvs_conn *cp)
{
	return cp->dest && !(READ_ONCE(cp->dest->server.flags) & LVS_SERVER_AVAILABLE);
}

/* One pass over the table.  It skips templates unless @templates is true.  True: it destroyed at least one entry. */
static bool lvs_conn_sweep(struct lvs_netns *ns, bool templates, bool orphans_only)
{
	struct lvs_htable_cursor at = {};
	struct lvs_conn *cp;
	bool any = false;

	rcu_read_lock();
	while ((cp = lvs_conn_walk(ns, &at))) {
		if ((!templates && READ_ONCE(cp->flags) & IP_VS_CONN_F_TEMPLATE) ||
		    (orphans_only && !lvs_conn_orphaned(cp)))
			continue;
		local_bh_disable();
		if (lvs_conn_kill(cp)) {
			any = true;
			at.skip -= !!at.skip;
			if (orphans_only && READ_ONCE(cp->flags) & IP_VS_CONN_F_SYNC && lvs_sync_is_master(ns))
				ns->sync_ops->copy_lost(ns);
		}
		local_bh_enable();
	}
	rcu_read_unlock();
	return any;
}

/* expire_nodest_conn: connections of servers that were removed end at once. */
void lvs_nodest_work(struct work_struct *work)
{
	struct lvs_netns *ns = container_of(to_delayed_work(work), struct lvs_netns, nodest_work);

	/* A pass may miss an entry.  Templates come last, when their connections are gone. */
	while (lvs_conn_sweep(ns, false, true) || lvs_conn_sweep(ns, true, true))
		;
}

int lvs_conn_net_init(struct lvs_netns *ns)
{
	int err = lvs_htable_init(&ns->conns.pools, 3, 20);

	if (err)
		return err;
	get_random_bytes(&ns->conns.key, sizeof(ns->conns.key));
	err = lvs_htable_init(&ns->conns.tab, LVS_CONN_TAB_BITS_MIN, (u8)lvs_conn_tab_bits);
	if (err)
		lvs_htable_free(&ns->conns.pools);
	return err;
}

/*
 * The hooks are unregistered and an RCU grace period has passed, so no new connection appears.  A
 * pass can miss a connection when another one leaves its chain.  The next pass destroys that
 * connection and its template.
 */
void lvs_conn_net_exit(struct lvs_netns *ns)
{
	for (;;) {
		lvs_conn_sweep(ns, false, false);
		lvs_conn_sweep(ns, true, false);
		if (!atomic_read(&ns->n_conns))
			break;
		schedule_timeout_uninterruptible(1);
	}
	lvs_linger_net_exit(ns);
	lvs_port_pools_sweep(&ns->conns, (u32)jiffies, true);
}
