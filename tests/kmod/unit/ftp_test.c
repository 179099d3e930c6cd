// SPDX-License-Identifier: GPL-2.0
/* The FTP helper: what its lines mean, and what the client receives, however the server's
 * replies are cut into segments, lost and sent again. */
#include "kernel_shim.h"

#include <stdio.h>

#include "helper/ftp.c"
#include "helper/seqadj.c"
#include "helper/control_stream.c"

int lvs_fail_alloc;
unsigned long lvs_steps;
void (*lvs_test_grace)(void);

static unsigned int seed;

#define CHECK(c)                                                                         \
	do {                                                                             \
		if (!(c)) {                                                              \
			fprintf(stderr, "%s:%d: %s (seed %u)\n", __FILE__, __LINE__, #c, \
				seed);                                                   \
			exit(1);                                                         \
		}                                                                        \
	} while (0)

static const struct lvs_helper ftp = {
	.name = "ftp", .n_ports = 2, .ports = { 21, 2121 }, .reply = lvs_ftp_reply, .command = lvs_ftp_command,
	.replace = lvs_ftp_replace,
};

/* -------------------------------------------------------------------- lines -- */

static void test_replies(void)
{
	static const struct {
		const char *line;
		enum lvs_offer_kind kind;
		int port;
		const char *addr;	/* NULL: none is named */
	} of[] = {
		{ "227 Entering Passive Mode (10,0,0,11,195,80).\r\n", LVS_OFFER_WHOLE, 50000, "10.0.0.11" },
		{ "227 =10,0,0,11,4,1\r\n", LVS_OFFER_WHOLE, 1025, "10.0.0.11" },
		{ "227-Server 3 is ready: 0,0,0,0,255,255\n", LVS_OFFER_WHOLE, 65535, "0.0.0.0" },
		{ "227 Entering Passive Mode (10,0,0,11,195,80", LVS_OFFER_PART, 0, NULL },
		{ "227 Entering Passive Mode (1", LVS_OFFER_PART, 0, NULL },
		{ "227 Entering Passive Mode (", LVS_OFFER_NONE, 0, NULL },
		{ "227 Entering Passive Mode (10,0,0,256,195,80)\r\n", LVS_OFFER_NONE, 0, NULL },
		{ "227 Entering Passive Mode (10,0,0,11,195,801)\r\n", LVS_OFFER_NONE, 0, NULL },
		{ "227 Entering Passive Mode (10,0,0,11,195)\r\n", LVS_OFFER_NONE, 0, NULL },
		{ "227 Entering Passive Mode (10,0,,11,195,80)\r\n", LVS_OFFER_NONE, 0, NULL },
		{ " 227 Entering Passive Mode (10,0,0,11,195,80)\r\n", LVS_OFFER_NONE, 0, NULL },
		{ "227Entering Passive Mode (10,0,0,11,195,80)\r\n", LVS_OFFER_NONE, 0, NULL },
		{ "226 10,0,0,11,195,80\r\n", LVS_OFFER_NONE, 0, NULL },
		{ "229 Entering Extended Passive Mode (|||50000|)\r\n", LVS_OFFER_WHOLE, 50000, NULL },
		{ "229 Extended Passive Mode OK (!!!6446!)\r\n", LVS_OFFER_WHOLE, 6446, NULL },
		{ "229 Entering Extended Passive Mode (|||65536|)\r\n", LVS_OFFER_NONE, 0, NULL },
		{ "229 Entering Extended Passive Mode (|||5000", LVS_OFFER_NONE, 0, NULL },
		{ "229 Entering Extended Passive Mode (||5000|)\r\n", LVS_OFFER_NONE, 0, NULL },
		{ "229 Entering Extended Passive Mode (111501)\r\n", LVS_OFFER_NONE, 0, NULL },
		{ "229 (", LVS_OFFER_NONE, 0, NULL },
		{ "22", LVS_OFFER_NONE, 0, NULL },
		{ "\r\n", LVS_OFFER_NONE, 0, NULL },
	};
	struct lvs_offer o;
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(of); i++) {
		CHECK(lvs_ftp_reply(of[i].line, (u32)strlen(of[i].line), &o) == of[i].kind);
		if (of[i].kind != LVS_OFFER_WHOLE)
			continue;
		CHECK(o.port == of[i].port);
		CHECK(o.af == (of[i].addr ? AF_INET : 0));
		CHECK(!of[i].addr || o.addr.ip == inet_addr(of[i].addr));
	}
}

