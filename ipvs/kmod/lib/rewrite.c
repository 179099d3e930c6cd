// SPDX-License-Identifier: GPL-2.0
#include "lib/rewrite.h"

static u32 lvs_fold(u64 sum)
{
	sum = (sum & 0xffffffff) + (sum >> 32);
	sum = (sum & 0xffff) + ((sum >> 16) & 0xffff) + (sum >> 32);
	sum = (sum & 0xffff) + (sum >> 16);
	sum = (sum & 0xffff) + (sum >> 16);
	return (u32)sum;
}

/* One's complement sum of the 16-bit halves of @n words. */
static u64 lvs_sum_words(const __be32 *addr, unsigned int n)
{
	u64 sum = 0;

	while (n--)
		sum += (__force u32)*addr++;
	return sum;
}

/*
 * RFC 1624: HC' = ~(~HC + ~m + m').  The delta is ~m + m', folded.  One's complement sums do not
 * depend on byte order, so nothing is swapped.
 */
struct lvs_delta lvs_delta_make(int af, const __be32 *oa, __be16 op,
				const __be32 *na, __be16 np)
{
	unsigned int n = af == AF_INET ? 1 : 4;
	u32 from = lvs_fold(lvs_sum_words(oa, n)), to = lvs_fold(lvs_sum_words(na, n));
	u32 addr = lvs_fold((u64)(~from & 0xffff) + to);
	u32 port = (~(__force u32)op & 0xffff) + (__force u32)np;
	struct lvs_delta d;

	d.addr = (__force __sum16)addr;
	d.l4 = (__force __sum16)lvs_fold((u64)addr + port);
	return d;
}

struct lvs_delta lvs_delta_add(struct lvs_delta a, struct lvs_delta b)
{
	a.addr = (__force __sum16)lvs_fold((__force u32)a.addr + (__force u32)b.addr);
	a.l4 = (__force __sum16)lvs_fold((__force u32)a.l4 + (__force u32)b.l4);
	return a;
}

struct lvs_delta lvs_delta_invert(struct lvs_delta d)
{
	d.addr = (__force __sum16)(~(__force u32)d.addr & 0xffff);
	d.l4 = (__force __sum16)(~(__force u32)d.l4 & 0xffff);
	return d;
}
