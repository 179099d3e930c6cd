// SPDX-License-Identifier: GPL-2.0
#include "ctl/proc_format.h"

enum { LVS_ADDR_TEXT = 40, LVS_PROTO_TEXT = 12 };

/*
 * snprintf() would be most of the cost of a listing of connections.  These three end their text
 * with a zero, and return its place.
 */
static char *lvs_put_padded(char *to, const char *text, int width)
{
	for (; *text; width--)
		*to++ = *text++;
	for (; width > 0; width--)
		*to++ = ' ';
	*to = 0;
	return to;
}

static char *lvs_put_bytes(char *to, const u8 *bytes, int n, const char *digits)
{
	for (; n; n--, bytes++) {
		*to++ = digits[*bytes >> 4];
		*to++ = digits[*bytes & 15];
	}
	*to = 0;
	return to;
}

static char *lvs_put_decimal(char *to, u32 value, int width)
{
	char digits[10];
	int n = 0;

	do
		digits[n++] = (char)('0' + value % 10);
	while (value /= 10);
	to = lvs_put_padded(to, "", width - n);
	while (n)
		*to++ = digits[--n];
	*to = 0;
	return to;
}

/* A service can have any protocol number, even an unassigned one. */
static void lvs_proto_text(char *text, u16 proto)
{
	static const struct {
		u16 proto;
		const char *name;
	} known[] = {
		{ IPPROTO_IP, "IP" }, { IPPROTO_TCP, "TCP" }, { IPPROTO_UDP, "UDP" },
		{ IPPROTO_SCTP, "SCTP" }, { IPPROTO_ICMP, "ICMP" }, { IPPROTO_ICMPV6, "ICMPv6" },
	};
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(known); i++) {
		if (known[i].proto == proto) {
			lvs_put_padded(text, known[i].name, 0);
			return;
		}
	}
	snprintf(text, LVS_PROTO_TEXT, "IP_%u", proto);
}

/* IPv4 as one number, IPv6 in full.  Returns the end of the text. */
static char *lvs_addr_text(char *to, u16 af, const union nf_inet_addr *addr)
{
	const u8 *bytes = (const u8 *)addr;
	unsigned int i;

	if (af == AF_INET)
		return lvs_put_bytes(to, bytes, 4, "0123456789ABCDEF");
	for (i = 0; i < 16; i += 2) {
		if (i)
			*to++ = ':';
		to = lvs_put_bytes(to, bytes + i, 2, "0123456789abcdef");
	}
	return to;
}

/* Writes address and port; an IPv6 address gets brackets. */
static int lvs_end_text(char *line, u16 af, const union nf_inet_addr *addr, __be16 port)
{
	char text[LVS_ADDR_TEXT];

	lvs_addr_text(text, af, addr);
	return snprintf(line, LVS_LINE, af == AF_INET6 ? "[%s]:%04X" : "%s:%04X", text,
			ntohs(port));
}

int lvs_proc_service(char *line, const struct lvs_proc_service *s)
{
	const char *ops = s->flags & IP_VS_SVC_F_ONEPACKET ? "ops " : "";
	const struct lvs_svc_key *k = s->key;
	char proto[LVS_PROTO_TEXT];
	int n;

	if (k->fwmark) {
		n = snprintf(line, LVS_LINE, "FWM  %08X %s %s", k->fwmark, s->sched, ops);
	} else {
		lvs_proto_text(proto, k->proto);
		n = snprintf(line, LVS_LINE, "%s  ", proto);
		n += lvs_end_text(line + n, k->af, &k->addr, k->port);
		if (k->af == AF_INET6)
			n += snprintf(line + n, LVS_LINE - n, " %s ", s->sched);
		else
			n += snprintf(line + n, LVS_LINE - n, " %s %s ", s->sched, ops);
	}
	if (s->flags & IP_VS_SVC_F_PERSISTENT)
		n += snprintf(line + n, LVS_LINE - n, "persistent %d %08X", (int)s->timeout,
			      ntohl((__force __be32)s->netmask));
	return n;
}

static const char *lvs_fwd_name(u32 fwd)
{
	switch (fwd & IP_VS_CONN_F_FWD_MASK) {
	case IP_VS_CONN_F_LOCALNODE:
		return "Local";
	case IP_VS_CONN_F_TUNNEL:
		return "Tunnel";
	case IP_VS_CONN_F_DROUTE:
		return "Route";
	default:
		/* Bypass has no name of its own here. */
		return "Masq";
	}
}

