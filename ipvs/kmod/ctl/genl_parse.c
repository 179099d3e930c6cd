// SPDX-License-Identifier: GPL-2.0
/*
 * Parses requests of the netlink family IPVS.  It is as tolerant as clients
 * expect: it ignores unknown attributes, integers may be longer than needed,
 * addresses may be shorter, and nested attributes need no NLA_F_NESTED flag.
 */
#include "ctl/genl_parse.h"
#include "lib/proxy_header.h"
#include "uapi/lvsd_ipvs.h"

const struct nla_policy lvs_cmd_policy[IPVS_CMD_ATTR_MAX + 1] = {
	[IPVS_CMD_ATTR_SERVICE] = { .type = NLA_NESTED },
	[IPVS_CMD_ATTR_DEST] = { .type = NLA_NESTED },
	[IPVS_CMD_ATTR_DAEMON] = { .type = NLA_NESTED },
	[IPVS_CMD_ATTR_TIMEOUT_TCP] = { .type = NLA_U32 },
	[IPVS_CMD_ATTR_TIMEOUT_TCP_FIN] = { .type = NLA_U32 },
	[IPVS_CMD_ATTR_TIMEOUT_UDP] = { .type = NLA_U32 },
};

static const struct nla_policy lvs_svc_policy[LVSD_IPVS_SVC_ATTR_END] = {
	[IPVS_SVC_ATTR_AF] = { .type = NLA_U16 },
	[IPVS_SVC_ATTR_PROTOCOL] = { .type = NLA_U16 },
	[IPVS_SVC_ATTR_ADDR] = { .type = NLA_BINARY, .len = sizeof(union nf_inet_addr) },
	[IPVS_SVC_ATTR_PORT] = { .type = NLA_U16 },
	[IPVS_SVC_ATTR_FWMARK] = { .type = NLA_U32 },
	[IPVS_SVC_ATTR_SCHED_NAME] = { .type = NLA_NUL_STRING,
				       .len = IP_VS_SCHEDNAME_MAXLEN - 1 },
	[IPVS_SVC_ATTR_FLAGS] = { .type = NLA_BINARY, .len = sizeof(struct ip_vs_flags) },
	[IPVS_SVC_ATTR_TIMEOUT] = { .type = NLA_U32 },
	[IPVS_SVC_ATTR_NETMASK] = { .type = NLA_U32 },
	[IPVS_SVC_ATTR_STATS] = { .type = NLA_NESTED },
	[IPVS_SVC_ATTR_PE_NAME] = { .type = NLA_NUL_STRING, .len = IP_VS_PENAME_MAXLEN },
	[LVSD_IPVS_SVC_ATTR_LAST_PORT] = { .type = NLA_U16 },
	[LVSD_IPVS_SVC_ATTR_SESSIONS] = { .type = NLA_NESTED },
};

static const struct nla_policy lvs_dest_policy[LVSD_IPVS_DEST_ATTR_END] = {
	[IPVS_DEST_ATTR_ADDR] = { .type = NLA_BINARY, .len = sizeof(union nf_inet_addr) },
	[IPVS_DEST_ATTR_PORT] = { .type = NLA_U16 },
	[IPVS_DEST_ATTR_FWD_METHOD] = { .type = NLA_U32 },
	[IPVS_DEST_ATTR_WEIGHT] = { .type = NLA_U32 },
	[IPVS_DEST_ATTR_U_THRESH] = { .type = NLA_U32 },
	[IPVS_DEST_ATTR_L_THRESH] = { .type = NLA_U32 },
	[IPVS_DEST_ATTR_ACTIVE_CONNS] = { .type = NLA_U32 },
	[IPVS_DEST_ATTR_INACT_CONNS] = { .type = NLA_U32 },
	[IPVS_DEST_ATTR_PERSIST_CONNS] = { .type = NLA_U32 },
	[IPVS_DEST_ATTR_STATS] = { .type = NLA_NESTED },
	[IPVS_DEST_ATTR_ADDR_FAMILY] = { .type = NLA_U16 },
	[IPVS_DEST_ATTR_TUN_TYPE] = { .type = NLA_U8 },
	[IPVS_DEST_ATTR_TUN_PORT] = { .type = NLA_U16 },
	[IPVS_DEST_ATTR_TUN_FLAGS] = { .type = NLA_U16 },
	[LVSD_IPVS_DEST_ATTR_SOURCES] = { .type = NLA_BINARY, .len = LVSD_IPVS_MAX_SOURCES * sizeof(union nf_inet_addr) },
	[LVSD_IPVS_DEST_ATTR_PROXY] = { .type = NLA_U32 },
	[LVSD_IPVS_DEST_ATTR_IDLE_TIMEOUT] = { .type = NLA_U32 },
};

