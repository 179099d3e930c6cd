// SPDX-License-Identifier: GPL-2.0
#include "lvs_talk.h"
#include "lvs_state.h"

enum {
	LVS_READ = 256,			/* bytes at a time */
	LVS_REORDERED = 1 << 20,	/* bytes; a sum that is further behind belongs to a new connection */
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

void lvs_talk_reset(struct lvs_talk *t)
{
	memset(&t->command, 0, sizeof(t->command));
	memset(&t->reply, 0, sizeof(t->reply));
	memset(&t->splices, 0, sizeof(t->splices));
}

void lvs_talk_hear(struct lvs_talk *t, const struct lvs_seq *sum)
{
	struct lvs_seq ours;

	if (sum && lvs_splice_sum(&t->splices, &ours) && ours.init - sum->init < LVS_REORDERED)
		return;
	lvs_talk_reset(t);
	if (sum)
		lvs_splice_hear(&t->splices, sum);
}

typedef void lvs_talk_line(struct lvs_talk *t, const struct lvs_helper *h,
			   const struct lvs_talk_ends *e, const struct lvs_seg *s);

/* Calls @line for every line that ends in this segment, and for the incomplete line after them. */
static void lvs_talk_read(struct lvs_talk *t, struct lvs_line *l, const struct lvs_helper *h,
			  const struct lvs_talk_ends *e, const struct lvs_buf *buf,
			  struct lvs_seg *s, lvs_talk_line *line)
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

static void lvs_command_line(struct lvs_talk *t, const struct lvs_helper *h,
			     const struct lvs_talk_ends *e, const struct lvs_seg *s)
{
	u32 size = e->af == AF_INET ? sizeof(struct in_addr) : sizeof(struct in6_addr);
	struct lvs_offer o;

	if (h->command(t->command.text, t->command.len, &o) != LVS_OFFER_WHOLE || !o.port)
		return;
	t->command.done = true;
	/* A connection to another host than the client needs no translation. */
	if (o.af == e->af && !memcmp(&o.addr, e->client, size))
		e->client_waits(e->arg, o.port);
}

static void lvs_reply_line(struct lvs_talk *t, const struct lvs_helper *h,
			   const struct lvs_talk_ends *e, const struct lvs_seg *s)
{
	struct lvs_line *l = &t->reply;
	struct lvs_offer_ends ends = {
		.af = e->af, .passed = (u32)max((s32)(s->fresh - l->at), 0),
		.server = e->server, .virt = e->virt,
	};
	struct lvs_splice splice;
	struct lvs_offer o;
	u16 port = 0;

	switch (h->reply(l->text, l->len, &o)) {
	case LVS_OFFER_NONE:
		return;
	case LVS_OFFER_WHOLE:
		l->done = true;
		if (o.port >= LVS_LEAST_PORT)
			port = e->server_waits(e->arg, o.port, ends.passed <= o.at);
		if (!port)
			return;
		break;
	case LVS_OFFER_PART:
		break;
	}
	if (h->replace(l->text, &o, &ends, port, &splice)) {
		splice.at += l->at;
		lvs_splice_add(&t->splices, &splice);
	}
}

void lvs_talk_command(struct lvs_talk *t, const struct lvs_helper *h, const struct lvs_talk_ends *e,
		      const struct lvs_buf *buf, struct lvs_seg *s)
{
	lvs_talk_read(t, &t->command, h, e, buf, s, lvs_command_line);
}

void lvs_talk_reply(struct lvs_talk *t, const struct lvs_helper *h, const struct lvs_talk_ends *e,
		    const struct lvs_buf *buf, struct lvs_seg *s)
{
	lvs_talk_read(t, &t->reply, h, e, buf, s, lvs_reply_line);
	t->splices.sent = t->reply.next;
}
