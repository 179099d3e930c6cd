// SPDX-License-Identifier: GPL-2.0
/* The datagrams of the synchronisation daemon. */
#include "kernel_shim.h"

#include <stdio.h>

#include "lib/state.c"
#include "lib/tcp_segment.c"
#include "sync/wire.c"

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

/* An established TCP connection 192.0.2.200:40000 -> 192.0.2.10:80 -> 10.0.0.1:8080, NAT, 900 s. */
static const u8 one[] = {
	0, 7, 0, 44, 1, 1, 0, 0,
	0, 6, 0, 36, 0, 0, 0, 0, 0, 1, 0x9c, 0x40, 0, 80, 0x1f, 0x90, 0, 0, 0, 0, 0, 0, 3, 0x84,
	192, 0, 2, 200, 192, 0, 2, 10, 10, 0, 0, 1,
};

/* On the heap, so that the sanitizer sees a byte read too many. */
static int count_of(const u8 *data, u32 len, u8 id, struct lvs_sync_record *last, u32 *skipped)
{
	u8 *copy = malloc(len ?: 1);
	struct lvs_sync_reader in;
	int n = 0, got;

	memcpy(copy, data, len);
	switch (lvs_sync_open(&in, copy, len, id)) {
	case LVS_SYNC_BAD:
		free(copy);
		return -1;
	case LVS_SYNC_FOREIGN:
		free(copy);
		return -2;
	case LVS_SYNC_GOOD:
		break;
	}
	while ((got = lvs_sync_next(&in, last)) > 0)
		n++;
	*skipped = in.skipped;
	free(copy);
	return got ? -3 : n;
}

static void test_one(void)
{
	struct lvs_sync_record r;
	struct lvs_sync_msg m;
	u8 again[64], changed[sizeof(one)];
	u32 skipped, i;

	CHECK(count_of(one, sizeof(one), 0, &r, &skipped) == 1 && !skipped);
	CHECK(count_of(one, sizeof(one), 7, &r, &skipped) == 1);
	CHECK(r.af == AF_INET && r.proto == IPPROTO_TCP && r.state == LVS_TCP_ESTABLISHED);
	CHECK(r.cport == htons(40000) && r.vport == htons(80) && r.dport == htons(8080));
	CHECK(r.caddr.ip == inet_addr("192.0.2.200") && r.vaddr.ip == inet_addr("192.0.2.10"));
	CHECK(r.daddr.ip == inet_addr("10.0.0.1") && r.timeout == 900 && !r.flags && !r.fwmark);
	lvs_sync_begin(&m, again, sizeof(again));
	CHECK(lvs_sync_add(&m, &r));
	lvs_sync_end(&m, 7, 0);
	CHECK(m.len == sizeof(one) && !memcmp(again, one, sizeof(one)));

	CHECK(count_of(one, sizeof(one), 8, &r, &skipped) == -2);
	for (i = 0; i < sizeof(one); i++)
		CHECK(count_of(one, i, 0, &r, &skipped) == -1);
	/* Each octet of the header that is wrong, and sizes. */
	static const struct {
		u8 at, value;
		int got;
	} wrong[] = {
		{ 0, 1, -2 }, { 2, 1, -1 }, { 3, 43, -1 }, { 4, 0, 0 }, { 4, 2, -3 }, { 4, 255, -3 }, { 5, 0, -2 }, { 5, 2, -2 },
		{ 8, 1, -3 }, { 8, 2, -3 }, { 10, 0x10, -3 }, { 10, 1, -3 }, { 11, 35, -3 }, { 11, 0, -3 }, { 11, 37, -3 },
	};
	for (i = 0; i < ARRAY_SIZE(wrong); i++) {
		memcpy(changed, one, sizeof(one));
		changed[wrong[i].at] = wrong[i].value;
		CHECK(count_of(changed, sizeof(one), 0, &r, &skipped) == wrong[i].got);
	}
}

/* Records that say what no connection of ours could be are passed over, and the next ones read. */
static void test_senseless(void)
{
	static const struct {
		u8 at, value;
	} of[] = {
		{ 9, 50 }, { 9, 0 },		/* ESP; no protocol */
		{ 14, 8 }, { 14, 0x20 },	/* without a client port; one packet */
		{ 15, 4 }, { 15, 7 },		/* no server */
		{ 16, 1 }, { 17, 11 },		/* states that there are not */
		{ 14, 0x10 },			/* a template with a client port */
	};
	u8 two[sizeof(one) + 36];
	struct lvs_sync_record r;
	u32 skipped, i;

	for (i = 0; i < ARRAY_SIZE(of); i++) {
		memcpy(two, one, sizeof(one));
		memcpy(two + sizeof(one), one + 8, 36);
		two[3] = sizeof(two);
		two[4] = 2;
		two[of[i].at] = of[i].value;
		CHECK(count_of(two, sizeof(two), 0, &r, &skipped) == 1 && skipped == 1);
	}
}

