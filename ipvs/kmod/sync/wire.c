// SPDX-License-Identifier: GPL-2.0
#include "conn/ports.h"
#include "lib/bytes.h"
#include "lib/state.h"
#include "sync/wire.h"

enum {
	LVS_SYNC_VERSION = 1,
	LVS_SYNC_IPV6 = 1,		/* type of a record */
	LVS_SYNC_SIZE = 0x0fff,
	LVS_SYNC_OPTIONAL = 0x40,
	/* Flags that a record may set. */
	LVS_SYNC_FLAGS = IP_VS_CONN_F_FWD_MASK | IP_VS_CONN_F_NOOUTPUT | IP_VS_CONN_F_INACTIVE |
			 IP_VS_CONN_F_TEMPLATE,
	/* Connections that exist with one director only. */
	LVS_SYNC_NOT = IP_VS_CONN_F_NO_CPORT | IP_VS_CONN_F_ONE_PACKET,
};

enum { LVS_SYNC_OPT_SEQ = 1, LVS_SYNC_OPT_KEY, LVS_SYNC_OPT_ENGINE, LVS_SYNC_OPT_SHIFT = 0x20, LVS_SYNC_OPT_SOURCE };

/* ----------------------------------------------------------------- writing -- */

void lvs_sync_begin(struct lvs_sync_msg *m, u8 *data, u32 room)
{
	m->data = data;
	m->room = room;
	m->len = LVS_SYNC_HEADER;
	m->count = 0;
}

void lvs_sync_end(struct lvs_sync_msg *m, u8 id, u16 word)
{
	u8 *h = m->data;

	h[0] = 0;
	h[1] = id;
	lvs_put16(h + 2, m->len);
	h[4] = (u8)m->count;
	h[5] = LVS_SYNC_VERSION;
	lvs_put16(h + 6, word);
}

u8 *lvs_put_seq(u8 *to, const struct lvs_seq *s)
{
	lvs_put32(to, s->init);
	lvs_put32(to + 4, s->delta);
	lvs_put32(to + 8, s->before);
	return to + 12;
}

void lvs_put_source(u8 *to, const struct lvs_sync_record *r)
{
	memcpy(to, &r->source.port, 2);
	to[2] = r->source.proxy;
	to[3] = r->source.is_due;
	lvs_put32(to + 4, r->source.seq);
	memcpy(to + LVS_SYNC_SOURCE, &r->source.addr, lvs_addr_size(r->af));
}

static u32 lvs_source_size(const struct lvs_sync_record *r)
{
	return LVS_SYNC_SOURCE + lvs_addr_size(r->af);
}

static u8 *lvs_put_text(u8 *to, u8 kind, const char *text, u8 len)
{
	to[0] = kind;
	to[1] = len;
	memcpy(to + 2, text, len);
	return to + 2 + len;
}

static void lvs_put_options(u8 *to, const struct lvs_sync_record *r)
{
	if (r->has_seq) {
		to[0] = LVS_SYNC_OPT_SEQ;
		to[1] = LVS_SYNC_SEQ;
		to = lvs_put_seq(lvs_put_seq(to + 2, &r->in), &r->out);
	}
	if (r->has_shift) {
		to[0] = LVS_SYNC_OPT_SHIFT;
		to[1] = LVS_SHIFT_SIZE;
		lvs_shift_put(to + 2, &r->shift);
		to += 2 + LVS_SHIFT_SIZE;
	}
	if (r->has_source) {
		to[0] = LVS_SYNC_OPT_SOURCE;
		to[1] = (u8)lvs_source_size(r);
		lvs_put_source(to + 2, r);
		to += 2 + lvs_source_size(r);
	}
	if (r->key_len)
		to = lvs_put_text(to, LVS_SYNC_OPT_KEY, r->key, r->key_len);
	if (r->engine_len)
		lvs_put_text(to, LVS_SYNC_OPT_ENGINE, r->engine, r->engine_len);
}

static u32 lvs_record_size(const struct lvs_sync_record *r)
{
	u32 size = r->af == AF_INET ? LVS_SYNC_V4 : LVS_SYNC_V6;

	if (likely(!r->has_seq && !r->has_shift && !r->has_source && !r->key_len))
		return size;
	return size + (r->has_seq ? 2 + LVS_SYNC_SEQ : 0) + (r->key_len ? 2 + r->key_len : 0) +
	       (r->engine_len ? 2 + r->engine_len : 0) + (r->has_shift ? 2 + LVS_SHIFT_SIZE : 0) +
	       (r->has_source ? 2 + lvs_source_size(r) : 0);
}

