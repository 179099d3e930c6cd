// SPDX-License-Identifier: GPL-2.0
#include "lib/bytes.h"
#include "sync/record.h"

enum {
	LVS_RECORD_V6 = 1,
	LVS_RECORD_MORE = 2,
	LVS_RECORD_TEMPLATE = 4,
	LVS_RECORD_PE_DATA = 8,
	LVS_RECORD_SHIFT = 16,
	LVS_RECORD_SEQ = 32,
	LVS_RECORD_SOURCE = 64,
	LVS_RECORD_KINDS = 128,
	LVS_RECORD_SEQ_SIZE = 16,
	LVS_RECORD_LONG = 64,		/* octets, with IPv6 addresses */
};

struct lvs_sync_batch *lvs_sync_batch_new(u32 now)
{
	struct lvs_sync_batch *p = kmalloc(sizeof(*p), GFP_ATOMIC | __GFP_NOWARN);

	if (p) {
		memset(p, 0, offsetof(struct lvs_sync_batch, head));
		p->refs = 1;
		p->made = now;
	}
	return p;
}

void lvs_sync_batch_put(struct lvs_sync_batch *p)
{
	if (p && !--p->refs)
		kfree(p);
}

bool lvs_sync_batch_append(struct lvs_sync_batch *p, const struct lvs_sync_batch *more)
{
	if (more->len > LVS_SYNC_BATCH_BODY - p->len)
		return false;

	memcpy(p->body + p->len, more->body, more->len);
	p->len += more->len;
	p->count += more->count;
	if ((s32)(more->made - p->made) < 0)
		p->made = more->made;
	return true;
}

/* Up to the end of the addresses. */
static __always_inline u32 lvs_record_ends(u8 kind)
{
	return kind & LVS_RECORD_V6 ? LVS_RECORD_LONG : LVS_RECORD_SHORT;
}

/* Up to the end of the shift. */
static __always_inline u32 lvs_record_shifted(u8 kind)
{
	return lvs_record_ends(kind) + (kind & LVS_RECORD_SHIFT ? LVS_SHIFT_SIZE : 0);
}

/* Up to the source. */
static __always_inline u32 lvs_record_numbers(u8 kind)
{
	return lvs_record_shifted(kind) + (kind & LVS_RECORD_SEQ ? LVS_RECORD_SEQ_SIZE : 0);
}

/* Without the texts of a call. */
static __always_inline u32 lvs_record_fixed(u8 kind)
{
	u32 source = LVS_SYNC_SOURCE + (kind & LVS_RECORD_V6 ? 16 : 8);

	return lvs_record_numbers(kind) + (kind & LVS_RECORD_SOURCE ? source : 0) + (kind & LVS_RECORD_MORE ? 8 : 0);
}

static u32 lvs_record_texts(const struct lvs_sync_record *r)
{
	return ALIGN(2U + r->engine_len + r->key_len, 8);
}

static void lvs_record_put_pe_data(u8 *to, const struct lvs_sync_record *r)
{
	memset(to, 0, lvs_record_texts(r));
	to[0] = r->engine_len;
	to[1] = r->key_len;
	memcpy(to + 2, r->engine, r->engine_len);
	memcpy(to + 2 + r->engine_len, r->key, r->key_len);
}

