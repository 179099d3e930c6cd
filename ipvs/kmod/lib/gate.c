// SPDX-License-Identifier: GPL-2.0
#include "lib/gate.h"
#include "lib/state.h"

/* Octets. */
enum {
	LVS_GATE_FIRST_DATA = 1 << 16,	/* with Fast Open, the server sends data before the client's ACK */
	LVS_GATE_NEAR = 2 * LVS_GATE_STEP,	/* the range around g->seq; one record may be missing */
	LVS_GATE_IN_FLIGHT = 1 << 24,	/* the numbers of the two ends differ by less */
};

struct lvs_gate lvs_gate_new(const struct lvs_segment *syn)
{
	return (struct lvs_gate){ .stage = LVS_GATE_SYN_SENT, .seq = syn->seq, .syn_len = (u16)syn->len, .resets = LVS_GATE_RESETS };
}

struct lvs_gate lvs_gate_of_record(u32 seq, u8 state)
{
	switch (state) {
	case LVS_TCP_ESTABLISHED:
		return (struct lvs_gate){ .stage = LVS_GATE_SYNCED, .seq = seq };
	case LVS_TCP_FIN_WAIT:
	case LVS_TCP_CLOSE_WAIT:
	case LVS_TCP_LAST_ACK:
	case LVS_TCP_TIME_WAIT:
	case LVS_TCP_CLOSE:
		return (struct lvs_gate){ .stage = LVS_GATE_SYNCED_CLOSING, .seq = seq };
	default:
		return (struct lvs_gate){ .stage = LVS_GATE_SYNCED_OPENING, .seq = seq };
	}
}

static bool lvs_gate_is_near(const struct lvs_gate *g, u32 seq)
{
	return seq - g->seq + LVS_GATE_SLACK < LVS_GATE_NEAR;
}

static bool lvs_gate_is_in_flight(u32 a, u32 b)
{
	return a - b + LVS_GATE_IN_FLIGHT < 2 * LVS_GATE_IN_FLIGHT;
}

static bool lvs_gate_follows_syn_ack(const struct lvs_gate *g, u32 server_seq)
{
	return server_seq - g->server_isn[0] - 1 < LVS_GATE_FIRST_DATA || server_seq - g->server_isn[1] - 1 < LVS_GATE_FIRST_DATA;
}

bool lvs_gate_covers(const struct lvs_gate *g, u32 seq)
{
	return lvs_gate_is_near(g, seq) || (g->stage == LVS_GATE_CLAIMED && lvs_gate_is_in_flight(seq, g->claim.seq));
}

/* -------------------------------------------------------------- the client -- */

static bool lvs_gate_handshake_request(struct lvs_gate *g, const struct lvs_segment *s)
{
	if (s->flags & LVS_TCP_SYN)
		return s->seq == g->seq && !(s->flags & (LVS_TCP_ACK | LVS_TCP_FIN | LVS_TCP_RST));
	if (g->stage == LVS_GATE_SYN_SENT)
		return false;
	/* The other director may have forwarded the SYN-ACK.  A server with SYN cookies does not repeat it. */
	if (g->stage == LVS_GATE_SYNCED_OPENING)
		return lvs_gate_is_near(g, s->seq);
	if (s->flags & LVS_TCP_RST)
		return s->seq - g->seq - 1 <= g->syn_len;
	if (s->flags & LVS_TCP_ACK && lvs_gate_follows_syn_ack(g, s->ack))
		g->stage = LVS_GATE_OPEN;
	return g->stage == LVS_GATE_OPEN;
}

/* The client has one claim, so it cannot search for the numbers of another connection. */
static bool lvs_gate_synced_request(struct lvs_gate *g, const struct lvs_segment *s)
{
	if (s->flags & (LVS_TCP_SYN | LVS_TCP_RST))
		return true;
	if (g->stage == LVS_GATE_SYNCED && s->flags & LVS_TCP_ACK) {
		g->stage = LVS_GATE_CLAIMED;
		g->claim.seq = s->seq;
		g->claim.ack = s->ack;
	}
	return lvs_gate_covers(g, s->seq);
}

bool lvs_gate_request(struct lvs_gate *g, const struct lvs_segment *s)
{
	if (g->stage <= LVS_GATE_SYN_RECEIVED)
		return lvs_gate_handshake_request(g, s);
	return g->stage == LVS_GATE_OPEN || lvs_gate_synced_request(g, s);
}

/* -------------------------------------------------------------- the server -- */

static enum lvs_gate_reply lvs_gate_handshake_reply(struct lvs_gate *g, const struct lvs_segment *s, u32 header)
{
	bool answers_syn = s->ack + header - g->seq - 1 <= g->syn_len;

	if (!(s->flags & LVS_TCP_ACK))
		return LVS_GATE_DROP;
	if (s->flags & LVS_TCP_RST)
		return answers_syn ? LVS_GATE_PASS : LVS_GATE_DROP;
	if (s->flags & LVS_TCP_SYN && answers_syn) {
		g->server_isn[0] = s->seq;
		if (g->stage != LVS_GATE_SYN_RECEIVED)
			g->server_isn[1] = s->seq;
		g->stage = LVS_GATE_SYN_RECEIVED;
		return LVS_GATE_PASS;
	}
	if (g->stage == LVS_GATE_SYN_RECEIVED)
		return answers_syn && lvs_gate_follows_syn_ack(g, s->seq) ? LVS_GATE_PASS : LVS_GATE_DROP;
	if (!g->resets)
		return LVS_GATE_DROP;
	g->resets--;
	return LVS_GATE_FOREIGN;
}

static enum lvs_gate_reply lvs_gate_synced_reply(struct lvs_gate *g, const struct lvs_segment *s)
{
	bool fits_claim = g->stage == LVS_GATE_CLAIMED && lvs_gate_is_in_flight(s->ack, g->claim.seq) &&
			  lvs_gate_is_in_flight(s->seq, g->claim.ack);

	if (s->flags & LVS_TCP_RST)
		return s->len ? LVS_GATE_DROP : LVS_GATE_PASS;
	if (s->flags & LVS_TCP_ACK && (fits_claim || lvs_gate_is_near(g, s->ack))) {
		g->stage = LVS_GATE_OPEN;
		return LVS_GATE_PASS;
	}
	return g->stage == LVS_GATE_SYNCED ? LVS_GATE_TICKLE : LVS_GATE_DROP;
}

enum lvs_gate_reply lvs_gate_reply(struct lvs_gate *g, const struct lvs_segment *s, u32 header)
{
	if (g->stage == LVS_GATE_SYNCED_OPENING ? s->flags & LVS_TCP_SYN : g->stage <= LVS_GATE_SYN_RECEIVED)
		return lvs_gate_handshake_reply(g, s, header);
	return g->stage == LVS_GATE_OPEN ? LVS_GATE_PASS : lvs_gate_synced_reply(g, s);
}