static const struct nla_policy lvs_daemon_policy[IPVS_DAEMON_ATTR_MAX + 1] = {
	[IPVS_DAEMON_ATTR_STATE] = { .type = NLA_U32 },
	[IPVS_DAEMON_ATTR_MCAST_IFN] = { .type = NLA_NUL_STRING,
					 .len = IP_VS_IFNAME_MAXLEN - 1 },
	[IPVS_DAEMON_ATTR_SYNC_ID] = { .type = NLA_U32 },
	[IPVS_DAEMON_ATTR_SYNC_MAXLEN] = { .type = NLA_U16 },
	[IPVS_DAEMON_ATTR_MCAST_GROUP] = { .type = NLA_U32 },
	[IPVS_DAEMON_ATTR_MCAST_GROUP6] = { .len = sizeof(struct in6_addr) },
	[IPVS_DAEMON_ATTR_MCAST_PORT] = { .type = NLA_U16 },
	[IPVS_DAEMON_ATTR_MCAST_TTL] = { .type = NLA_U8 },
};

static bool lvs_family_known(u16 af)
{
	return af == AF_INET || (af == AF_INET6 && lvs_ipv6_enabled());
}

/* Pads a short address with zeros.  For IPv4, ignores all but the first four bytes. */
static void lvs_get_addr(const struct nlattr *attr, u16 af, union nf_inet_addr *addr)
{
	memset(addr, 0, sizeof(*addr));
	nla_memcpy(addr, attr, af == AF_INET ? sizeof(addr->ip) : sizeof(*addr));
}

static int lvs_parse_svc_cfg(struct nlattr *const *tb, struct lvs_svc_cfg *cfg)
{
	struct ip_vs_flags flags = {};

	if (!tb[IPVS_SVC_ATTR_SCHED_NAME] || !tb[IPVS_SVC_ATTR_FLAGS] ||
	    !tb[IPVS_SVC_ATTR_TIMEOUT] || !tb[IPVS_SVC_ATTR_NETMASK])
		return -EINVAL;
	memset(cfg, 0, sizeof(*cfg));
	nla_memcpy(&flags, tb[IPVS_SVC_ATTR_FLAGS], sizeof(flags));
	cfg->flags = flags.flags;
	cfg->flags_mask = flags.mask;
	cfg->timeout = nla_get_u32(tb[IPVS_SVC_ATTR_TIMEOUT]);
	cfg->netmask = nla_get_u32(tb[IPVS_SVC_ATTR_NETMASK]);
	nla_strscpy(cfg->sched, tb[IPVS_SVC_ATTR_SCHED_NAME], sizeof(cfg->sched));
	if (tb[IPVS_SVC_ATTR_PE_NAME])
		nla_strscpy(cfg->pe, tb[IPVS_SVC_ATTR_PE_NAME], sizeof(cfg->pe));
	return 0;
}

/* Fills @tb, which has LVSD_IPVS_SVC_ATTR_END elements, with the attributes of @nest. */
static int lvs_parse_svc_key(const struct nlattr *nest, struct nlattr **tb, struct lvs_svc_key *key)
{
	if (!nest || nla_parse_nested_deprecated(tb, LVSD_IPVS_SVC_ATTR_END - 1, nest, lvs_svc_policy, NULL))
		return -EINVAL;
	if (!tb[IPVS_SVC_ATTR_AF])
		return -EINVAL;
	if (!tb[IPVS_SVC_ATTR_FWMARK] && (!tb[IPVS_SVC_ATTR_PORT] || !tb[IPVS_SVC_ATTR_PROTOCOL] ||
					  !tb[IPVS_SVC_ATTR_ADDR]))
		return -EINVAL;
	memset(key, 0, sizeof(*key));
	key->af = nla_get_u16(tb[IPVS_SVC_ATTR_AF]);
	if (!lvs_family_known(key->af))
		return -EAFNOSUPPORT;
	if (tb[IPVS_SVC_ATTR_FWMARK]) {
		key->fwmark = nla_get_u32(tb[IPVS_SVC_ATTR_FWMARK]);
		/* Mark 0 has always meant this: TCP, no address, port 0. */
		if (!key->fwmark)
			key->proto = IPPROTO_TCP;
	} else {
		key->proto = nla_get_u16(tb[IPVS_SVC_ATTR_PROTOCOL]);
		key->port = nla_get_be16(tb[IPVS_SVC_ATTR_PORT]);
		lvs_get_addr(tb[IPVS_SVC_ATTR_ADDR], key->af, &key->addr);
	}
	return 0;
}