bool lvs_sync_batch_add(struct lvs_sync_batch *p, const struct lvs_sync_record *r)
{
	u8 kind = (r->af == AF_INET ? 0 : LVS_RECORD_V6) | (r->fwmark || r->idle ? LVS_RECORD_MORE : 0) |
		  (r->flags & IP_VS_CONN_F_TEMPLATE ? LVS_RECORD_TEMPLATE : 0) | (r->key_len ? LVS_RECORD_PE_DATA : 0) |
		  (r->has_shift ? LVS_RECORD_SHIFT : 0) | (r->has_seq ? LVS_RECORD_SEQ : 0) | (r->has_source ? LVS_RECORD_SOURCE : 0);
	u32 fixed = lvs_record_fixed(kind), size = fixed + (r->key_len ? lvs_record_texts(r) : 0);
	u8 *to = p->body + p->len;

	if (p->len + size > LVS_SYNC_BATCH_BODY)
		return false;
	p->len += size;
	p->count++;
	lvs_record_begin(to, kind, r);
	if (kind & LVS_RECORD_V6) {
		memcpy(to + 12, &r->caddr, 16);
		memcpy(to + 28, &r->vaddr, 16);
		memcpy(to + 44, &r->daddr, 16);
		memset(to + 60, 0, 4);
	} else {
		lvs_record_ends4(to, r);
	}
	if (r->has_shift)
		lvs_shift_put(to + lvs_record_ends(kind), &r->shift);
	if (r->has_seq)
		lvs_put32(lvs_put_seq(to + lvs_record_shifted(kind), &r->out), 0);
	if (r->has_source) {
		lvs_put32(to + lvs_record_numbers(kind) + LVS_SYNC_SOURCE + 4, 0);
		lvs_put_source(to + lvs_record_numbers(kind), r);
	}
	if (kind & LVS_RECORD_MORE) {
		lvs_put32(to + fixed - 8, r->fwmark);
		lvs_put32(to + fixed - 4, r->idle);
	}
	if (r->key_len)
		lvs_record_put_pe_data(to + fixed, r);
	return true;
}

/* @left is at least 8.  Returns the size of the texts. */
static noinline int lvs_record_get_pe_data(struct lvs_sync_record *r, const u8 *from, u32 left)
{
	r->engine_len = from[0];
	r->key_len = from[1];
	r->engine = (const char *)from + 2;
	r->key = r->engine + r->engine_len;
	if (!r->key_len || r->engine_len > IP_VS_PENAME_MAXLEN || lvs_record_texts(r) > left ||
	    !lvs_is_word(from + 2, (u32)r->engine_len + r->key_len))
		return -EINVAL;
	return (int)lvs_record_texts(r);
}

static __always_inline void lvs_record_get_fixed(struct lvs_sync_record *r, const u8 *from, u8 kind)
{
	const u8 *more = from + lvs_record_fixed(kind) - 8;

	r->af = kind & LVS_RECORD_V6 ? AF_INET6 : AF_INET;
	r->key_len = r->engine_len = 0;
	r->has_seq = kind & LVS_RECORD_SEQ;
	r->has_shift = kind & LVS_RECORD_SHIFT;
	r->has_source = kind & LVS_RECORD_SOURCE;
	r->flags = kind & LVS_RECORD_TEMPLATE ? IP_VS_CONN_F_TEMPLATE : 0;
	lvs_record_get_begin(r, from);
	r->fwmark = kind & LVS_RECORD_MORE ? lvs_get32(more) : 0;
	r->idle = kind & LVS_RECORD_MORE ? lvs_get32(more + 4) : 0;
	if (kind & LVS_RECORD_V6) {
		memcpy(&r->caddr, from + 12, 16);
		memcpy(&r->vaddr, from + 28, 16);
		memcpy(&r->daddr, from + 44, 16);
		return;
	}
	r->caddr = r->vaddr = r->daddr = (union nf_inet_addr){};
	lvs_record_get_ends4(r, from);
}

int lvs_sync_batch_next(const struct lvs_sync_batch *p, u32 *at, struct lvs_sync_record *r)
{
	const u8 *from = p->body + *at;
	u32 left = p->len - *at, size;
	int texts;
	u8 kind;

	if (!left)
		return 0;
	kind = from[0];
	size = lvs_record_fixed(kind);
	if (kind >= LVS_RECORD_KINDS || size > left)
		return -EINVAL;
	lvs_record_get_fixed(r, from, kind);
	if (r->has_shift && !lvs_shift_get(&r->shift, from + lvs_record_ends(kind)))
		return -EINVAL;
	if (r->has_seq)
		lvs_get_seq(&r->out, from + lvs_record_shifted(kind));
	if (r->has_source)
		lvs_get_source(r, from + lvs_record_numbers(kind));
	if (unlikely(kind & LVS_RECORD_PE_DATA)) {
		texts = left - size < 8 ? -EINVAL : lvs_record_get_pe_data(r, from + size, left - size);
		if (texts < 0)
			return texts;
		size += (u32)texts;
	}
	*at += size;
	return lvs_record_makes_sense(r, r->state) ? 1 : -EINVAL;
}
