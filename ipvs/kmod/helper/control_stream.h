/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Reads both directions of a control connection that has a helper.  It takes TCP segments, and produces
 * expected connections and replacements.  Pure: also built in user space.
 */
#ifndef LVS_HELPER_CONTROL_STREAM_H
#define LVS_HELPER_CONTROL_STREAM_H

#include "helper/app.h"
#include "lib/parse.h"

struct lvs_control_stream {
	spinlock_t lock;		/* for the owner's use */
	struct lvs_line command, reply;
	struct lvs_seqadj splices;	/* in replies */
	u16 requests;			/* offers that the client has asked for and not got */
	u16 client_port;		/* the client's offer, until the server has sent data; 0: none */
	__be16 cport, vport;		/* for the owner's use: ports of the expected connection */
};

/* A TCP segment. */
struct lvs_seg {
	u32 seq;			/* sequence number of the first byte */
	u32 fresh;			/* the same for the first byte that was not read before */
	u32 header;			/* length */
	u32 data, len;			/* offset and length of the bytes */
	u8 flags;
};

/* The addresses of the control connection, and callbacks for data connections. */
struct lvs_control_stream_ends {
	u8 af;
	const __be32 *client, *server, *virt;
	void *arg;
	/*
	 * The server listens on @port.  Returns the virtual port that leads there, or 0.  It differs
	 * from @port only if @may is true.
	 */
	u16 (*server_waits)(void *arg, u16 port, bool may);
	/* The client listens on @port for the server. */
	void (*client_waits)(void *arg, u16 port);
};

/* False: not a whole header. */
bool lvs_seg_parse(const struct lvs_buf *buf, const struct lvs_pkt *pkt, struct lvs_seg *s);
/* The server has accepted a new connection from the same port. */
void lvs_control_stream_reset(struct lvs_control_stream *t);
/* Takes over the replacements of another director; NULL: it has made none.  Ignores a sum older than ours. */
void lvs_control_stream_restore(struct lvs_control_stream *t, const struct lvs_seq *sum);
/* Read a segment of the client... */
void lvs_control_stream_command(struct lvs_control_stream *t, const struct lvs_helper *h,
				const struct lvs_control_stream_ends *e, const struct lvs_buf *buf, struct lvs_seg *s);
/* ...or of the server.  Afterwards t->splices says what is replaced in it. */
void lvs_control_stream_reply(struct lvs_control_stream *t, const struct lvs_helper *h,
			      const struct lvs_control_stream_ends *e, const struct lvs_buf *buf, struct lvs_seg *s);

#endif
