/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Both directions of a control connection with a helper: segments in, expected connections
 * and replacements out.  Pure: also built in user space.
 */
#ifndef LVS_TALK_H
#define LVS_TALK_H

#include "lvs_helper.h"
#include "lvs_parse.h"

struct lvs_talk {
	spinlock_t lock;		/* the owner's */
	struct lvs_line command, reply;
	struct lvs_splices splices;	/* in replies */
	__be16 cport, vport;		/* the owner's: of the connection that is expected */
};

/* A TCP segment. */
struct lvs_seg {
	u32 seq;			/* of the first byte */
	u32 fresh;			/* of the first byte that was not read before */
	u32 header;			/* length */
	u32 data, len;			/* offset and length of the bytes */
	u8 flags;
};

/* The ends of the control connection, and who is told of data connections. */
struct lvs_talk_ends {
	u8 af;
	const __be32 *client, *server, *virt;
	void *arg;
	/* The server waits at @port.  Returns the port of the virtual address that leads there:
	 * the same, or another if it @may differ; 0: none. */
	u16 (*server_waits)(void *arg, u16 port, bool may);
	/* The client waits at @port for the server. */
	void (*client_waits)(void *arg, u16 port);
};

/* False: not a whole header. */
bool lvs_seg_parse(const struct lvs_buf *buf, const struct lvs_pkt *pkt, struct lvs_seg *s);
/* The client uses its port for a new connection. */
void lvs_talk_reset(struct lvs_talk *t);
/* Another director tells its replacements; NULL: it has made none.  An earlier sum than ours is ignored. */
void lvs_talk_hear(struct lvs_talk *t, const struct lvs_seq *sum);
/* Read a segment of the client... */
void lvs_talk_command(struct lvs_talk *t, const struct lvs_helper *h, const struct lvs_talk_ends *e,
		      const struct lvs_buf *buf, struct lvs_seg *s);
/* ...or of the server.  Afterwards t->splices says what is replaced in it. */
void lvs_talk_reply(struct lvs_talk *t, const struct lvs_helper *h, const struct lvs_talk_ends *e,
		    const struct lvs_buf *buf, struct lvs_seg *s);

#endif
