/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Shared by the files of the control plane: parses requests, and writes objects
 * into messages.
 */
#ifndef LVS_CTL_GENL_PARSE_H
#define LVS_CTL_GENL_PARSE_H

#include "lib/keys.h"

#include <net/netlink.h>

struct lvs_netns;
struct lvs_service;
struct lvs_dest;
struct genl_info;
struct netlink_callback;

/* -------- genl_parse.c: pure, also built in user space */

/* The policy for the top level of a request.  The family also announces it. */
extern const struct nla_policy lvs_cmd_policy[IPVS_CMD_ATTR_MAX + 1];

/* -EINVAL or -EAFNOSUPPORT.  If @cfg is NULL, only the key is parsed. */
int lvs_parse_service(const struct nlattr *nest, struct lvs_svc_key *key,
		      struct lvs_svc_cfg *cfg);
/* @af is the service's; key->af is never 0 afterwards. */
int lvs_parse_dest(const struct nlattr *nest, u16 af, struct lvs_dest_key *key,
		   struct lvs_dest_cfg *cfg);

struct lvs_daemon {
	u32 state;			/* IP_VS_STATE_* */
	bool have_ifname, have_id;
	struct lvs_sync_cfg cfg;
};
int lvs_parse_daemon(const struct nlattr *nest, struct lvs_daemon *d);
/* Defined by genl.c in the kernel, and by the test in user space. */
bool lvs_ipv6_enabled(void);

#ifdef __KERNEL__
/* -------- genl.c */
extern struct genl_family lvs_genl_family;

/* -------- genl_dump.c; the fillers are [config], -EMSGSIZE when full */
int lvs_fill_key(struct sk_buff *skb, const struct lvs_svc_key *key);
int lvs_fill_service(struct sk_buff *skb, int attr, struct lvs_service *svc, bool stats);
int lvs_fill_dest(struct sk_buff *skb, int attr, struct lvs_dest *dest, bool stats);
int lvs_genl_get_service(struct sk_buff *skb, struct genl_info *info);
int lvs_genl_dump_services(struct sk_buff *skb, struct netlink_callback *cb);
int lvs_genl_dump_dests(struct sk_buff *skb, struct netlink_callback *cb);
int lvs_genl_dump_daemons(struct sk_buff *skb, struct netlink_callback *cb);

#endif

#endif
