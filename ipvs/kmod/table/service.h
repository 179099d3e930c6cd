/* SPDX-License-Identifier: GPL-2.0 */
/* Finds, adds, edits and removes services; the timeouts and table sizes of a namespace. */
#ifndef LVS_TABLE_SERVICE_H
#define LVS_TABLE_SERVICE_H

#include "table/objects.h"

/* [rcu] NULL when absent. */
struct lvs_service *lvs_service_find(struct lvs_netns *ns, const struct lvs_svc_key *key);
/*
 * [config] Errors: -EEXIST, -ENOENT (scheduler, PE), -EINVAL (IPv6 prefix), -ENOMEM, -ENOPROTOOPT
 * (the module is being unloaded), or an error of the scheduler.
 */
int lvs_service_add(struct lvs_netns *ns, const struct lvs_svc_key *key,
		    const struct lvs_svc_cfg *cfg, struct lvs_service **out);
/* [config] The same errors except -EEXIST.  A failure leaves the service unchanged. */
int lvs_service_edit(struct lvs_service *svc, const struct lvs_svc_cfg *cfg);
/* [config] Its persistence engine; "" if it has none. */
const char *lvs_service_pe(const struct lvs_service *svc);
/* Validates @cfg as add and edit do, and changes nothing.  May sleep. */
int lvs_service_validate(u16 af, const struct lvs_svc_cfg *cfg);
/* [config] @svc must not be used afterwards. */
void lvs_service_del(struct lvs_service *svc);
/* [config] Deletes all services. */
void lvs_flush(struct lvs_netns *ns);
/*
 * [rcu] The first service with an id >= *id, in order of creation; *id becomes
 * the id to go on with.  Survives any change in between.  NULL at the end.
 */
struct lvs_service *lvs_service_next(struct lvs_netns *ns, u32 *id);

struct lvs_service *lvs_service_for(struct lvs_netns *ns, u16 af, u32 fwmark, u16 proto,
				    const __be32 *addr, __be16 port);	/* [packet] */

/* [rcu] The service that has the templates of the persistent service @svc.  That is @svc, unless it shares those of another. */
struct lvs_service *lvs_session_owner(struct lvs_service *svc);

/* [config] Allocates the expiry lists; call it before the first connection. */
int lvs_timers_alloc(struct lvs_netns *ns);
/* [config] Is there a server of another family than its service? */
bool lvs_has_mixed_families(struct lvs_netns *ns);
/* [config] Sizes the tables at once for this many services, dests and NAT dests.  All 0: no more are expected. */
void lvs_tables_reserve(struct lvs_netns *ns, u32 services, u32 dests, u32 nat);
/* [config] conn_lfactor or svc_lfactor was written. */
void lvs_lfactor_update(struct lvs_netns *ns);
/* For listings; may sleep.  The result is all 0 while the table is unused. */
void lvs_service_table_stats(struct lvs_netns *ns, struct lvs_htable_stats *shape);

struct lvs_timeouts {
	int tcp, tcp_fin, udp;		/* seconds */
};
/* [config] 0 keeps a value; -EINVAL (nothing changed) if negative or above LVS_MAX_TIMEOUT. */
int lvs_timeouts_set(struct lvs_netns *ns, const struct lvs_timeouts *t);
void lvs_timeouts_get(struct lvs_netns *ns, struct lvs_timeouts *t);

#endif
