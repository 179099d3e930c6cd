/* SPDX-License-Identifier: GPL-2.0 */
/* The lines of the files under /proc/net: pure, also built in user space. */
#ifndef LVS_CTL_PROC_FORMAT_H
#define LVS_CTL_PROC_FORMAT_H

#include "lib/estimator.h"
#include "lib/htable.h"
#include "lib/keys.h"

enum {
	LVS_LINE = 256,		/* room for any line */
	LVS_STATUS = 48 * (LVS_HTABLE_LENGTHS + 2),
};

struct lvs_proc_service {
	const struct lvs_svc_key *key;
	const char *sched;
	u32 flags;		/* IP_VS_SVC_F_* */
	u32 timeout;		/* jiffies, as stock IPVS prints it */
	u32 netmask;
};

struct lvs_proc_end {
	u16 af;
	__be16 port;
	union nf_inet_addr addr;
};

struct lvs_proc_dest {
	struct lvs_proc_end end;
	u32 fwd;
	int weight, active, inactive;
};

struct lvs_proc_conn {
	u16 proto;
	const char *state;
	struct lvs_proc_end client, virtual, real;
	u32 expires;
	bool synced;		/* received from another director */
};

/* Each writes one line without a newline, and returns its length. */
int lvs_proc_service(char *line, const struct lvs_proc_service *s);
int lvs_proc_dest(char *line, const struct lvs_proc_dest *d);
int lvs_proc_conn(char *line, const struct lvs_proc_conn *c);
/* Also prints the origin: LOCAL or SYNC. */
int lvs_proc_conn_sync(char *line, const struct lvs_proc_conn *c);
/* Prints the source of full NAT, and no expiry time. */
int lvs_proc_conn_fullnat(char *line, const struct lvs_proc_conn *c, const struct lvs_proc_end *source);
/*
 * Writes the lines of ip_vs_status for one table, with newlines; at most LVS_STATUS characters.
 * @what is "Conn" or "Service".
 */
int lvs_proc_table_status(char *text, const char *what, const struct lvs_htable_stats *s);
/* Five numbers; @head, of at most 15 characters, is put in front. */
int lvs_proc_counts(char *line, const char *head, const struct lvs_counts *c);

#endif
