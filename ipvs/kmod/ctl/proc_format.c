// SPDX-License-Identifier: GPL-2.0
#include "ctl/proc_format.h"

enum { LVS_ADDR_TEXT = 40, LVS_PROTO_TEXT = 12 };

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
			snprintf(text, LVS_PROTO_TEXT, "%s", known[i].name);
			return;
		}
	}
	snprintf(text, LVS_PROTO_TEXT, "IP_%u", proto);
}

/* IPv4 as one number, IPv6 in full. */
static void lvs_addr_text(char *text, u16 af, const union nf_inet_addr *addr)
{
	unsigned int i;

	if (af == AF_INET) {
		snprintf(text, LVS_ADDR_TEXT, "%08X", ntohl(addr->ip));
		return;
	}
	for (i = 0; i < 4; i++) {
		u32 word = ntohl(addr->ip6[i]);

		snprintf(text + 10 * i, 11, "%04x:%04x%s", word >> 16, word & 0xffff,
			 i < 3 ? ":" : "");
	}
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

static int lvs_proc_ends(char *line, const struct lvs_proc_conn *c)
{
	char client[LVS_ADDR_TEXT], virtual[LVS_ADDR_TEXT], real[LVS_ADDR_TEXT];
	char proto[LVS_PROTO_TEXT];

	lvs_proto_text(proto, c->proto);
	lvs_addr_text(client, c->client.af, &c->client.addr);
	lvs_addr_text(virtual, c->virtual.af, &c->virtual.addr);
	lvs_addr_text(real, c->real.af, &c->real.addr);
	return snprintf(line, LVS_LINE, "%-3s %s %04X %s %04X %s %04X", proto, client,
			ntohs(c->client.port), virtual, ntohs(c->virtual.port), real,
			ntohs(c->real.port));
}

int lvs_proc_conn(char *line, const struct lvs_proc_conn *c)
{
	int n = lvs_proc_ends(line, c);

	return n + snprintf(line + n, LVS_LINE - n, " %-11s %7u", c->state, c->expires);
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
