/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The multicast datagrams of connection synchronisation: version 1 of the protocol of the kernel's own
 * IPVS.  Pure: also built in user space.  Numbers are in network order.
 *
 *   header   8 octets: 0, id, size of the datagram (2), number of records, version 1, word (2)
 *   record   begins at a multiple of 4.  36 octets with IPv4 addresses, 72 with IPv6 ones:
 *              type (1: IPv6), protocol, size with options (2, the upper 4 bits are 0), flags (4),
 *              state (2), ports of client, service and server (2 each), firewall mark (4),
 *              timeout in seconds (4), addresses of client, service and server
 *   option   kind, length, so many octets.  Kinds with the bit 0x40 may be skipped.  Kind 0x20 is ours:
 *              the shift of late binding.  So the kernel's own IPVS skips such a record.  So is kind 0x21, for
 *              full NAT: source port (2), version of the PROXY header or 0 (1), 1 if the header is due (1), the
 *              client's first or a recent sequence number (4), source address.
 *
 * The word is 0 in a datagram with records.  If it is not 0, the kernel's own IPVS reads the datagram
 * as version 0 without connections, and ignores it.
 */
#ifndef LVS_SYNC_WIRE_H
#define LVS_SYNC_WIRE_H

#include "helper/seqadj.h"
#include "lib/keys.h"
#include "lib/proxy_header.h"

enum {
	LVS_SYNC_HEADER = 8,
	LVS_SYNC_V4 = 36,
	LVS_SYNC_V6 = 72,
	LVS_SYNC_SEQ = 24,
	LVS_SYNC_SOURCE = 8,		/* without the address */
	/* With every option at its longest.  A record with a shift or a source has no engine and no key. */
	LVS_SYNC_RECORD = LVS_SYNC_V6 + 3 * 2 + LVS_SYNC_SEQ + IP_VS_PEDATA_MAXLEN + IP_VS_PENAME_MAXLEN,
	LVS_SYNC_LEAST = LVS_SYNC_HEADER + LVS_SYNC_RECORD,	/* room for any one record */
	LVS_SYNC_COUNT = 255,
};

/* Full NAT */
struct lvs_sync_source {
	union nf_inet_addr addr;	/* unused bytes zero */
	__be16 port;
	u8 proxy;			/* version of the PROXY header, or 0 */
	bool is_due;
	u32 seq;			/* TCP: as in struct lvs_gate */
};

struct lvs_sync_record {
	u8 af, proto;
	u8 key_len, engine_len;		/* 0: no persistence engine */
	bool has_seq, has_shift, has_source;
	u8 state;
	u32 flags;			/* IP_VS_CONN_F_* */
	__be16 cport, vport, dport;
	u32 fwmark;
	u32 timeout;			/* seconds */
	u32 idle;			/* milliseconds; only a batch has it */
	union nf_inet_addr caddr, vaddr, daddr;
	struct lvs_seq in, out;		/* for requests and replies; no helper changes requests */
	struct lvs_shift shift;
	struct lvs_sync_source source;
	const char *key, *engine;	/* only in a template with a persistence engine */
};

/* Both handle LVS_SYNC_SEQ / 2 octets.  lvs_put_seq() returns the end of its output. */
u8 *lvs_put_seq(u8 *to, const struct lvs_seq *s);
void lvs_get_seq(struct lvs_seq *s, const u8 *from);
/* Both handle LVS_SYNC_SOURCE octets and an address of r->af. */
void lvs_put_source(u8 *to, const struct lvs_sync_record *r);
void lvs_get_source(struct lvs_sync_record *r, const u8 *from);
/* Does @text have only printable characters and no spaces? */
bool lvs_is_word(const u8 *text, u32 len);
/* Could @r, in @state, be a connection of ours? */
bool lvs_record_makes_sense(const struct lvs_sync_record *r, u32 state);

/* -------- writing */
struct lvs_sync_msg {
	u8 *data;
	u32 len, room;
	u32 count;
};

/* @data has room for @room octets, at least LVS_SYNC_HEADER. */
void lvs_sync_begin(struct lvs_sync_msg *m, u8 *data, u32 room);
/* False: there is no room for it. */
bool lvs_sync_add(struct lvs_sync_msg *m, const struct lvs_sync_record *r);
/* Completes the header. */
void lvs_sync_end(struct lvs_sync_msg *m, u8 id, u16 word);

/* -------- reading */
struct lvs_sync_reader {
	const u8 *data;
	u32 len, at;
	u32 left;			/* records */
	u32 skipped;			/* unsupported or invalid records */
	u16 word;
};

enum lvs_sync_got { LVS_SYNC_BAD, LVS_SYNC_FOREIGN, LVS_SYNC_GOOD };
/* Foreign: of another id, unless @id is 0, or of another version. */
enum lvs_sync_got lvs_sync_open(struct lvs_sync_reader *in, const u8 *data, u32 len, u8 id);
/*
 * 1: *@r is the next record, all of it checked.  0: there are no more.  -EINVAL: the rest is
 * broken.  The texts of *@r are in the datagram.
 */
int lvs_sync_next(struct lvs_sync_reader *in, struct lvs_sync_record *r);

/* -------- when to send */
/* Does the change from state @old to @state need a record? */
bool lvs_sync_needs_record(u8 proto, u8 old, u8 state);

#endif
