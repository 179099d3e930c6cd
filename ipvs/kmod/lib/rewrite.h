/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The prepared rewrite of a NAT'ed connection: which address and port of a packet
 * to replace, the new values, and how much each checksum changes.  It is computed
 * once, when the connection is made.  Every hook can apply it to a packet's
 * headers, in both directions.  For replies, the checksums change by the
 * complement.
 */
#ifndef LVS_LIB_REWRITE_H
#define LVS_LIB_REWRITE_H

#include "lib/kernel.h"

struct lvs_delta {
	__sum16 addr;		/* addresses only: the IPv4 header's sum */
	__sum16 l4;		/* addresses and port: the transport's */
};

/* From (@oa, @op) to (@na, @np). */
struct lvs_delta lvs_delta_make(int af, const __be32 *oa, __be16 op,
				const __be32 *na, __be16 np);
/* Both changes. */
struct lvs_delta lvs_delta_add(struct lvs_delta a, struct lvs_delta b);
struct lvs_delta lvs_delta_invert(struct lvs_delta d);
/* A checksum field moved by a delta.  @udp: a result of 0 is sent as 0xffff. */
static __always_inline __sum16 lvs_sum_move(__sum16 sum, __sum16 delta, bool udp)
{
	u32 s = (~(__force u32)sum & 0xffff) + (__force u32)delta;

	s = (s & 0xffff) + (s >> 16);
	s = ~s & 0xffff;
	if (udp && !s)
		s = 0xffff;
	return (__force __sum16)s;
}

#endif
