// SPDX-License-Identifier: GPL-2.0
#include "helper/ftp.h"

enum {
	LVS_FTP_CODE = 4,	/* "227 " */
	LVS_FTP_VERB = 4,	/* "PASV" */
};

static bool lvs_is_digit(char c)
{
	return c >= '0' && c <= '9';
}

/* Parses a decimal number at *@i.  False: there is no digit, or the number exceeds @max. */
static bool lvs_ftp_number(const char *line, u32 len, u32 *i, u32 max, u32 *value)
{
	u32 from = *i;

	*value = 0;
	while (*i < len && lvs_is_digit(line[*i]) && *value <= max)
		*value = *value * 10 + (u32)(line[(*i)++] - '0');
	return *i > from && *value <= max;
}

/* Parses h1,h2,h3,h4,p1,p2 at @i.  It is complete only if a non-digit follows. */
static enum lvs_offer_kind lvs_ftp_six(const char *line, u32 len, u32 i, struct lvs_offer *o)
{
	u32 n[6], k, from = i;

	for (k = 0; k < 6; k++) {
		n[k] = 0;
		if (k && line[i++] != ',')
			return LVS_OFFER_NONE;
		if (i < len && !lvs_ftp_number(line, len, &i, 255, &n[k]))
			return LVS_OFFER_NONE;
		if (i == len) {
			o->af = AF_INET;
			o->at = (u8)from;
			o->cut = (u8)(len - from);
			return LVS_OFFER_PART;
		}
	}
	if (lvs_is_digit(line[i]))
		return LVS_OFFER_NONE;
	o->af = AF_INET;
	o->addr.ip = htonl(n[0] << 24 | n[1] << 16 | n[2] << 8 | n[3]);
	o->port = (u16)(n[4] << 8 | n[5]);
	o->at = (u8)from;
	o->cut = (u8)(i - from);
	return LVS_OFFER_WHOLE;
}

/* Servers write different texts in front of the numbers. */
static enum lvs_offer_kind lvs_ftp_pasv(const char *line, u32 len, struct lvs_offer *o)
{
	enum lvs_offer_kind kind;
	u32 i;

	for (i = LVS_FTP_CODE; i < len; i++) {
		if (!lvs_is_digit(line[i]) || lvs_is_digit(line[i - 1]))
			continue;
		kind = lvs_ftp_six(line, len, i, o);
		if (kind != LVS_OFFER_NONE)
			return kind;
	}
	return LVS_OFFER_NONE;
}

/* (|||port|), with any character for the bar. */
static enum lvs_offer_kind lvs_ftp_epsv(const char *line, u32 len, struct lvs_offer *o)
{
	u32 i = LVS_FTP_CODE, from, port;
	char bar;

	while (i < len && line[i] != '(')
		i++;
	if (len - i < 5)
		return LVS_OFFER_NONE;
	bar = line[i + 1];
	if (lvs_is_digit(bar) || line[i + 2] != bar || line[i + 3] != bar)
		return LVS_OFFER_NONE;
	from = i + 4;
	i = from;
	if (!lvs_ftp_number(line, len, &i, U16_MAX, &port) || i == len || line[i] != bar)
		return LVS_OFFER_NONE;
	o->port = (u16)port;
	o->at = (u8)from;
	o->cut = (u8)(i - from);
	return LVS_OFFER_WHOLE;
}

enum lvs_offer_kind lvs_ftp_reply(const char *line, u32 len, struct lvs_offer *o)
{
	memset(o, 0, sizeof(*o));
	if (len <= LVS_FTP_CODE || len > LVS_LINE_ROOM || line[0] != '2' || line[1] != '2' ||
	    (line[3] != ' ' && line[3] != '-'))
		return LVS_OFFER_NONE;
	o->continued = line[3] == '-';
	if (line[2] == '7')
		return lvs_ftp_pasv(line, len, o);
	return line[2] == '9' ? lvs_ftp_epsv(line, len, o) : LVS_OFFER_NONE;
}

/* |1|192.0.2.1|6275| or |2|2001:db8::1|5282|, with any character for the bar. */
static enum lvs_offer_kind lvs_ftp_eprt(const char *line, u32 len, u32 i, struct lvs_offer *o)
{
	char bar = line[i];
	u32 from, port;
	int ok;

	if (len - i < 4 || (line[i + 1] != '1' && line[i + 1] != '2') || line[i + 2] != bar)
		return LVS_OFFER_NONE;
	o->af = line[i + 1] == '1' ? AF_INET : AF_INET6;
	from = i + 3;
	for (i = from; i < len && line[i] != bar; i++)
		;
	if (i == len || i == from)
		return LVS_OFFER_NONE;
	if (o->af == AF_INET)
		ok = in4_pton(line + from, (int)(i - from), (u8 *)&o->addr, -1, NULL);
	else
		ok = in6_pton(line + from, (int)(i - from), (u8 *)&o->addr, -1, NULL);
	i++;
	if (!ok || !lvs_ftp_number(line, len, &i, U16_MAX, &port) || i == len || line[i] != bar)
		return LVS_OFFER_NONE;
	o->port = (u16)port;
	return LVS_OFFER_WHOLE;
}

