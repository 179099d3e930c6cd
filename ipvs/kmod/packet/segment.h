/* SPDX-License-Identifier: GPL-2.0 */
/* TCP segments that the module makes itself.  All functions are [packet]. */
#ifndef LVS_PACKET_SEGMENT_H
#define LVS_PACKET_SEGMENT_H

#include "conn/context.h"
#include "lib/tcp_segment.h"

/* An untracked packet with @s and its s->len octets at @data, which our hooks skip.  NULL: there is no memory. */
struct sk_buff *lvs_segment_skb(u8 af, const __be32 *from, __be16 sport, const __be32 *to, __be16 dport,
				const struct lvs_segment *s, const u8 *data);
/* Sends such a packet.  It must have a route. */
void lvs_segment_send(struct net *net, u8 af, struct sk_buff *skb);
/* Answers the segment of @x with @s, which has no data. */
void lvs_segment_answer(const struct lvs_ctx *x, const struct lvs_segment *s);
/* Answers the segment of @x as a closed port does. */
void lvs_segment_refuse(const struct lvs_ctx *x);

#endif
