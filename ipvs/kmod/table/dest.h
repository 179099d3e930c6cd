/* SPDX-License-Identifier: GPL-2.0 */
/* Finds, adds, edits and removes the real servers of a service. */
#ifndef LVS_TABLE_DEST_H
#define LVS_TABLE_DEST_H

#include "lib/parse.h"
#include "table/objects.h"

/* [rcu] */
struct lvs_dest *lvs_dest_find(struct lvs_service *svc, const struct lvs_dest_key *key);
/*
 * [config] Checks in stock's order: -EAFNOSUPPORT, -EINVAL (family against
 * service and method or while a daemon runs, threshold, GUE port 0, full NAT), -ERANGE (weight, thresholds),
 * -EEXIST, -EINVAL (address not unicast or local), -ENOMEM, the scheduler's.
 */
int lvs_dest_add(struct lvs_service *svc, const struct lvs_dest_key *key,
		 const struct lvs_dest_cfg *cfg);
/* [config] the same checks, -ENOENT instead of -EEXIST. */
int lvs_dest_edit(struct lvs_service *svc, const struct lvs_dest_key *key,
		  const struct lvs_dest_cfg *cfg);
/*
 * [config] Returns the error that adding or editing the dest would give, and changes nothing.
 * @svc is NULL if the service @svc_key does not exist yet.
 */
int lvs_dest_validate(struct lvs_netns *ns, struct lvs_service *svc, const struct lvs_svc_key *svc_key,
		   const struct lvs_dest_key *key, const struct lvs_dest_cfg *cfg);
/* [config] Adds a dest that has passed lvs_dest_validate() and is not in @svc yet. */
int lvs_dest_add_new(struct lvs_service *svc, const struct lvs_dest_key *key,
		     const struct lvs_dest_cfg *cfg);
/* Its settings for full NAT, or NULL. */
static inline struct lvs_sources *lvs_dest_sources(const struct lvs_dest *dest)
{
	return rcu_dereference_protected(dest->sources, lockdep_is_held(&dest->ns->lock));
}

/* [config] Does @dest have the source addresses and the PROXY version of @cfg? */
bool lvs_dest_has_sources(const struct lvs_dest *dest, const struct lvs_dest_cfg *cfg);
/* [config] Announces that @n dests are about to be added to @svc.  0 ends the announcement. */
void lvs_dests_reserve(struct lvs_service *svc, u32 n);
/* [config] -ENOENT. */
int lvs_dest_del(struct lvs_service *svc, const struct lvs_dest_key *key);
/*
 * [rcu] Newest first: the first dest with server.id < *id (start with U32_MAX);
 * *id becomes its id.  NULL at the end.
 */
struct lvs_dest *lvs_dest_next(struct lvs_service *svc, u32 *id);

/* [config] @dest is no longer a suspect, silent or dead. */
void lvs_dest_acquit(struct lvs_dest *dest);
/* [config] Moves @dest from @svc to the trash.  With @notify, notifies the scheduler. */
void lvs_dest_unlink(struct lvs_service *svc, struct lvs_dest *dest, bool notify);
void lvs_trash_work(struct work_struct *work);
void lvs_trash_flush(struct lvs_netns *ns);	/* when no connection is left */

/* [rcu] Is (addr, port) a NAT'ed server of ours? */
bool lvs_real_exists(struct lvs_netns *ns, u16 af, u8 proto, const __be32 *addr, __be16 port);
/* [rcu] Does @p go from a server with lvs_dest_is_all_active() to one of its source addresses? */
bool lvs_real_answers_all_active(struct lvs_netns *ns, const struct lvs_pkt *p);
/* [rcu] The server that may begin flows from this port, by LVSD_IPVS_SVC_F_SERVER_FIRST; or NULL.  @port is not 0. */
struct lvs_dest *lvs_real_find_sender(struct lvs_netns *ns, u16 af, u8 proto, const __be32 *addr, __be16 port);
/*
 * [rcu] The server of @svc that has the address of @dest; or NULL.  It has the port of @dest, or else each of the two has the
 * port of its service.
 */
struct lvs_dest *lvs_dest_counterpart(struct lvs_service *svc, struct lvs_dest *dest);
/* [config] The service of @dest gets this last port. */
void lvs_dest_set_range(struct lvs_dest *dest, u16 last_port);
/* [rcu] Like lvs_real_exists(), but returns the server, and only if its service has a persistence engine. */
struct lvs_dest *lvs_real_find_with_pe(struct lvs_netns *ns, u16 af, u8 proto, const __be32 *addr,
				       __be16 port);
/* Set or clear one of LVS_SERVER_*; true when it changed.  Any context. */
bool lvs_server_flag(struct lvs_server *s, u32 flag, bool on);
/* [packet] Updates the thresholds and the scheduler after a connection count of @dest has changed. */
void lvs_dest_counts(struct lvs_dest *dest, bool active, bool total);

/* [packet] Adds @by to the templates of @dest. */
static inline void lvs_dest_count_template(struct lvs_dest *dest, int by)
{
	atomic_add(by, &dest->server.templates);
	if (lvs_server_has_sessions(&dest->server))
		lvs_dest_counts(dest, true, false);
}

int lvs_dest_cache_init(void);
void lvs_dest_cache_exit(void);
int lvs_dest_tables_init(struct lvs_netns *ns);
void lvs_dest_tables_free(struct lvs_netns *ns);

#endif
