/* SPDX-License-Identifier: GPL-2.0 */
/* The kernel's SipHash-2-4, for whole words. */
#ifndef LVS_TEST_SIPHASH_H
#define LVS_TEST_SIPHASH_H

#include "lib/hash.h"

typedef struct {
	u64 key[2];
} siphash_key_t;

static inline u64 siphash(const void *data, size_t len, const siphash_key_t *key)
{
	u64 a = 0x736f6d6570736575ULL ^ key->key[0], b = 0x646f72616e646f6dULL ^ key->key[1];
	u64 c = 0x6c7967656e657261ULL ^ key->key[0], d = 0x7465646279746573ULL ^ key->key[1];
	size_t at;

	if (len % 8)
		abort();
	for (at = 0; at <= len; at += 8) {
		u64 word = at < len ? __le64_to_cpu(((const __le64 *)data)[at / 8]) : (u64)len << 56;

		d ^= word;
		LVS_SIPROUND(a, b, c, d);
		LVS_SIPROUND(a, b, c, d);
		a ^= word;
	}
	c ^= 0xff;
	for (at = 0; at < 4; at++)
		LVS_SIPROUND(a, b, c, d);
	return a ^ b ^ c ^ d;
}

#endif
