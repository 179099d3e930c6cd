// SPDX-License-Identifier: GPL-2.0-or-later
/* A control connection of FTP with whatever both ends send. Each segment is a byte for its
 * direction and for how far it goes back, a byte for its length, and its bytes. */
#include "kernel_shim.h"

#include "helper/ftp.c"
#include "helper/seqadj.c"
#include "helper/control_stream.c"

int lvs_fail_alloc;
unsigned long lvs_steps;
void (*lvs_test_grace)(void);

static void want(bool ok)
{
	if (!ok)
		abort();
}

static u16 server_waits(void *arg, u16 port, bool may)
{
	(void)arg;
	want(port >= 1024);
	return may && port % 3 ? (u16)(port + 1) : port;
}

static void client_waits(void *arg, u16 port)
{
	(void)arg;
	want(port);
}

static const struct lvs_helper ftp = {
	.reply = lvs_ftp_reply, .command = lvs_ftp_command, .replace = lvs_ftp_replace,
};

static void segment(struct lvs_control_stream *t, const struct lvs_control_stream_ends *e, u32 seq, const u8 *data,
		    u32 len, bool reply)
{
	struct lvs_seg s = { .seq = seq, .fresh = seq, .len = len };
	struct lvs_buf b = { data, len };
	u32 there, now, back;
	u8 *room;

	if (!reply) {
		lvs_control_stream_command(t, &ftp, e, &b, &s);
		return;
	}
	lvs_control_stream_reply(t, &ftp, e, &b, &s);
	there = lvs_seqadj_to_receiver(&t->splices, seq);
	now = lvs_seqadj_length(&t->splices, seq, len);
	want(now <= len + LVS_SEQADJ_MAX * LVS_REPLACEMENT_ROOM);
	room = malloc(max(now, len) + 1);
	memcpy(room, data, len);
	want(lvs_seqadj_segment(&t->splices, seq, room, len) == now);
	free(room);
	/* No more is acknowledged than was sent, and nothing stays open. */
	back = lvs_seqadj_to_sender(&t->splices, there + now);
	want((s32)(back - t->splices.sent) <= 0 || back == seq + len);
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
	const __be32 client = htonl(0xc00002c8), server = htonl(0x0a00000b);
	const __be32 virt = htonl(size && data[0] & 1 ? 0xc000020a : 0x01020304);
	const struct lvs_control_stream_ends e = {
		.af = AF_INET, .client = &client, .server = &server, .virt = &virt,
		.server_waits = server_waits, .client_waits = client_waits,
	};
	u32 seq[2] = { 0xffffff00, 100 }, at = 1, len, back;
	struct lvs_control_stream t;
	u8 acks[40];

	memset(&t, 0, sizeof(t));
	while (at + 2 <= size) {
		bool reply = data[at] & 1;

		back = data[at] & 2 ? data[at] >> 2 : 0;
		len = min((u32)data[at + 1], (u32)size - at - 2);
		segment(&t, &e, seq[reply] - back, data + at + 2, len, reply);
		if (len > back)
			seq[reply] += len - back;
		at += 2 + len;
	}
	/* Options of a TCP header, too. */
	if (size >= sizeof(acks)) {
		memcpy(acks, data + size - sizeof(acks), sizeof(acks));
		lvs_seqadj_acks(&t.splices, acks, sizeof(acks));
	}
	return 0;
}
