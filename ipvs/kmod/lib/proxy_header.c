// SPDX-License-Identifier: GPL-2.0
#include "lib/bytes.h"
#include "lib/proxy_header.h"
#include "lib/state.h"

/* ---------------------------------------------------------------- the text -- */

/* snprintf() would cost as much as forwarding two packets. */
static __always_inline u8 *lvs_proxy_number(u8 *to, u32 value, u32 base)
{
	u32 digits = 1, rest, i;

	for (rest = value / base; rest; rest /= base)
		digits++;
	for (i = digits; i--; value /= base)
		to[i] = "0123456789abcdef"[value % base];
	return to + digits;
}

static u8 *lvs_proxy_decimal(u8 *to, u32 value, char behind)
{
	to = lvs_proxy_number(to, value, 10);
	*to = behind;
	return to + 1;
}

/* RFC 5952: "::" replaces the first of the longest runs of two or more zero groups. */
static u8 *lvs_proxy_addr6(u8 *to, const u8 *addr)
{
	enum { GROUPS = 8 };
	u32 gap = GROUPS, longest = 1, run = 0, i;

	for (i = 0; i < GROUPS; i++) {
		run = lvs_get16(addr + 2 * i) ? 0 : run + 1;
		if (run > longest) {
			longest = run;
			gap = i + 1 - run;
		}
	}
	for (i = 0; i < GROUPS; i++) {
		if (i == gap) {
			*to++ = ':';
			*to++ = ':';
			i += longest - 1;
			continue;
		}
		if (i && i != gap + longest)
			*to++ = ':';
		to = lvs_proxy_number(to, lvs_get16(addr + 2 * i), 16);
	}
	*to = ' ';
	return to + 1;
}

static u8 *lvs_proxy_addr(u8 *to, u8 af, const __be32 *addr)
{
	const u8 *octets = (const u8 *)addr;
	u32 i;

	if (af != AF_INET)
		return lvs_proxy_addr6(to, octets);
	for (i = 0; i < 4; i++)
		to = lvs_proxy_decimal(to, octets[i], i < 3 ? '.' : ' ');
	return to;
}

u32 lvs_proxy_write(u8 *to, u8 version, u8 af, const __be32 *client, __be16 cport, const __be32 *service, __be16 vport)
{
	/* The signature, and the command PROXY of version 2. */
	static const u8 binary[] = { '\r', '\n', '\r', '\n', 0, '\r', '\n', 'Q', 'U', 'I', 'T', '\n', 0x21 };
	enum { TEXT = sizeof("PROXY TCP4 ") - 1, FIXED = 16, TCP4 = 0x11, TCP6 = 0x21 };
	u32 size = af == AF_INET ? 4 : 16;
	u8 *at;

	if (version == 1) {
		memcpy(to, af == AF_INET ? "PROXY TCP4 " : "PROXY TCP6 ", TEXT);
		at = lvs_proxy_addr(lvs_proxy_addr(to + TEXT, af, client), af, service);
		at = lvs_proxy_decimal(lvs_proxy_decimal(at, ntohs(cport), ' '), ntohs(vport), '\r');
		*at = '\n';
		return (u32)(at + 1 - to);
	}
	memcpy(to, binary, sizeof(binary));
	to[sizeof(binary)] = af == AF_INET ? TCP4 : TCP6;
	lvs_put16(to + FIXED - 2, 2 * size + 4);
	memcpy(to + FIXED, client, size);
	memcpy(to + FIXED + size, service, size);
	memcpy(to + FIXED + 2 * size, &cport, 2);
	memcpy(to + FIXED + 2 * size + 2, &vport, 2);
	return FIXED + 2 * size + 4;
}

/* ------------------------------------------------------------ the segments -- */

enum lvs_proxy_request lvs_proxy_request(struct lvs_proxy *p, const struct lvs_gate *g, const struct lvs_segment *s,
					 bool is_due, u32 now)
{
	bool is_empty = !s->len && !(s->flags & LVS_TCP_FIN);

	if (s->flags & LVS_TCP_RST)
		return LVS_PROXY_PASS;
	if (s->flags & LVS_TCP_SYN) {
		bool is_late = s->seq == g->seq && (!is_due || g->stage > LVS_GATE_SYN_RECEIVED);

		return is_late || s->flags & (LVS_TCP_ACK | LVS_TCP_FIN) ? LVS_PROXY_DROP : LVS_PROXY_REPLACE;
	}
	if (!is_due)
		return LVS_PROXY_PASS;
	if (!(s->flags & LVS_TCP_ACK))
		return LVS_PROXY_DROP;
	/* A segment that only borders on the header could still have a FIN or an urgent pointer in it. */
	if (is_empty || g->seq - s->seq <= p->len + s->len + 1) {
		WRITE_ONCE(p->sent, now);
		return LVS_PROXY_REPLACE;
	}
	if (s->seq != g->seq + 1 || now - READ_ONCE(p->sent) < LVS_PROXY_PAUSE)
		return LVS_PROXY_PASS;
	WRITE_ONCE(p->sent, now);
	return LVS_PROXY_PRECEDE;
}

/* The SYN loses Fast Open and Multipath TCP with the other unknown options: both count the bytes of the stream. */
struct lvs_segment lvs_proxy_segment(const struct lvs_proxy *p, const struct lvs_gate *g, const struct lvs_segment *s)
{
	struct lvs_segment made = *s;

	if (s->flags & LVS_TCP_SYN && s->seq != g->seq) {
		/*
		 * The client may have lost its connection.  The server answers an old number as it would answer the SYN:
		 * with an ACK.  The client resets that, and its next SYN gets a new connection.
		 */
		made = (struct lvs_segment){ .flags = LVS_TCP_ACK, .seq = g->seq - p->len, .ack = g->server_isn[0] + 1,
					     .window = s->window, .has_ts = s->has_ts, .tsval = s->tsval };
	} else if (s->flags & LVS_TCP_SYN) {
		made.seq -= p->len;
		made.len = 0;
	} else {
		made.flags = LVS_TCP_ACK | LVS_TCP_PSH;
		made.seq = g->seq + 1 - p->len;
		made.len = p->len;
	}
	return made;
}

/*
 * After a failover the header may be due here although it arrived long ago.  So no test depends on the
 * order of two numbers.
 */
enum lvs_proxy_reply lvs_proxy_reply(const struct lvs_proxy *p, const struct lvs_gate *g, const struct lvs_segment *s, bool is_due)
{
	bool is_missing = s->flags & LVS_TCP_ACK && g->seq - s->ack < p->len;

	if (s->flags & LVS_TCP_SYN)
		return is_missing && s->ack == g->seq + 1 - p->len ? LVS_PROXY_MISSING : LVS_PROXY_FORGOTTEN;
	if (!is_due)
		return LVS_PROXY_UNRELATED;
	if (is_missing)
		return LVS_PROXY_MISSING;
	if (g->stage == LVS_GATE_OPEN && (s->flags & (LVS_TCP_ACK | LVS_TCP_RST)) == LVS_TCP_ACK)
		return LVS_PROXY_ARRIVED;
	return LVS_PROXY_UNRELATED;
}