bool lvs_sync_add(struct lvs_sync_msg *m, const struct lvs_sync_record *r)
{
	u32 at = ALIGN(m->len, 4), size = lvs_record_size(r);
	u8 *p = m->data + at;

	if (m->count == LVS_SYNC_COUNT || at + size > m->room)
		return false;
	memset(m->data + m->len, 0, at - m->len);
	p[0] = r->af == AF_INET ? 0 : LVS_SYNC_IPV6;
	p[1] = r->proto;
	lvs_put16(p + 2, size);
	lvs_put32(p + 4, r->flags);
	lvs_put16(p + 8, r->state);
	memcpy(p + 10, &r->cport, 2);
	memcpy(p + 12, &r->vport, 2);
	memcpy(p + 14, &r->dport, 2);
	lvs_put32(p + 16, r->fwmark);
	lvs_put32(p + 20, r->timeout);
	if (r->af == AF_INET) {
		memcpy(p + 24, &r->caddr, 4);
		memcpy(p + 28, &r->vaddr, 4);
		memcpy(p + 32, &r->daddr, 4);
	} else {
		memcpy(p + 24, &r->caddr, 16);
		memcpy(p + 40, &r->vaddr, 16);
		memcpy(p + 56, &r->daddr, 16);
	}
	lvs_put_options(p + (r->af == AF_INET ? LVS_SYNC_V4 : LVS_SYNC_V6), r);
	m->len = at + size;
	m->count++;
	return true;
}

/* ----------------------------------------------------------------- reading -- */

enum lvs_sync_got lvs_sync_open(struct lvs_sync_reader *in, const u8 *data, u32 len, u8 id)
{
	if (len < LVS_SYNC_HEADER || lvs_get16(data + 2) != len)
		return LVS_SYNC_BAD;
	if ((id && data[1] != id) || data[0] || data[5] != LVS_SYNC_VERSION)
		return LVS_SYNC_FOREIGN;
	in->data = data;
	in->len = len;
	in->at = LVS_SYNC_HEADER;
	in->skipped = 0;
	in->word = (u16)lvs_get16(data + 6);
	in->left = in->word ? 0 : data[4];
	return LVS_SYNC_GOOD;
}

void lvs_get_seq(struct lvs_seq *s, const u8 *from)
{
	s->init = lvs_get32(from);
	s->delta = lvs_get32(from + 4);
	s->before = lvs_get32(from + 8);
}

void lvs_get_source(struct lvs_sync_record *r, const u8 *from)
{
	r->source = (struct lvs_sync_source){ .proxy = from[2], .is_due = from[3], .seq = lvs_get32(from + 4) };
	memcpy(&r->source.port, from, 2);
	memcpy(&r->source.addr, from + LVS_SYNC_SOURCE, lvs_addr_size(r->af));
}

bool lvs_is_word(const u8 *text, u32 len)
{
	u32 i;

	for (i = 0; i < len; i++)
		if (text[i] <= ' ' || text[i] > '~')
			return false;
	return true;
}

/* 1: go on.  0: skip the record.  -EINVAL: the datagram is malformed. */
static int lvs_read_option(struct lvs_sync_record *r, u8 kind, const u8 *data, u8 len)
{
	switch (kind & ~LVS_SYNC_OPTIONAL) {
	case LVS_SYNC_OPT_SEQ:
		if (len != LVS_SYNC_SEQ || r->has_seq)
			return -EINVAL;
		r->has_seq = true;
		lvs_get_seq(&r->in, data);
		lvs_get_seq(&r->out, data + LVS_SYNC_SEQ / 2);
		return 1;
	case LVS_SYNC_OPT_SHIFT:
		if (len != LVS_SHIFT_SIZE || r->has_shift)
			return -EINVAL;
		r->has_shift = true;
		return lvs_shift_get(&r->shift, data);
	case LVS_SYNC_OPT_SOURCE:
		if (len != lvs_source_size(r) || r->has_source)
			return -EINVAL;
		r->has_source = true;
		lvs_get_source(r, data);
		return 1;
	case LVS_SYNC_OPT_KEY:
		if (r->key_len)
			return -EINVAL;
		r->key = (const char *)data;
		r->key_len = len;
		return lvs_is_word(data, len);
	case LVS_SYNC_OPT_ENGINE:
		if (len > IP_VS_PENAME_MAXLEN || r->engine_len)
			return -EINVAL;
		r->engine = (const char *)data;
		r->engine_len = len;
		return lvs_is_word(data, len);
	default:
		return !!(kind & LVS_SYNC_OPTIONAL);
	}
}