/* One record with @options behind it. */
static int with(const char *options, u32 len, bool template, struct lvs_sync_record *r, u32 *skipped)
{
	u8 data[8 + 36 + 400];

	memcpy(data, one, sizeof(one));
	memcpy(data + sizeof(one), options, len);
	lvs_put16(data + 2, 44 + len);
	lvs_put16(data + 10, 36 + len);
	if (template) {
		data[14] = 0x10;
		memset(data + 18, 0, 2);
	}
	return count_of(data, 44 + len, 0, r, skipped);
}

#define SEQ "\1\x18" "\0\0\0\1\0\0\0\2\0\0\0\3" "\0\0\0\4\xff\xff\xff\xfb\0\0\0\6"

static void test_options(void)
{
	struct lvs_sync_record r;
	char key[257];
	u32 skipped;

	CHECK(with(SEQ, 26, false, &r, &skipped) == 1 && r.has_seq);
	CHECK(r.in.init == 1 && r.in.delta == 2 && r.in.before == 3 && r.out.init == 4 &&
	      (s32)r.out.delta == -5 && r.out.before == 6);
	CHECK(with(SEQ SEQ, 52, false, &r, &skipped) == -3);
	CHECK(with("\1\x17" SEQ, 25, false, &r, &skipped) == -3);
	CHECK(with("\2\3a@b\3\3sip", 10, true, &r, &skipped) == 1 && r.key_len == 3 && r.engine_len == 3);
	CHECK(with("\2\3a@b\3\3sip", 10, false, &r, &skipped) == 0 && skipped == 1);
	CHECK(with("\2\3a@b", 5, true, &r, &skipped) == 0 && skipped == 1);
	CHECK(with("\2\3a b\3\3sip", 10, true, &r, &skipped) == 0 && skipped == 1);
	CHECK(with("\2\3a@b\2\3a@b", 10, true, &r, &skipped) == -3);
	CHECK(with("\3\x11" "12345678901234567", 19, true, &r, &skipped) == -3);
	CHECK(with("\2", 1, true, &r, &skipped) == -3);
	CHECK(with("\2\0", 2, true, &r, &skipped) == -3);
	CHECK(with("\2\2a", 3, true, &r, &skipped) == -3);
	/* Unknown: the one may be skipped, the other says something that matters. */
	CHECK(with("\x45\1a", 3, false, &r, &skipped) == 1);
	CHECK(with("\5\1a", 3, false, &r, &skipped) == 0 && skipped == 1);
	memset(key, 'k', sizeof(key));
	key[0] = 2;
	key[1] = (char)255;
	CHECK(with(key, 257, true, &r, &skipped) == 0 && skipped == 1 && r.key_len == 255);
}

static struct lvs_sync_record random_record(void)
{
	static const char text[] = "0123456789012345678901234567890123456789";
	struct lvs_sync_record r = { .af = random() % 2 ? AF_INET : AF_INET6, .proto = IPPROTO_TCP };
	u8 *p = (u8 *)&r.caddr;
	unsigned int i;

	r.state = (u8)(random() % LVS_TCP_STATES);
	r.cport = (u16)random();
	r.vport = (u16)random();
	r.dport = (u16)random();
	r.fwmark = (u32)random();
	r.timeout = (u32)random();
	r.flags = random() % 4;
	for (i = 0; i < 48; i++)
		p[i] = r.af == AF_INET6 || i % 16 < 4 ? (u8)random() : 0;
	if (random() % 4 == 0) {
		r.has_seq = true;
		r.in = (struct lvs_seq){ (u32)random(), (u32)random(), (u32)random() };
		r.out = (struct lvs_seq){ (u32)random(), 0, 1 };
	}
	if (random() % 4 == 0) {
		r.flags |= IP_VS_CONN_F_TEMPLATE;
		r.cport = 0;
		r.state %= 2;
		r.key = text;
		r.key_len = (u8)(1 + random() % 40);
		r.engine = text;
		r.engine_len = (u8)(1 + random() % 16);
	}
	return r;
}