static void test_commands(void)
{
	static const struct {
		const char *line;
		int port;		/* 0: it is no command for a data connection */
		const char *addr;
	} of[] = {
		{ "PORT 192,0,2,200,195,80\r\n", 50000, "192.0.2.200" },
		{ "port  192,0,2,200,0,20\n", 20, "192.0.2.200" },
		{ "PORT 192,0,2,200,195\r\n", 0, NULL },
		{ "PORT 192,0,2,200,195,8", 0, NULL },
		{ "PORT\r\n", 0, NULL },
		{ "PORTER 192,0,2,200,195,80\r\n", 0, NULL },
		{ "EPRT |1|192.0.2.200|50000|\r\n", 50000, "192.0.2.200" },
		{ "eprt |2|2001:db8::200|50000|\r\n", 50000, "2001:db8::200" },
		{ "EPRT !2!::1!7!\r\n", 7, "::1" },
		{ "EPRT |2|192.0.2.200|50000|\r\n", 0, NULL },
		{ "EPRT |3|192.0.2.200|50000|\r\n", 0, NULL },
		{ "EPRT |1|192.0.2.200|70000|\r\n", 0, NULL },
		{ "EPRT |1||50000|\r\n", 0, NULL },
		{ "EPRT |1|192.0.2.200|50000\r\n", 0, NULL },
		{ "EPRT |", 0, NULL },
		{ "RETR PORT 192,0,2,200,195,80\r\n", 0, NULL },
		{ "RETR PASV\r\n", 0, NULL },
		{ "PASVX\r\n", 0, NULL },
		{ "PASV", 0, NULL },
	};
	union nf_inet_addr addr;
	struct lvs_offer o;
	unsigned int i;
	int af;

	for (i = 0; i < ARRAY_SIZE(of); i++) {
		enum lvs_offer_kind kind = lvs_ftp_command(of[i].line, (u32)strlen(of[i].line), &o);

		CHECK(kind == (of[i].port ? LVS_OFFER_WHOLE : LVS_OFFER_NONE));
		if (!of[i].port)
			continue;
		af = strchr(of[i].addr, ':') ? AF_INET6 : AF_INET;
		memset(&addr, 0, sizeof(addr));
		CHECK(inet_pton(af, of[i].addr, &addr) == 1);
		CHECK(o.af == af && o.port == of[i].port && !memcmp(&o.addr, &addr, sizeof(addr)));
	}
}

/* ------------------------------------------------------------- conversation -- */

enum { ROOM = 4096 };

/* The state of both ends, and of the module between them. */
struct session {
	__be32 client, server, virt;
	u32 first;			/* sequence number of the server's first byte */
	char here[ROOM];		/* the server's bytes */
	u32 sent;
	char there[ROOM];		/* the client's, where got[] is set */
	bool got[ROOM];
	struct lvs_control_stream talk;
	struct lvs_control_stream_ends ends;
	int from_server, from_client;	/* ports that were told of, or 0 */
	u32 told;
	int move;			/* the port is taken: so much further */
	u32 empty;			/* segments of which nothing was left */
};

static u16 server_waits(void *arg, u16 port, bool may)
{
	struct session *s = arg;

	s->from_server = port;
	s->told++;
	if (!s->move)
		return port;
	return may ? (u16)(port + s->move) : 0;
}

static void client_waits(void *arg, u16 port)
{
	((struct session *)arg)->from_client = port;
}

static void begin(struct session *s, const char *server, const char *virt)
{
	memset(s, 0, sizeof(*s));
	s->client = inet_addr("192.0.2.200");
	s->server = inet_addr(server);
	s->virt = inet_addr(virt);
	s->first = (u32)random() * 2;
	s->ends = (struct lvs_control_stream_ends){
		.af = AF_INET, .client = &s->client, .server = &s->server, .virt = &s->virt, .arg = s,
		.server_waits = server_waits, .client_waits = client_waits,
	};
}

