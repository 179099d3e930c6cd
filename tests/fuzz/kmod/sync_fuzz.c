// SPDX-License-Identifier: GPL-2.0-or-later
/* Datagrams for a backup of the synchronisation daemon.  An accepted record can be written again. */
#include "kernel_shim.h"

#include "lib/state.c"
#include "lib/tcp_segment.c"
#include "sync/wire.c"

int lvs_fail_alloc;
unsigned long lvs_steps;
void (*lvs_test_grace)(void);

static void want(bool ok)
{
	if (!ok)
		abort();
}

static bool inside(const char *text, u32 len, const u8 *data, size_t size)
{
	return !len || ((const u8 *)text >= data && (const u8 *)text + len <= data + size);
}

static void again(const struct lvs_sync_record *r)
{
	struct lvs_sync_record copy;
	struct lvs_sync_reader in;
	struct lvs_sync_msg m;
	u8 data[LVS_SYNC_LEAST];

	lvs_sync_begin(&m, data, sizeof(data));
	want(lvs_sync_add(&m, r));
	lvs_sync_end(&m, 1, 0);
	want(lvs_sync_open(&in, data, m.len, 1) == LVS_SYNC_GOOD);
	want(lvs_sync_next(&in, &copy) == 1);
	want(copy.flags == r->flags && copy.state == r->state && copy.key_len == r->key_len &&
	     !memcmp(&copy.caddr, &r->caddr, 48));
	want(copy.has_source == r->has_source && !memcmp(&copy.source, &r->source, sizeof(r->source)));
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
	struct lvs_sync_record r;
	struct lvs_sync_reader in;
	int more, n = 0;
	u8 *whole;

	if (size < LVS_SYNC_HEADER || size > 0xffff)
		return 0;
	/* The header right: most changes would end there. */
	whole = malloc(size);
	memcpy(whole, data, size);
	whole[0] = 0;
	lvs_put16(whole + 2, (u32)size);
	whole[5] = LVS_SYNC_VERSION;
	want(lvs_sync_open(&in, whole, (u32)size, 0) == LVS_SYNC_GOOD);
	while ((more = lvs_sync_next(&in, &r)) > 0) {
		want(inside(r.key, r.key_len, whole, size) && inside(r.engine, r.engine_len, whole, size));
		want(r.state < LVS_MAX_STATES && (r.flags & IP_VS_CONN_F_FWD_MASK) < IP_VS_CONN_F_BYPASS);
		want(!r.has_source || ntohs(r.source.port) >= LVS_PORT_FIRST || ntohs(r.cport) < LVS_PORT_FIRST);
		want(!r.has_source || (ntohs(r.source.port) >= LVS_LOW_PORT_FIRST && r.source.proxy <= LVS_PROXY_VERSIONS));
		again(&r);
		n++;
	}
	want(n + (int)in.skipped <= LVS_SYNC_COUNT);
	free(whole);
	return 0;
}
