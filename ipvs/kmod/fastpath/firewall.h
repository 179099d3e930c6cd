/* SPDX-License-Identifier: GPL-2.0 */
/* Permits: lvsd has judged the firewall, and lets the flows of a server skip it. */
#ifndef LVS_FASTPATH_FIREWALL_H
#define LVS_FASTPATH_FIREWALL_H

#include "fastpath/fastpath.h"
#include "table/objects.h"

/* Voids all permits and ends all ways.  Any context. */
void lvs_firewall_changed(struct lvs_fast *f);
/* [config] Voids all permits unless they were given for this number of hooks and the present sysctls. */
void lvs_firewall_update(struct lvs_fast *f, u32 hooks);
/* Subscribes to the changes of nftables, unless that is done.  May sleep; not under ns->lock. */
int lvs_firewall_listen(struct lvs_fast *f);
/* [config] Sends FIREWALL_CHANGED if a program waits for it and it is due. */
void lvs_firewall_notify(struct lvs_fast *f);
/* [config] Call it before the permits for @serial are written.  -ESTALE: they would be void. */
int lvs_firewall_accept(struct lvs_fast *f, u32 serial);

/* Any context. */
bool lvs_firewall_permits(const struct lvs_fast *f, const struct lvs_dest *dest);
/* [packet] Does the permit of its server cover @cp? */
bool lvs_firewall_covers(struct lvs_fast *f, const struct lvs_service *svc, const struct lvs_conn *cp);

#endif