/* The server's bytes @from to @to pass the module.  In memory of exactly their size. */
static void pass(struct session *s, u32 from, u32 to)
{
	struct lvs_seg seg = { .seq = s->first + from, .fresh = s->first + from, .len = to - from };
	u32 at, len, i, want;
	struct lvs_buf buf = { (u8 *)s->here + from, to - from };
	u8 *data;

	lvs_control_stream_reply(&s->talk, &ftp, &s->ends, &buf, &seg);
	at = lvs_seqadj_to_receiver(&s->talk.splices, seg.seq);
	want = lvs_seqadj_length(&s->talk.splices, seg.seq, seg.len);
	data = malloc(max(want, seg.len) + 1);
	memcpy(data, buf.data, seg.len);
	len = lvs_seqadj_segment(&s->talk.splices, seg.seq, data, seg.len);
	CHECK(len == want);
	at -= s->first;
	CHECK(at + len <= ROOM);
	for (i = 0; i < len; i++) {
		/* Sent again it says the same. */
		CHECK(!s->got[at + i] || s->there[at + i] == (char)data[i]);
		s->there[at + i] = (char)data[i];
		s->got[at + i] = true;
	}
	s->empty += !len;
	free(data);
}

/* The client acknowledges what it has without a gap; what the server learns from it. */
static u32 acknowledge(struct session *s)
{
	u8 header[20] = { };
	u32 n = 0;

	while (n < ROOM && s->got[n])
		n++;
	lvs_put32(header + 8, s->first + n);
	lvs_seqadj_acks(&s->talk.splices, header, sizeof(header));
	return lvs_get32(header + 8) - s->first;
}

static void check_text(struct session *s, const char *want)
{
	u32 n = (u32)strlen(want);

	s->there[min(n + 40, (u32)ROOM - 1)] = 0;
	if (memcmp(s->there, want, n) || s->got[n]) {
		fprintf(stderr, "seed %u\nwanted:\n%s\ngot:\n%s\n", seed, want, s->there);
		exit(1);
	}
}

static const char *const pairs[][2] = {		/* server, virtual address */
	{ "10.0.0.11", "192.0.2.10" }, { "10.0.0.11", "1.2.3.4" }, { "1.2.3.4", "255.255.255.255" },
	{ "100.100.100.100", "1.1.1.1" }, { "10.0.0.11", "10.0.0.1" }, { "10.0.0.1", "10.0.0.11" },
	{ "192.168.100.200", "192.168.100.20" }, { "1.2.3.4", "1.2.3.4" },
};

static void comma(char *to, const char *addr)
{
	do
		*to++ = *addr == '.' ? ',' : *addr;
	while (*addr++);
}

/* A reply in two segments, cut at every place, and in segments of one byte. */
static void test_every_cut(void)
{
	static const char *const announced[] = { "server", "0.0.0.0", "virtual" };
	char own[32], virt[32], line[128], want[128];
	static struct session s;
	unsigned int p, a;
	u32 cut, len;

	for (p = 0; p < ARRAY_SIZE(pairs); p++) {
		for (a = 0; a < 3; a++) {
			comma(own, a == 0 ? pairs[p][0] : a == 1 ? announced[1] : pairs[p][1]);
			comma(virt, pairs[p][1]);
			len = (u32)sprintf(line, "227 Entering Passive Mode (%s,195,80).\r\n", own);
			sprintf(want, "227 Entering Passive Mode (%s,195,80).\r\n", virt);
			for (cut = 0; cut <= len; cut++) {
				begin(&s, pairs[p][0], pairs[p][1]);
				memcpy(s.here, line, len);
				if (cut)
					pass(&s, 0, cut);
				if (cut)
					CHECK(acknowledge(&s) == cut);
				if (cut < len)
					pass(&s, cut, len);
				check_text(&s, want);
				CHECK(acknowledge(&s) == len && !s.empty);
				CHECK(s.from_server == 50000 && s.told == 1);
			}
			begin(&s, pairs[p][0], pairs[p][1]);
			memcpy(s.here, line, len);
			for (cut = 0; cut < len; cut++)
				pass(&s, cut, cut + 1);
			check_text(&s, want);
			CHECK(acknowledge(&s) == len && s.from_server == 50000);
		}
	}
}

static void test_taken_port(void)
{
	static const char line[] = "227 OK (10,0,0,11,195,255)\r\n229 OK (|||9999|)\r\n";
	static struct session s;

	begin(&s, "10.0.0.11", "192.0.2.10");
	s.move = 1;
	strcpy(s.here, line);
	pass(&s, 0, sizeof(line) - 1);
	check_text(&s, "227 OK (192,0,2,10,196,0)\r\n229 OK (|||10000|)\r\n");
	CHECK(acknowledge(&s) == sizeof(line) - 1);
}