static int lvs_parse_port_set(struct nlattr *const *tb, const struct lvs_svc_key *key, struct lvs_svc_cfg *cfg)
{
	const struct nlattr *last_port = tb[LVSD_IPVS_SVC_ATTR_LAST_PORT], *sessions = tb[LVSD_IPVS_SVC_ATTR_SESSIONS];
	struct nlattr *inner[LVSD_IPVS_SVC_ATTR_END];

	if ((last_port || sessions) && !key->port)
		return -EINVAL;
	if (last_port) {
		cfg->last_port = ntohs(nla_get_be16(last_port));
		if (cfg->last_port <= ntohs(key->port))
			return -EINVAL;
	}
	if (!sessions)
		return 0;
	if (lvs_parse_svc_key(sessions, inner, &cfg->sessions))
		return -EINVAL;
	return cfg->sessions.af == key->af && cfg->sessions.port ? 0 : -EINVAL;
}

int lvs_parse_service(const struct nlattr *nest, struct lvs_svc_key *key,
		      struct lvs_svc_cfg *cfg)
{
	struct nlattr *tb[LVSD_IPVS_SVC_ATTR_END];
	int err = lvs_parse_svc_key(nest, tb, key);

	if (err || !cfg)
		return err;
	return lvs_parse_svc_cfg(tb, cfg) ?: lvs_parse_port_set(tb, key, cfg);
}

static int lvs_parse_sources(struct nlattr *const *tb, struct lvs_dest_cfg *cfg)
{
	const struct nlattr *sources = tb[LVSD_IPVS_DEST_ATTR_SOURCES], *proxy = tb[LVSD_IPVS_DEST_ATTR_PROXY];

	if ((sources && !nla_len(sources)) || (proxy && nla_get_u32(proxy) - 1 >= LVS_PROXY_VERSIONS))
		return -EINVAL;
	if (sources) {
		cfg->sources = nla_data(sources);
		cfg->sources_size = (u16)nla_len(sources);
	}
	if (proxy)
		cfg->proxy = (u8)nla_get_u32(proxy);
	return 0;
}

static int lvs_parse_dest_cfg(struct nlattr *const *tb, struct lvs_dest_cfg *cfg)
{
	enum { MAX_IDLE_TIMEOUT = 2000000 };	/* seconds; as jiffies they fit an s32 */

	if (!tb[IPVS_DEST_ATTR_FWD_METHOD] || !tb[IPVS_DEST_ATTR_WEIGHT] ||
	    !tb[IPVS_DEST_ATTR_U_THRESH] || !tb[IPVS_DEST_ATTR_L_THRESH])
		return -EINVAL;
	memset(cfg, 0, sizeof(*cfg));
	cfg->fwd = nla_get_u32(tb[IPVS_DEST_ATTR_FWD_METHOD]);
	cfg->weight = (int)nla_get_u32(tb[IPVS_DEST_ATTR_WEIGHT]);
	cfg->u_threshold = nla_get_u32(tb[IPVS_DEST_ATTR_U_THRESH]);
	cfg->l_threshold = nla_get_u32(tb[IPVS_DEST_ATTR_L_THRESH]);
	if (tb[IPVS_DEST_ATTR_TUN_TYPE])
		cfg->tun_type = nla_get_u8(tb[IPVS_DEST_ATTR_TUN_TYPE]);
	if (tb[IPVS_DEST_ATTR_TUN_PORT])
		cfg->tun_port = nla_get_be16(tb[IPVS_DEST_ATTR_TUN_PORT]);
	if (tb[IPVS_DEST_ATTR_TUN_FLAGS])
		cfg->tun_flags = nla_get_u16(tb[IPVS_DEST_ATTR_TUN_FLAGS]);
	if (tb[LVSD_IPVS_DEST_ATTR_IDLE_TIMEOUT]) {
		cfg->idle_timeout = nla_get_u32(tb[LVSD_IPVS_DEST_ATTR_IDLE_TIMEOUT]);
		if (!cfg->idle_timeout || cfg->idle_timeout > MAX_IDLE_TIMEOUT)
			return -EINVAL;
	}
	return lvs_parse_sources(tb, cfg);
}

