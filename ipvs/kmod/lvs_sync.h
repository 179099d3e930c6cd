/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The synchronisation daemon: a master tells its connections to a multicast group, and a backup
 * makes connections from what it hears there.  A namespace may be both at once.
 *
 * Telling.  A connection is told when its client has completed the handshake, when it is no longer
 * in use, and in between now and then while packets come.  lvs_conn.c calls the functions below at
 * these times; no other packet does anything for it.  The first record leaves at once.  Records
 * that come while a datagram of the same tick has left go together with the next tick.
 *
 * There are no threads.  Work items send and receive, one for each port (sync_ports).
 *
 * lvs_sync_wire.h has the datagrams.  lvs_sync.c tells, lvs_sync_hear.c hears, and
 * lvs_sync_daemon.c starts and stops both.
 */
#ifndef LVS_SYNC_H
#define LVS_SYNC_H

#include "lvs_private.h"
#include "lvs_sync_wire.h"

struct socket;

struct lvs_sync_buf {
	struct list_head list;
	struct lvs_sync_msg msg;
	u8 data[];
};

/* One port. */
struct lvs_sync_lane {
	struct lvs_sync *sync;
	struct socket *sock;
	struct delayed_work work;
	/* Only a master has these. */
	spinlock_t lock;
	bool armed;			/* the work will look */
	u32 n_full;
	struct lvs_sync_buf *filling;	/* or NULL */
	struct list_head full;
	unsigned long sent;		/* jiffies */
	/* Only a backup has these. */
	u8 *data;
};

/* A daemon: master or backup. */
struct lvs_sync {
	struct lvs_netns *ns;
	struct lvs_sync_cfg cfg;
	int ifindex;
	u32 n_lanes;			/* a power of two */
	struct lvs_sync_lane lanes[];
};

/* -------- lvs_sync.c */
void lvs_sync_send_run(struct work_struct *work);
/* Where the datagrams go; returns the length of the address. */
int lvs_sync_addr(const struct lvs_sync_lane *lane, struct sockaddr_storage *to);

/* -------- lvs_sync_hear.c */
void lvs_sync_hear_run(struct work_struct *work);

#endif