/* Is the first word of the line the four-letter @verb, in any case? */
static bool lvs_ftp_is_verb(const char *line, u32 len, const char *verb)
{
	u32 i;

	if (len <= LVS_FTP_VERB || (u8)line[LVS_FTP_VERB] > ' ')
		return false;
	for (i = 0; i < LVS_FTP_VERB; i++)
		if ((line[i] & ~0x20) != verb[i])
			return false;
	return true;
}

/* Matches @verb and spaces.  Returns the offset after them, or 0. */
static u32 lvs_ftp_verb(const char *line, u32 len, const char *verb)
{
	u32 i = LVS_FTP_VERB;

	if (!lvs_ftp_is_verb(line, len, verb))
		return 0;
	while (i < len && line[i] == ' ')
		i++;
	return i > LVS_FTP_VERB && i < len ? i : 0;
}

enum lvs_offer_kind lvs_ftp_command(const char *line, u32 len, struct lvs_offer *o)
{
	enum lvs_offer_kind kind = LVS_OFFER_NONE;
	u32 i;

	memset(o, 0, sizeof(*o));
	if (len > LVS_LINE_ROOM)
		return kind;
	if (lvs_ftp_is_verb(line, len, "PASV") || lvs_ftp_is_verb(line, len, "EPSV"))
		return LVS_OFFER_REQUEST;
	i = lvs_ftp_verb(line, len, "PORT");
	if (i)
		kind = lvs_ftp_six(line, len, i, o);
	i = lvs_ftp_verb(line, len, "EPRT");
	if (i)
		kind = lvs_ftp_eprt(line, len, i, o);
	/* A command counts when it is complete. */
	return kind == LVS_OFFER_WHOLE ? kind : LVS_OFFER_NONE;
}

/* ---------------------------------------------------------------- replacing -- */

static u32 lvs_ftp_put(char *to, u32 at, u32 number)
{
	char digits[5];
	u32 n = 0;

	do {
		digits[n++] = (char)('0' + number % 10);
		number /= 10;
	} while (number);
	while (n)
		to[at++] = digits[--n];
	return at;
}

/* Writes "h1,h2,h3,h4," and returns its length. */
static u32 lvs_ftp_put_addr(char *to, __be32 addr)
{
	u32 ip = ntohl(addr), at = 0, k;

	for (k = 0; k < 4; k++) {
		at = lvs_ftp_put(to, at, ip >> (24 - 8 * k) & 255);
		to[at++] = ',';
	}
	return at;
}

/* Are these characters the address, or its beginning? */
static bool lvs_ftp_begins(const char *seen, u32 n, __be32 addr)
{
	char text[LVS_REPLACEMENT_ROOM];
	u32 len = lvs_ftp_put_addr(text, addr);

	return !memcmp(seen, text, min(n, len));
}

/*
 * Handles an address that is split across segments.  While the characters seen match the
 * virtual address, nothing changes.  Once they differ, and match the server's address or
 * 0.0.0.0, the virtual address replaces it.  The characters already sent are the same in both.
 * The splice includes the comma after the address, which carries any extra characters.
 */
static bool lvs_ftp_replace_part(const char *line, const struct lvs_offer *o,
				 const struct lvs_offer_ends *e, struct lvs_replacement *splice)
{
	char text[LVS_REPLACEMENT_ROOM];
	const char *seen = line + o->at;
	__be32 own = *e->server;

	if (lvs_ftp_begins(seen, o->cut, *e->virt))
		return false;
	if (!lvs_ftp_begins(seen, o->cut, own)) {
		own = 0;
		if (!lvs_ftp_begins(seen, o->cut, own))
			return false;
	}
	splice->at = o->at;
	splice->cut = (u8)lvs_ftp_put_addr(text, own);
	splice->len = (u8)lvs_ftp_put_addr(splice->text, *e->virt);
	return true;
}

bool lvs_ftp_replace(const char *line, const struct lvs_offer *o,
		     const struct lvs_offer_ends *e, u16 port, struct lvs_replacement *splice)
{
	__be32 addr = o->addr.ip;
	u32 n = 0;

	if (o->af == AF_INET && e->af == AF_INET && (e->passed > o->at || !o->port))
		return lvs_ftp_replace_part(line, o, e, splice);
	if (!o->port || e->passed > o->at)
		return false;
	if (o->af == AF_INET) {
		/* Keep any other address: the administrator has configured it for the clients. */
		if (e->af == AF_INET && (addr == *e->server || !addr))
			addr = *e->virt;
		n = lvs_ftp_put_addr(splice->text, addr);
		n = lvs_ftp_put(splice->text, n, port >> 8);
		splice->text[n++] = ',';
		port &= 255;
	}
	n = lvs_ftp_put(splice->text, n, port);
	splice->at = o->at;
	splice->cut = o->cut;
	splice->len = (u8)n;
	return n != o->cut || memcmp(splice->text, line + o->at, n);
}