int lvs_parse_dest(const struct nlattr *nest, u16 af, struct lvs_dest_key *key,
		   struct lvs_dest_cfg *cfg)
{
	struct nlattr *tb[LVSD_IPVS_DEST_ATTR_END];
	int err;

	if (!nest ||
	    nla_parse_nested_deprecated(tb, LVSD_IPVS_DEST_ATTR_END - 1, nest, lvs_dest_policy, NULL))
		return -EINVAL;
	if (!tb[IPVS_DEST_ATTR_ADDR] || !tb[IPVS_DEST_ATTR_PORT])
		return -EINVAL;
	memset(key, 0, sizeof(*key));
	if (tb[IPVS_DEST_ATTR_ADDR_FAMILY])
		key->af = nla_get_u16(tb[IPVS_DEST_ATTR_ADDR_FAMILY]);
	if (!key->af)
		key->af = af;
	key->port = nla_get_be16(tb[IPVS_DEST_ATTR_PORT]);
	lvs_get_addr(tb[IPVS_DEST_ATTR_ADDR], key->af, &key->addr);
	if (cfg) {
		err = lvs_parse_dest_cfg(tb, cfg);
		if (err)
			return err;
	}
	return lvs_family_known(key->af) ? 0 : -EAFNOSUPPORT;
}

int lvs_parse_daemon(const struct nlattr *nest, struct lvs_daemon *d)
{
	struct nlattr *tb[IPVS_DAEMON_ATTR_MAX + 1];
	struct lvs_sync_cfg *cfg = &d->cfg;

	if (!nest ||
	    nla_parse_nested_deprecated(tb, IPVS_DAEMON_ATTR_MAX, nest, lvs_daemon_policy, NULL))
		return -EINVAL;
	if (!tb[IPVS_DAEMON_ATTR_STATE])
		return -EINVAL;
	memset(d, 0, sizeof(*d));
	d->state = nla_get_u32(tb[IPVS_DAEMON_ATTR_STATE]);
	d->have_id = tb[IPVS_DAEMON_ATTR_SYNC_ID];
	if (d->have_id)
		cfg->id = nla_get_u32(tb[IPVS_DAEMON_ATTR_SYNC_ID]);
	if (tb[IPVS_DAEMON_ATTR_MCAST_IFN]) {
		d->have_ifname = true;
		nla_strscpy(cfg->ifname, tb[IPVS_DAEMON_ATTR_MCAST_IFN], sizeof(cfg->ifname));
	}
	if (tb[IPVS_DAEMON_ATTR_SYNC_MAXLEN])
		cfg->maxlen = nla_get_u16(tb[IPVS_DAEMON_ATTR_SYNC_MAXLEN]);
	if (tb[IPVS_DAEMON_ATTR_MCAST_PORT])
		cfg->port = nla_get_u16(tb[IPVS_DAEMON_ATTR_MCAST_PORT]);
	if (tb[IPVS_DAEMON_ATTR_MCAST_TTL])
		cfg->ttl = nla_get_u8(tb[IPVS_DAEMON_ATTR_MCAST_TTL]);
	if (tb[IPVS_DAEMON_ATTR_MCAST_GROUP]) {
		cfg->group_af = AF_INET;
		lvs_get_addr(tb[IPVS_DAEMON_ATTR_MCAST_GROUP], AF_INET, &cfg->group);
	} else if (tb[IPVS_DAEMON_ATTR_MCAST_GROUP6]) {
		cfg->group_af = AF_INET6;
		lvs_get_addr(tb[IPVS_DAEMON_ATTR_MCAST_GROUP6], AF_INET6, &cfg->group);
	}
	return 0;
}
