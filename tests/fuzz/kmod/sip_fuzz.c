// SPDX-License-Identifier: GPL-2.0-or-later
/* Datagrams for the persistence engine of SIP. */
#include "kernel_shim.h"

#include "helper/sip.c"

int lvs_fail_alloc;
unsigned long lvs_steps;
void (*lvs_test_grace)(void);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
	const char *id = NULL;
	u32 len = lvs_sip_call_id((const char *)data, (u32)size, &id), i;

	if (!len)
		return 0;
	if (len > LVS_PE_KEY_MAX || id < (const char *)data || id + len >= (const char *)data + size)
		abort();
	for (i = 0; i < len; i++)
		if (id[i] <= ' ' || id[i] > '~')
			abort();
	return 0;
}
