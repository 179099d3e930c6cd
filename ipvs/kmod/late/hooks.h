/* SPDX-License-Identifier: GPL-2.0 */
/* The functions of late binding that the packet path calls.  All functions are [packet]. */
#ifndef LVS_LATE_HOOKS_H
#define LVS_LATE_HOOKS_H

#include "conn/conn_table.h"
#include "conn/context.h"

/* A packet without a connection.  True: late binding has consumed it. */
bool lvs_late_consumes(struct lvs_ctx *x);
/* A packet from the server of @cp, which has full NAT and is not published.  The caller drops it. */
void lvs_late_answered(struct lvs_ctx *x, const struct lvs_conn *cp);
/* An ICMP error "unreachable", for such a connection or with @cp NULL.  True: it is about our SYN to a server; drop it. */
bool lvs_late_unreachable(struct lvs_ctx *x, const struct lvs_pkt *quoted, const struct lvs_conn *cp);
/* Shifts a reply of a connection with LVS_CONN_LATE.  False: drop it. */
bool lvs_late_reply(struct lvs_ctx *x, struct lvs_conn *cp);

/* A packet without a connection.  True: it is from or for a transparent socket, and *@verdict is its verdict. */
bool lvs_divert_segment(struct lvs_ctx *x, unsigned int *verdict);
/* An ICMP error without a connection.  True: it is for a transparent socket, and was consumed. */
bool lvs_divert_error(struct lvs_ctx *x, const struct lvs_pkt *quoted);

#endif
