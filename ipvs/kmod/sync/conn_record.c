// SPDX-License-Identifier: GPL-2.0
/* Describes a connection in a record. */
#include "conn/listing.h"
#include "helper/control_stream.h"
#include "helper/hooks.h"
#include "helper/seqadj.h"
#include "sync/conn_record.h"

/* Engine and key of a template, as lvs_conn_alloc() has joined them. */
static void lvs_record_pe_data(struct lvs_sync_record *r, const struct lvs_conn *cp)
{
	const char *call = lvs_conn_pe_data(cp), *key = call ? strchr(call, ' ') : NULL;

	if (!key)
		return;
	r->engine = call;
	r->engine_len = (u8)(key - call);
	r->key = key + 1;
	r->key_len = (u8)strlen(key + 1);
}

/* Stock IPVS adjusts sequence numbers only if the record has IP_VS_CONN_F_OUT_SEQ. */
static void lvs_record_seq(struct lvs_sync_record *r, const struct lvs_conn *cp)
{
	struct lvs_control_stream *t = lvs_conn_control_stream(cp);

	if (!t)
		return;
	spin_lock_bh(&t->lock);
	r->has_seq = lvs_seqadj_sum(&t->splices, &r->out);
	spin_unlock_bh(&t->lock);
	r->in = (struct lvs_seq){};
	if (r->has_seq)
		r->flags |= IP_VS_CONN_F_OUT_SEQ;
}

static void lvs_record_source(struct lvs_sync_record *r, const struct lvs_conn *cp)
{
	u32 flags = READ_ONCE(cp->flags);

	r->source = (struct lvs_sync_source){ .addr = lvs_fullnat(cp)->pool->key.source, .port = cp->sport };
	if (cp->proto == IPPROTO_TCP)
		r->source.seq = READ_ONCE(lvs_conn_gate(cp)->seq);
	if (!(flags & LVS_CONN_PROXY))
		return;
	r->source.proxy = lvs_conn_proxy(cp)->version;
	r->source.is_due = flags & LVS_CONN_HEADER_DUE;
}

void lvs_record_fill(struct lvs_sync_record *r, const struct lvs_conn *cp)
{
	lvs_record_fill_short(r, cp);
	if (unlikely(cp->af != AF_INET)) {
		lvs_conn_end(cp, LVS_CLIENT, &r->caddr);
		lvs_conn_end(cp, LVS_VIRTUAL, &r->vaddr);
		lvs_conn_end(cp, LVS_REAL, &r->daddr);
	}
	if (unlikely(lvs_conn_has_helper(cp)))
		lvs_record_seq(r, cp);
	else if (unlikely(READ_ONCE(cp->flags) & LVS_CONN_EXTRA))
		lvs_record_pe_data(r, cp);
	if (unlikely(r->has_shift))
		r->shift = *lvs_conn_shift(cp);
	if (r->has_source)
		lvs_record_source(r, cp);
}
