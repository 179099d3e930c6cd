/* SPDX-License-Identifier: GPL-2.0 */
/* A service may take a range of ports, and may share the sessions of another service.  uapi/lvsd_ipvs.h has the contract. */
#ifndef LVS_TABLE_PORT_SET_H
#define LVS_TABLE_PORT_SET_H

#include "table/objects.h"

/* [config] Gives @svc the range and the sessions of @cfg.  It cannot fail. */
void lvs_port_set_fill(struct lvs_service *svc, const struct lvs_svc_cfg *cfg);
/* [config] Takes both away from @svc, which is about to be freed. */
void lvs_port_set_clear(struct lvs_service *svc);
/* [config] Has @svc the range and the sessions of @cfg? */
bool lvs_port_set_equals(const struct lvs_service *svc, const struct lvs_svc_cfg *cfg);
/* [config] The key of the service whose sessions @svc shares.  It is all 0 if there is none. */
const struct lvs_svc_key *lvs_service_sessions(const struct lvs_service *svc);

/* [rcu] A service with a range that has this port; or NULL. */
struct lvs_service *lvs_range_find(struct lvs_netns *ns, u16 af, u16 proto, const __be32 *addr, __be16 port);

#endif