/* An address that is neither the server's nor 0.0.0.0 was chosen for clients. */
static void test_chosen_address(void)
{
	static const char line[] = "227 OK (203,0,113,9,195,80)\r\n";
	static struct session s;

	begin(&s, "10.0.0.11", "192.0.2.10");
	strcpy(s.here, line);
	pass(&s, 0, sizeof(line) - 1);
	check_text(&s, line);
	CHECK(s.from_server == 50000 && !lvs_seqadj_used(&s.talk.splices));
}

/* Ports that are no server's data connection. */
static void test_privileged_port(void)
{
	static const char line[] = "227 OK (10,0,0,11,0,22)\r\n";
	static struct session s;

	begin(&s, "10.0.0.11", "192.0.2.10");
	strcpy(s.here, line);
	pass(&s, 0, sizeof(line) - 1);
	check_text(&s, line);
	CHECK(!s.told);
}

static void say(struct session *s, const char *text, u32 *seq)
{
	struct lvs_buf buf = { (const u8 *)text, (u32)strlen(text) };
	struct lvs_seg seg = { .seq = *seq, .fresh = *seq, .len = buf.len };

	s->from_client = 0;
	lvs_control_stream_command(&s->talk, &ftp, &s->ends, &buf, &seg);
	*seq += buf.len;
}

/* The server sends @text.  Returns the port that the module was told of, or 0. */
static int reply(struct session *s, const char *text)
{
	u32 from = s->sent;

	s->from_server = 0;
	s->sent += (u32)sprintf(s->here + from, "%s", text);
	pass(s, from, s->sent);
	acknowledge(s);
	return s->from_server;
}

/* A server may repeat a text of the client.  Each request allows one offer. */
static void test_only_a_requested_offer_counts(void)
{
	static const char pasv[] = "227 OK (10,0,0,11,195,80)\r\n", epsv[] = "229 OK (|||50000|)\r\n";
	static struct session s;
	u32 seq = 100;

	begin(&s, "10.0.0.11", "192.0.2.10");
	say(&s, "HELP\r\n", &seq);
	CHECK(!reply(&s, pasv) && !reply(&s, epsv) && !reply(&s, "227 OK (10,0,") && !reply(&s, "0,11,4,4)\r\n"));
	CHECK(!lvs_seqadj_used(&s.talk.splices));
	/* In pieces, and one of them twice. */
	say(&s, "pa", &seq);
	say(&s, "sv\r", &seq);
	seq -= 3;
	say(&s, "sv\r\n", &seq);
	CHECK(reply(&s, pasv) && !reply(&s, pasv));
	/* Pipelined. */
	say(&s, "CWD a\r\nEPSV 1\r\nRETR b\r\nPASV\nRETR c\r\n", &seq);
	CHECK(!reply(&s, "550 no\r\n") && reply(&s, epsv) && reply(&s, pasv) && !reply(&s, epsv));
	/* A reply of two lines. */
	say(&s, "PASV\r\n", &seq);
	CHECK(reply(&s, "227-OK (10,0,0,11,195,80)\r\n") && reply(&s, pasv) && !reply(&s, pasv));
	/* The request arrives after the command that follows it. */
	seq += 6;
	say(&s, "LIST\r\n", &seq);
	seq -= 12;
	say(&s, "PASV\r\n", &seq);
	CHECK(reply(&s, pasv) && !reply(&s, pasv));
}

static void test_control_port(void)
{
	static struct session s;

	begin(&s, "10.0.0.11", "192.0.2.10");
	CHECK(!reply(&s, "229 OK (|||2121|)\r\n") && !reply(&s, "227 OK (10,0,0,11,8,73)\r\n"));
	CHECK(reply(&s, "229 OK (|||2122|)\r\n") == 2122);
}

/* A segment with any sequence number, with data or without, hides no later command. */
static void test_stray_segment(void)
{
	static struct session s;
	u32 seq = 100, stray, far;

	begin(&s, "10.0.0.11", "192.0.2.10");
	reply(&s, "220 ready\r\n");
	for (far = 1 << 17; far; far <<= 1) {
		stray = seq + far;
		say(&s, far >> 17 & 0x5555 ? "x" : "", &stray);
		say(&s, "PORT 192,0,2,200,4,4\r\n", &seq);
		CHECK(s.from_client == 1028);
	}
}

