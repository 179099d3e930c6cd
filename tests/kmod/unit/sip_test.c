// SPDX-License-Identifier: GPL-2.0
/* The Call-ID of SIP messages. */
#include "kernel_shim.h"

#include <stdio.h>

#include "helper/sip.c"

int lvs_fail_alloc;
unsigned long lvs_steps;
void (*lvs_test_grace)(void);

#define CHECK(c)                                                                         \
	do {                                                                             \
		if (!(c)) {                                                              \
			fprintf(stderr, "%s:%d: %s\n", __FILE__, __LINE__, #c);          \
			exit(1);                                                         \
		}                                                                        \
	} while (0)

#define INVITE "INVITE sip:b@192.0.2.10 SIP/2.0\r\nVia: SIP/2.0/UDP 192.0.2.200:5060\r\n"

static void test_messages(void)
{
	static const struct {
		const char *text, *id;
	} of[] = {
		{ INVITE "Call-ID: 1-77@192.0.2.200\r\nCSeq: 1 INVITE\r\n\r\nv=0", "1-77@192.0.2.200" },
		{ INVITE "i:a\r\n\r\n", "a" },
		{ INVITE "I \t:\t a b\r\n\r\n", "" },
		{ INVITE "call-id:a \t\r\n\r\n", "a" },
		{ "SIP/2.0 200 OK\nCALL-ID: a@b\n\n", "a@b" },
		{ "SIP/2.0 200 OK\rCALL-ID: a@b\r\r", "a@b" },
		{ INVITE "Call-ID: \r\n\r\n", "" },
		{ INVITE "Call-ID: a", "" },			/* cut off */
		{ INVITE "Call-IDs: a\r\n\r\n", "" },
		{ INVITE "Content-Length: 20\r\n\r\nCall-ID: a\r\n\r\n", "" },	/* not a header */
		{ INVITE "Call-ID: a\x01z\r\n\r\n", "" },
		{ "\r\n\r\n", "" }, { "", "" },
	};
	const char *id = "";
	unsigned int i;
	u32 len;

	for (i = 0; i < ARRAY_SIZE(of); i++) {
		char *text = strdup(of[i].text);

		len = lvs_sip_call_id(text, (u32)strlen(text), &id);
		CHECK(len == strlen(of[i].id) && !memcmp(id, of[i].id, len));
		free(text);
	}
}

static void test_length(void)
{
	char text[600];
	const char *id;
	u32 len;

	for (len = 250; len < 260; len++) {
		memset(text, 'x', sizeof(text));
		memcpy(text, "A B C\r\ni:", 9);
		memcpy(text + 9 + len, "\r\n\r\n", 4);
		CHECK(lvs_sip_call_id(text, 13 + len, &id) == (len <= 255 ? len : 0));
	}
}

int main(void)
{
	test_messages();
	test_length();
	printf("sip: ok\n");
	return 0;
}
