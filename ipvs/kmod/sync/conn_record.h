/* SPDX-License-Identifier: GPL-2.0 */
/* Describes a connection in a record. */
#ifndef LVS_SYNC_CONN_RECORD_H
#define LVS_SYNC_CONN_RECORD_H

#include "sync/sync.h"
#include "table/objects.h"

/* With IPv4, only the first word of each address is written. */
void lvs_record_fill(struct lvs_sync_record *r, const struct lvs_conn *cp);

/* The same without IPv6 addresses, sequence numbers, shift, source, engine and key. */
static __always_inline void lvs_record_fill_short(struct lvs_sync_record *r, const struct lvs_conn *cp)
{
	u32 timeout = READ_ONCE(cp->timeout), flags = READ_ONCE(cp->flags);

	r->af = cp->af;
	r->proto = cp->proto;
	r->key_len = r->engine_len = 0;
	r->has_seq = false;
	r->has_shift = flags & LVS_CONN_LATE;
	r->has_source = flags & LVS_CONN_FULLNAT;
	r->state = READ_ONCE(cp->state);
	r->flags = flags & 0xffff & ~(IP_VS_CONN_F_HASHED | LVS_CONN_OF_FULLNAT);
	r->cport = cp->cport;
	r->vport = cp->vport;
	r->dport = cp->dport;
	r->fwmark = cp->dest->svc_key.fwmark;
	r->timeout = (timeout + lvs_sync_margin(timeout)) / HZ;
	r->idle = 0;
	r->caddr.ip = cp->caddr;
	r->vaddr.ip = cp->vaddr;
	r->daddr.ip = cp->daddr;
}

#endif