static bool same(const struct lvs_sync_record *a, const struct lvs_sync_record *b)
{
	return a->af == b->af && a->proto == b->proto && a->state == b->state && a->flags == b->flags &&
	       a->cport == b->cport && a->vport == b->vport && a->dport == b->dport &&
	       a->fwmark == b->fwmark && a->timeout == b->timeout && !memcmp(&a->caddr, &b->caddr, 48) &&
	       a->has_seq == b->has_seq && !memcmp(&a->in, &b->in, sizeof(a->in)) &&
	       !memcmp(&a->out, &b->out, sizeof(a->out)) && a->key_len == b->key_len &&
	       a->engine_len == b->engine_len && !memcmp(a->key ?: "", b->key ?: "", a->key_len) &&
	       !memcmp(a->engine ?: "", b->engine ?: "", a->engine_len);
}

/* As many as there is room for come out as they went in. */
static void test_round_trip(void)
{
	struct lvs_sync_record in[LVS_SYNC_COUNT + 1], out;
	struct lvs_sync_reader reader;
	struct lvs_sync_msg m;
	unsigned int round, n, i;
	u32 room;
	u8 *data;

	for (round = 0; round < 5000; round++) {
		room = LVS_SYNC_LEAST + (u32)random() % (round % 10 ? 1500 : 60000);
		data = malloc(room);
		lvs_sync_begin(&m, data, room);
		for (n = 0;; n++) {
			in[n] = random_record();
			if (!lvs_sync_add(&m, &in[n]))
				break;
		}
		CHECK(n && n <= LVS_SYNC_COUNT);
		lvs_sync_end(&m, 3, 0);
		CHECK(lvs_sync_open(&reader, data, m.len, 3) == LVS_SYNC_GOOD);
		for (i = 0; i < n; i++)
			CHECK(lvs_sync_next(&reader, &out) == 1 && same(&in[i], &out));
		CHECK(!lvs_sync_next(&reader, &out) && !reader.skipped);
		free(data);
	}
}

static void test_longest(void)
{
	char text[256];
	struct lvs_sync_record r = {
		.af = AF_INET6, .proto = IPPROTO_UDP, .flags = IP_VS_CONN_F_TEMPLATE, .has_seq = true,
		.key = text, .key_len = 255, .engine = text, .engine_len = 16,
	};
	u8 data[LVS_SYNC_LEAST];
	struct lvs_sync_msg m;

	memset(text, 'x', sizeof(text));
	lvs_sync_begin(&m, data, sizeof(data));
	CHECK(lvs_sync_add(&m, &r) && m.len == sizeof(data) && !lvs_sync_add(&m, &r));
}

/* A word of ours has no records, whatever it says. */
static void test_word(void)
{
	struct lvs_sync_reader in;
	struct lvs_sync_msg m;
	u8 data[8];

	lvs_sync_begin(&m, data, sizeof(data));
	lvs_sync_end(&m, 9, 0x1234);
	data[4] = 3;
	CHECK(lvs_sync_open(&in, data, 8, 9) == LVS_SYNC_GOOD && in.word == 0x1234);
	CHECK(!lvs_sync_next(&in, NULL));
}

static void test_tells(void)
{
	CHECK(lvs_sync_needs_record(IPPROTO_TCP, LVS_TCP_SYN_RECV, LVS_TCP_ESTABLISHED));
	CHECK(lvs_sync_needs_record(IPPROTO_TCP, LVS_TCP_ESTABLISHED, LVS_TCP_FIN_WAIT));
	CHECK(!lvs_sync_needs_record(IPPROTO_TCP, LVS_TCP_NONE, LVS_TCP_SYN_RECV));
	CHECK(!lvs_sync_needs_record(IPPROTO_TCP, LVS_TCP_FIN_WAIT, LVS_TCP_TIME_WAIT));
	CHECK(!lvs_sync_needs_record(IPPROTO_TCP, LVS_TCP_ESTABLISHED, LVS_TCP_ESTABLISHED));
	CHECK(lvs_sync_needs_record(IPPROTO_SCTP, LVS_SCTP_COOKIE_ECHOED, LVS_SCTP_ESTABLISHED));
	CHECK(!lvs_sync_needs_record(IPPROTO_UDP, 0, 1));
}

int main(void)
{
	test_one();
	test_senseless();
	test_options();
	test_round_trip();
	test_longest();
	test_word();
	test_tells();
	printf("sync: ok\n");
	return 0;
}