int lvs_proc_dest(char *line, const struct lvs_proc_dest *d)
{
	int n = snprintf(line, LVS_LINE, "  -> ");

	n += lvs_end_text(line + n, d->end.af, &d->end.addr, d->end.port);
	return n + snprintf(line + n, LVS_LINE - n, "      %-7s %-6d %-10d %-10d",
			    lvs_fwd_name(d->fwd), d->weight, d->active, d->inactive);
}

static char *lvs_put_end(char *to, const struct lvs_proc_end *end)
{
	*to++ = ' ';
	to = lvs_addr_text(to, end->af, &end->addr);
	*to++ = ' ';
	return lvs_put_bytes(to, (const u8 *)&end->port, 2, "0123456789ABCDEF");
}

static int lvs_proc_ends(char *line, const struct lvs_proc_conn *c)
{
	char proto[LVS_PROTO_TEXT];
	char *to;

	lvs_proto_text(proto, c->proto);
	to = lvs_put_padded(line, proto, 3);
	to = lvs_put_end(to, &c->client);
	to = lvs_put_end(to, &c->virtual);
	return (int)(lvs_put_end(to, &c->real) - line);
}

int lvs_proc_conn(char *line, const struct lvs_proc_conn *c)
{
	char *to = line + lvs_proc_ends(line, c);

	*to++ = ' ';
	to = lvs_put_padded(to, c->state, 11);
	*to++ = ' ';
	return (int)(lvs_put_decimal(to, c->expires, 7) - line);
}

int lvs_proc_conn_sync(char *line, const struct lvs_proc_conn *c)
{
	int n = lvs_proc_ends(line, c);

	return n + snprintf(line + n, LVS_LINE - n, " %-11s %-6s %7u", c->state,
			    c->synced ? "SYNC" : "LOCAL", c->expires);
}

int lvs_proc_conn_fullnat(char *line, const struct lvs_proc_conn *c, const struct lvs_proc_end *source)
{
	char addr[LVS_ADDR_TEXT];
	int n = lvs_proc_ends(line, c);

	lvs_addr_text(addr, source->af, &source->addr);
	return n + snprintf(line + n, LVS_LINE - n, " %s %04X %s", addr, ntohs(source->port), c->state);
}

/* As "%*llX ", at a fraction of the cost: any user may read these files all the time. */
static char *lvs_put_hex(char *to, int width, u64 value)
{
	int digits = 1, i;

	while (digits < 16 && value >> 4 * digits)
		digits++;
	for (i = digits; i < width; i++)
		*to++ = ' ';
	while (digits--)
		*to++ = "0123456789ABCDEF"[value >> 4 * digits & 15];
	*to++ = ' ';
	return to;
}

int lvs_proc_counts(char *line, const char *head, const struct lvs_counts *c)
{
	char *to = line;

	while (*head)
		*to++ = *head++;
	to = lvs_put_hex(to, 8, c->conns);
	to = lvs_put_hex(to, 8, c->inpkts);
	to = lvs_put_hex(to, 8, c->outpkts);
	to = lvs_put_hex(to, 16, c->inbytes);
	to = lvs_put_hex(to, 16, c->outbytes);
	*--to = 0;
	return (int)(to - line);
}

int lvs_proc_table_status(char *text, const char *what, const struct lvs_htable_stats *s)
{
	u32 empty = s->chains[0], i, taken = s->buckets - empty;
	int n;

	n = snprintf(text, LVS_STATUS, "%ss:\t%u\n%s buckets:\t%u (%d bits, lfactor %d)\n", what,
		     s->entries, what, s->buckets, fls(s->buckets >> 1), s->lfactor);
	if (!taken)
		return n;
	n += snprintf(text + n, LVS_STATUS - n, "%s buckets empty:\t%u (%u%%)\n", what, empty,
		      (u32)div_u64(empty * 100ULL, s->buckets));
	for (i = 1; i < LVS_HTABLE_LENGTHS; i++)
		if (s->chains[i])
			n += snprintf(text + n, LVS_STATUS - n, "%s buckets len-%u:\t%u (%u%%)\n",
				      what, i, s->chains[i],
				      (u32)div_u64(s->chains[i] * 100ULL, taken));
	return n;
}
