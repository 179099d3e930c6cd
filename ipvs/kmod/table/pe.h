/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Persistence engines: a module extracts a key from a datagram (ip_vs_pe_sip.ko: the Call-ID).
 * Packets with the same key go to the same server, even from different client ports.
 */
#ifndef LVS_TABLE_PE_H
#define LVS_TABLE_PE_H

#include "lib/kernel.h"

enum { LVS_PE_KEY_MAX = IP_VS_PEDATA_MAXLEN };

struct module;

struct lvs_pe {
	const char *name;
	struct module *owner;
	/*
	 * The key of a datagram's @len bytes: *@key points into them.  Returns its length, 1 to
	 * LVS_PE_KEY_MAX printable characters without a space; 0: there is none.  Pure.
	 */
	u32 (*find)(const char *data, u32 len, const char **key);
};

/* May sleep.  One engine at a time: -EBUSY. */
int lvs_pe_register(const struct lvs_pe *pe);
void lvs_pe_unregister(const struct lvs_pe *pe);

/* May sleep, and may load the engine's module.  NULL: there is no such engine. */
const struct lvs_pe *lvs_pe_get(const char *name);
void lvs_pe_put(const struct lvs_pe *pe);	/* accepts NULL */

#endif