static void test_client(void)
{
	static struct session s;
	u32 seq = 0xffffffd8;

	begin(&s, "10.0.0.11", "192.0.2.10");
	/* The sender may be forged until the server sends data. */
	say(&s, "PORT 192,0,2,200,195,79\r\n", &seq);
	reply(&s, "");
	CHECK(!s.from_client);
	reply(&s, "220 ready\r\n");
	CHECK(s.from_client == 49999);
	say(&s, "USER a\r\nPORT 192,0,2,200,195,80\r\nRETR b\r\n", &seq);
	CHECK(s.from_client == 50000);
	say(&s, "PORT 192,0,2,", &seq);
	CHECK(!s.from_client);
	say(&s, "200,195,81\r\n", &seq);
	CHECK(s.from_client == 50001);
	say(&s, "EPRT |1|192.0.2.200|50002|\r\n", &seq);
	CHECK(s.from_client == 50002);
	/* To somebody else. */
	say(&s, "PORT 192,0,2,201,195,80\r\n", &seq);
	CHECK(!s.from_client);
	/* Sent again, with more behind it. */
	seq -= 10;
	say(&s, "01,195,80\nPORT 192,0,2,200,4,4\r\n", &seq);
	CHECK(s.from_client == 1028);
	/* A gap: the segment in front is lost, or late. */
	seq += 100;
	say(&s, "PORT 192,0,2,200,4,5\r\n", &seq);
	CHECK(s.from_client == 1029);
	/* TLS, and plain text again after CCC. */
	say(&s, "\x16\x03\x01\x02\x03PORT 192,0,2,200,4,6\r\n", &seq);
	CHECK(!s.from_client);
	say(&s, "\x17\x03\x03\x01\x02", &seq);
	say(&s, "PORT 192,0,2,200,4,7\r\n", &seq);
	CHECK(s.from_client == 1031);
}

/* SACK blocks move as acknowledgements do, and options that are no options are left. */
static void test_sack(void)
{
	static const char line[] = "227 OK (10,0,0,11,195,80)\r\n226 OK\r\n";
	static struct session s;
	u8 h[36] = { [20] = 1, [21] = 1, [22] = 5, [23] = 10 }, before[36];
	u32 far, i;

	begin(&s, "10.0.0.11", "192.0.2.10");
	strcpy(s.here, line);
	pass(&s, 0, sizeof(line) - 1);
	far = s.first + sizeof(line);		/* one character longer now */
	lvs_put32(h + 8, s.first + 3);
	lvs_put32(h + 24, far - 8);
	lvs_put32(h + 28, far);
	lvs_seqadj_acks(&s.talk.splices, h, 32);
	CHECK(lvs_get32(h + 8) == s.first + 3);
	CHECK(lvs_get32(h + 24) == far - 9 && lvs_get32(h + 28) == far - 1);
	for (i = 0; i < 256; i++) {
		memset(h + 20, (int)i, 16);
		memcpy(before, h, sizeof(h));
		lvs_seqadj_acks(&s.talk.splices, h, sizeof(h));
		CHECK(i == 5 || !memcmp(h + 20, before + 20, 16));
	}
}

/* Another director goes on with the session, and knows only the sum of the replacements. */
static void fail_over(struct session *s)
{
	struct lvs_seq sum;
	bool any = lvs_seqadj_sum(&s->talk.splices, &sum);

	memset(&s->talk, 0, sizeof(s->talk));
	lvs_control_stream_restore(&s->talk, any ? &sum : NULL);
}

/* The client has missed the last reply of the former director, and the server repeats it. */
static void test_failover_before_the_reply_arrives(void)
{
	static const char line[] = "227 OK (10,0,0,11,195,80)\r\n";
	enum { LEN = sizeof(line) - 1 };
	static struct session s;
	struct lvs_seq earlier;

	begin(&s, "10.0.0.11", "192.0.2.100");
	sprintf(s.here, "%s%s226 OK\r\n", line, line);
	pass(&s, 0, LEN);
	CHECK(lvs_seqadj_sum(&s.talk.splices, &earlier) && earlier.delta == 2 && earlier.before == 0);
	pass(&s, LEN, 2 * LEN);
	memset(s.got + LEN + 2, 0, LEN + 2);
	fail_over(&s);
	lvs_control_stream_restore(&s.talk, &earlier);
	CHECK(acknowledge(&s) == LEN);
	pass(&s, LEN, 2 * LEN);
	pass(&s, 2 * LEN, 2 * LEN + 8);
	check_text(&s, "227 OK (192,0,2,100,195,80)\r\n227 OK (192,0,2,100,195,80)\r\n226 OK\r\n");
	CHECK(acknowledge(&s) == 2 * LEN + 8);
}