static int lvs_read_options(struct lvs_sync_record *r, const u8 *p, u32 len)
{
	bool ours = true;
	int got;
	u32 n;

	while (len) {
		if (len < 2 || !p[1] || p[1] > len - 2)
			return -EINVAL;
		n = 2U + p[1];
		got = lvs_read_option(r, p[0], p + 2, p[1]);
		if (got < 0)
			return got;
		ours &= got;
		p += n;
		len -= n;
	}
	return ours;
}

static bool lvs_source_makes_sense(const struct lvs_sync_record *r)
{
	if (r->flags & IP_VS_CONN_F_TEMPLATE || r->has_seq || !r->dport)
		return false;
	if (ntohs(r->source.port) < (ntohs(r->cport) < LVS_PORT_FIRST ? LVS_LOW_PORT_FIRST : LVS_PORT_FIRST))
		return false;
	if (r->source.proxy)
		return r->source.proxy <= LVS_PROXY_VERSIONS && r->proto == IPPROTO_TCP && !r->has_shift;
	return !r->source.is_due && (r->proto == IPPROTO_TCP || r->proto == IPPROTO_UDP);
}

bool lvs_record_makes_sense(const struct lvs_sync_record *r, u32 state)
{
	bool known = r->proto == IPPROTO_TCP || r->proto == IPPROTO_UDP || r->proto == IPPROTO_SCTP;

	if ((r->flags & IP_VS_CONN_F_FWD_MASK) >= IP_VS_CONN_F_BYPASS || !r->key_len != !r->engine_len)
		return false;
	if (r->has_shift && (r->proto != IPPROTO_TCP || r->flags & IP_VS_CONN_F_TEMPLATE))
		return false;
	if (r->has_source && !lvs_source_makes_sense(r))
		return false;
	if (r->flags & IP_VS_CONN_F_TEMPLATE)
		return state < LVS_TEMPLATE_STATES && !r->cport && (known || r->proto == IPPROTO_IP);
	return known && state < lvs_proto_states(lvs_proto_row(r->proto)) && !r->key_len;
}

static void lvs_read_fixed(struct lvs_sync_record *r, const u8 *p)
{
	u32 len = p[0] ? 16 : 4;

	memset(r, 0, sizeof(*r));
	r->af = p[0] ? AF_INET6 : AF_INET;
	r->proto = p[1];
	r->state = p[9];
	r->flags = lvs_get32(p + 4);
	memcpy(&r->cport, p + 10, 2);
	memcpy(&r->vport, p + 12, 2);
	memcpy(&r->dport, p + 14, 2);
	r->fwmark = lvs_get32(p + 16);
	r->timeout = lvs_get32(p + 20);
	memcpy(&r->caddr, p + 24, len);
	memcpy(&r->vaddr, p + 24 + len, len);
	memcpy(&r->daddr, p + 24 + 2 * len, len);
}

/* The record at @p, of which @len octets are there.  Returns its size; *@ours: it is for us. */
static int lvs_read_record(struct lvs_sync_record *r, const u8 *p, u32 len, bool *ours)
{
	u32 size, fixed;
	int got;

	if (len < LVS_SYNC_V4)
		return -EINVAL;
	size = lvs_get16(p + 2);
	fixed = p[0] ? LVS_SYNC_V6 : LVS_SYNC_V4;
	/* The upper bits of the size field are set only in other versions. */
	if (p[0] > LVS_SYNC_IPV6 || size > LVS_SYNC_SIZE || size < fixed || size > len)
		return -EINVAL;
	lvs_read_fixed(r, p);
	got = lvs_read_options(r, p + fixed, size - fixed);
	if (got < 0)
		return got;
	*ours = got && !(r->flags & LVS_SYNC_NOT) && lvs_record_makes_sense(r, lvs_get16(p + 8));
	r->flags &= LVS_SYNC_FLAGS;
	return (int)size;
}

int lvs_sync_next(struct lvs_sync_reader *in, struct lvs_sync_record *r)
{
	bool ours;
	int size;

	while (in->left) {
		in->left--;
		if (in->at > in->len)
			return -EINVAL;
		size = lvs_read_record(r, in->data + in->at, in->len - in->at, &ours);
		if (size < 0)
			return size;
		in->at += ALIGN((u32)size, 4);
		if (ours)
			return 1;
		in->skipped++;
	}
	return 0;
}

/* ------------------------------------------------------------ when to send -- */

/*
 * A record is sent when a connection enters the state ESTABLISHED, and when it leaves it.  Later
 * states only shorten the remaining timeout, which is then at most two minutes.
 */
bool lvs_sync_needs_record(u8 proto, u8 old, u8 state)
{
	u8 open = proto == IPPROTO_TCP ? LVS_TCP_ESTABLISHED : LVS_SCTP_ESTABLISHED;

	return proto != IPPROTO_UDP && (old == open) != (state == open);
}
