/* SPDX-License-Identifier: GPL-2.0 */
/* Numbers in network order, at any alignment.  Pure. */
#ifndef LVS_LIB_BYTES_H
#define LVS_LIB_BYTES_H

#include "lib/kernel.h"

static inline void lvs_put16(u8 *to, u32 value)
{
	to[0] = (u8)(value >> 8);
	to[1] = (u8)value;
}

static inline void lvs_put32(u8 *to, u32 value)
{
	lvs_put16(to, value >> 16);
	lvs_put16(to + 2, value);
}

static inline u32 lvs_get16(const u8 *from)
{
	return (u32)from[0] << 8 | from[1];
}

static inline u32 lvs_get32(const u8 *from)
{
	return lvs_get16(from) << 16 | lvs_get16(from + 2);
}

#endif