/* Neither a record nor a segment far from the replacement changes a length. */
static void test_only_a_replacement_changes_a_length(void)
{
	struct lvs_seqadj splices;

	lvs_seqadj_restore(&splices, &(struct lvs_seq){ .init = 110, .delta = 1 << 20, .before = 7 });
	CHECK(lvs_seqadj_length(&splices, 100, 20) == 20);
	CHECK(lvs_seqadj_add(&splices, &(struct lvs_replacement){ .at = 200, .cut = 9, .len = 7 }));
	CHECK(lvs_seqadj_length(&splices, 190, 20) == 18);
	CHECK(lvs_seqadj_length(&splices, 190 + (1U << 31), 20) == 20);
}

/* The client has used its port again, and the backup has missed the records before this one. */
static void test_the_sum_of_a_new_connection(void)
{
	struct lvs_control_stream talk = { };

	lvs_control_stream_restore(&talk, &(struct lvs_seq){ .init = 1 << 30, .delta = 4, .before = 2 });
	lvs_control_stream_restore(&talk, &(struct lvs_seq){ .init = 1 << 29, .delta = 2 });
	CHECK(lvs_seqadj_to_receiver(&talk.splices, (1 << 29) + 50) == (1 << 29) + 52);
}

/* Random sessions: replies of all kinds in segments of any size, lost, late and repeated in
 * other pieces.  The client reads what it would read if the server had the virtual address,
 * and the server learns that everything has arrived. */
static void test_random(void)
{
	static struct session s;
	static char want[ROOM];
	char own[32], virt[32], line[128], other[128];
	u32 lines, len, wanted, acked, from, to, pair, n, seq = (u32)random();
	bool whole;

	pair = (u32)random() % ARRAY_SIZE(pairs);
	begin(&s, pairs[pair][0], pairs[pair][1]);
	comma(virt, pairs[pair][1]);
	wanted = acked = 0;
	for (lines = 0; lines < 20; lines++) {
		int port = 2122 + (int)(random() % 63000);

		comma(own, random() % 3 ? pairs[pair][0] : random() % 2 ? "0.0.0.0" : pairs[pair][1]);
		switch (random() % 4) {
		case 0:
			sprintf(line, "227 Entering Passive Mode (%s,%d,%d)\r\n", own, port >> 8, port & 255);
			sprintf(other, "227 Entering Passive Mode (%s,%d,%d)\r\n", virt, port >> 8, port & 255);
			break;
		case 1:
			sprintf(line, "229 Entering Extended Passive Mode (|||%d|)\r\n", port);
			strcpy(other, line);
			break;
		default:
			sprintf(line, "150 %.*s\r\n", (int)(random() % 60),
				"227 10,0,0,11,4,4 (|||9999|) some text that means nothing here at all");
			strcpy(other, line);
		}
		say(&s, line[0] == '1' ? "LIST\r\n" : line[2] == '7' ? "PASV\r\n" : "EPSV\r\n", &seq);
		/* The command has passed one director, and the reply passes the next. */
		if (random() % 16 == 0)
			fail_over(&s);
		len = (u32)strlen(line);
		memcpy(s.here + s.sent, line, len);
		memcpy(want + wanted, other, strlen(other) + 1);
		wanted += (u32)strlen(other);
		/* In order, each piece perhaps several times and with some of what was before. */
		for (from = s.sent; from < s.sent + len; from = to) {
			whole = random() % 2;
			to = whole ? s.sent + len : from + 1 + (u32)random() % (s.sent + len - from);
			pass(&s, from, to);
			for (n = (u32)random() % 3; n; n--) {
				u32 again = acked + (u32)random() % (to - acked);

				pass(&s, again, again + 1 + (u32)random() % (to - again));
			}
			if (random() % 2) {
				acked = acknowledge(&s);
				CHECK(acked == to);
			}
		}
		s.sent += len;
		acked = acknowledge(&s);
		CHECK(acked == s.sent);
		if (random() % 8 == 0)
			fail_over(&s);
	}
	check_text(&s, want);
}

int main(void)
{
	test_replies();
	test_commands();
	test_every_cut();
	test_taken_port();
	test_chosen_address();
	test_privileged_port();
	test_only_a_requested_offer_counts();
	test_control_port();
	test_stray_segment();
	test_client();
	test_sack();
	test_failover_before_the_reply_arrives();
	test_only_a_replacement_changes_a_length();
	test_the_sum_of_a_new_connection();
	for (seed = 1; seed <= 20000; seed++) {
		srandom(seed);
		test_random();
	}
	printf("ftp: ok\n");
	return 0;
}
