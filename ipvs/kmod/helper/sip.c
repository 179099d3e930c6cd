// SPDX-License-Identifier: GPL-2.0
#include "helper/sip.h"
#include "table/pe.h"

static u32 lvs_line_length(const char *line, u32 len)
{
	u32 n = 0;

	while (n < len && line[n] != '\r' && line[n] != '\n')
		n++;
	return n;
}

static bool lvs_is_blank(char c)
{
	return c == ' ' || c == '\t';
}

/* The offset of the value after "Call-ID:" or its short form "i:", ignoring case.  0: this is another header. */
static u32 lvs_sip_value(const char *line, u32 len)
{
	static const char name[] = "call-id";
	u32 n = 0;

	while (n < sizeof(name) - 1 && n < len && (line[n] | 0x20) == (name[n] | 0x20))
		n++;
	if (n < sizeof(name) - 1) {
		if (!len || (line[0] | 0x20) != 'i')
			return 0;
		n = 1;
	}
	while (n < len && lvs_is_blank(line[n]))
		n++;
	if (n == len || line[n] != ':')
		return 0;
	n++;
	while (n < len && lvs_is_blank(line[n]))
		n++;
	return n;
}

u32 lvs_sip_call_id(const char *msg, u32 len, const char **id)
{
	u32 at, n, value, end;

	for (at = 0; at < len; at += n) {
		n = lvs_line_length(msg + at, len - at);
		/* An empty line ends the headers.  A line without a line ending is incomplete. */
		if (!n || at + n == len)
			return 0;
		value = lvs_sip_value(msg + at, n);
		if (value) {
			for (end = value; end < n && msg[at + end] > ' ' && msg[at + end] < 0x7f; end++)
				;
			*id = msg + at + value;
			value = end - value;
			while (end < n && lvs_is_blank(msg[at + end]))
				end++;
			return end == n && value <= LVS_PE_KEY_MAX ? value : 0;
		}
		n += msg[at + n] == '\r' && at + n + 1 < len && msg[at + n + 1] == '\n' ? 2 : 1;
	}
	return 0;
}
