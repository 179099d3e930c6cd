/* SPDX-License-Identifier: GPL-2.0 */
/* Parses the requests of the netlink family IPVS.  Pure: also built in user space. */
#ifndef LVS_CTL_GENL_PARSE_H
#define LVS_CTL_GENL_PARSE_H

#include "lib/keys.h"

#include <net/netlink.h>

/* The policy for the top level of a request.  The family also announces it. */
extern const struct nla_policy lvs_cmd_policy[IPVS_CMD_ATTR_MAX + 1];

/* -EINVAL or -EAFNOSUPPORT.  If @cfg is NULL, only the key is parsed. */
int lvs_parse_service(const struct nlattr *nest, struct lvs_svc_key *key,
		      struct lvs_svc_cfg *cfg);
/* @af is the service's; key->af is never 0 afterwards.  cfg->sources points into @nest. */
int lvs_parse_dest(const struct nlattr *nest, u16 af, struct lvs_dest_key *key,
		   struct lvs_dest_cfg *cfg);

struct lvs_daemon {
	u32 state;			/* IP_VS_STATE_* */
	bool have_ifname, have_id;
	struct lvs_sync_cfg cfg;
};
int lvs_parse_daemon(const struct nlattr *nest, struct lvs_daemon *d);

#endif
