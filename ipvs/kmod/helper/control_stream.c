// SPDX-License-Identifier: GPL-2.0
#include "helper/control_stream.h"
#include "lib/state.h"

enum {
	LVS_READ = 256,			/* bytes at a time */
	LVS_REORDERED = 1 << 20,	/* bytes; a sum that is further behind belongs to a new connection */
	LVS_REPEATED = 1 << 16,		/* bytes; a command that is further behind is no retransmission */
	LVS_LEAST_PORT = 1024,		/* lowest port for a server's data connection */
};

bool lvs_seg_parse(const struct lvs_buf *buf, const struct lvs_pkt *pkt, struct lvs_seg *s)
{
	enum { SEQ = 4, OFFSET = 12 };
	u8 copy[LVS_TCP_HEADER];
	const u8 *h = lvs_peek(buf, pkt->l4, sizeof(copy), copy);

	if (!h)
		return false;
	s->header = (u32)(h[OFFSET] >> 4) * 4;
	if (s->header < sizeof(copy) || pkt->end - pkt->l4 < s->header)
		return false;
	s->seq = (u32)h[SEQ] << 24 | (u32)h[SEQ + 1] << 16 | (u32)h[SEQ + 2] << 8 | h[SEQ + 3];
	s->fresh = s->seq;
	s->data = pkt->l4 + s->header;
	s->len = pkt->end - s->data;
	s->flags = h[LVS_TCP_FLAGS];
	return true;
}

void lvs_control_stream_reset(struct lvs_control_stream *t)
{
	memset(&t->command, 0, sizeof(t->command));
	memset(&t->reply, 0, sizeof(t->reply));
	memset(&t->splices, 0, sizeof(t->splices));
	t->requests = 0;
	t->client_port = 0;
}

void lvs_control_stream_restore(struct lvs_control_stream *t, const struct lvs_seq *sum)
{
	struct lvs_seq ours;

	if (sum && lvs_seqadj_sum(&t->splices, &ours) && ours.init - sum->init < LVS_REORDERED)
		return;
	lvs_control_stream_reset(t);
	if (sum)
		lvs_seqadj_restore(&t->splices, sum);
}

static void lvs_control_stream_add_request(struct lvs_control_stream *t)
{
	if (t->requests != U16_MAX)
		t->requests++;
}

/* Before the first command, the request may have passed another director. */
static bool lvs_control_stream_awaits_offer(const struct lvs_control_stream *t)
{
	return t->requests || !t->command.begun;
}

/* A server sends data only after the handshake, so a forged source address gets no data connection. */
static void lvs_control_stream_apply_client_offer(struct lvs_control_stream *t, const struct lvs_control_stream_ends *e)
{
	if (!t->client_port || !t->reply.begun)
		return;
	e->client_waits(e->arg, t->client_port);
	t->client_port = 0;
}

typedef void lvs_control_stream_line(struct lvs_control_stream *t, const struct lvs_helper *h,
				     const struct lvs_control_stream_ends *e, const struct lvs_seg *s);

/* Calls @line for every line that ends in this segment, and for the incomplete line after them. */
static void lvs_control_stream_read(struct lvs_control_stream *t, struct lvs_line *l, const struct lvs_helper *h,
				    const struct lvs_control_stream_ends *e, const struct lvs_buf *buf,
				    struct lvs_seg *s, lvs_control_stream_line *line)
{
	u32 at = lvs_line_segment(l, s->seq, s->len), n;
	u8 copy[LVS_READ];
	const u8 *data;

	s->fresh = s->seq + at;
	while (at < s->len) {
		n = min_t(u32, s->len - at, sizeof(copy));
		data = lvs_peek(buf, s->data + at, n, copy);
		if (!data)
			return;
		at += lvs_line_read(l, data, n);
		if ((l->ended || at == s->len) && !l->skip && !l->done && h)
			line(t, h, e, s);
	}
}

static void lvs_command_line(struct lvs_control_stream *t, const struct lvs_helper *h,
			     const struct lvs_control_stream_ends *e, const struct lvs_seg *s)
{
	u32 size = e->af == AF_INET ? sizeof(struct in_addr) : sizeof(struct in6_addr);
	struct lvs_offer o;
	enum lvs_offer_kind kind = h->command(t->command.text, t->command.len, &o);

	if (kind == LVS_OFFER_NONE)
		return;
	t->command.done = true;
	if (kind == LVS_OFFER_REQUEST)
		lvs_control_stream_add_request(t);
	/* A connection to another host than the client needs no translation. */
	else if (o.af == e->af && !memcmp(&o.addr, e->client, size))
		t->client_port = o.port;
}

static void lvs_reply_line(struct lvs_control_stream *t, const struct lvs_helper *h,
			   const struct lvs_control_stream_ends *e, const struct lvs_seg *s)
{
	struct lvs_line *l = &t->reply;
	struct lvs_offer_ends ends = {
		.af = e->af, .passed = (u32)max((s32)(s->fresh - l->at), 0),
		.server = e->server, .virt = e->virt,
	};
	struct lvs_replacement splice;
	struct lvs_offer o;
	u16 port = 0;

	if (!lvs_control_stream_awaits_offer(t))
		return;
	switch (h->reply(l->text, l->len, &o)) {
	case LVS_OFFER_NONE:
	case LVS_OFFER_REQUEST:
		return;
	case LVS_OFFER_WHOLE:
		l->done = true;
		if (t->requests && !o.continued)
			t->requests--;
		if (o.port >= LVS_LEAST_PORT && !lvs_control_port(h, o.port))
			port = e->server_waits(e->arg, o.port, ends.passed <= o.at);
		if (!port)
			return;
		break;
	case LVS_OFFER_PART:
		break;
	}
	if (h->replace(l->text, &o, &ends, port, &splice)) {
		splice.at += l->at;
		lvs_seqadj_add(&t->splices, &splice);
	}
}

void lvs_control_stream_command(struct lvs_control_stream *t, const struct lvs_helper *h,
				const struct lvs_control_stream_ends *e, const struct lvs_buf *buf, struct lvs_seg *s)
{
	if (!s->len)
		return;
	/*
	 * Commands were missed, and one may have been a request.  Or a segment was forged: its
	 * sequence number must not hide the commands that follow.
	 */
	if (t->command.begun && t->command.next - s->seq > LVS_REPEATED) {
		t->command.begun = false;
		lvs_control_stream_add_request(t);
	}
	lvs_control_stream_read(t, &t->command, h, e, buf, s, lvs_command_line);
	lvs_control_stream_apply_client_offer(t, e);
}

void lvs_control_stream_reply(struct lvs_control_stream *t, const struct lvs_helper *h,
			      const struct lvs_control_stream_ends *e, const struct lvs_buf *buf, struct lvs_seg *s)
{
	if (!s->len && !t->reply.begun)
		return;
	lvs_control_stream_read(t, &t->reply, h, e, buf, s, lvs_reply_line);
	t->splices.sent = t->reply.next;
	lvs_control_stream_apply_client_offer(t, e);
}
