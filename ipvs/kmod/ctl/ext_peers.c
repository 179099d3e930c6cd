// SPDX-License-Identifier: GPL-2.0
/* SET_PEERS, and the peers in GET_SYNC, of the family LVSD_IPVS: uapi/lvsd_ipvs.h. */
#include "ctl/ext_peers.h"
#include "sync/peers.h"

static int lvs_peers_addr_len(u16 af)
{
	return af == AF_INET ? sizeof(struct in_addr) : sizeof(struct in6_addr);
}

/* False: @attr is not a unicast address of family @af. */
static bool lvs_peers_parse_addr(const struct nlattr *attr, u16 af, union nf_inet_addr *addr)
{
	if (nla_len(attr) != lvs_peers_addr_len(af))
		return false;
	memcpy(addr, nla_data(attr), (size_t)lvs_peers_addr_len(af));
	if (af == AF_INET)
		return addr->ip && !ipv4_is_multicast(addr->ip) && !ipv4_is_lbcast(addr->ip);
	return !ipv6_addr_any(&addr->in6) && !ipv6_addr_is_multicast(&addr->in6) && !ipv6_addr_v4mapped(&addr->in6);
}

static int lvs_peers_parse(struct genl_info *info, struct lvs_peers_cfg *cfg)
{
	const struct nlattr *own = info->attrs[LVSD_IPVS_ATTR_OWN_ADDRESS], *key = info->attrs[LVSD_IPVS_ATTR_KEY], *a;
	int left;

	if (!own)
		return key || info->attrs[LVSD_IPVS_ATTR_PEER_ADDRESS] ? -EINVAL : 0;
	cfg->af = nla_len(own) == sizeof(struct in_addr) ? AF_INET : AF_INET6;
	if (!lvs_peers_parse_addr(own, cfg->af, &cfg->own) || (key && nla_len(key) != LVS_PEERS_KEY))
		return -EINVAL;
	if (cfg->af == AF_INET6 && !lvs_ipv6_enabled())
		return -EAFNOSUPPORT;
	cfg->multicast = info->attrs[LVSD_IPVS_ATTR_MULTICAST];
	cfg->has_key = key;
	if (key)
		memcpy(cfg->key, nla_data(key), LVS_PEERS_KEY);
	if (info->attrs[LVSD_IPVS_ATTR_SHARES] && info->attrs[LVSD_IPVS_ATTR_OWN_RANK]) {
		cfg->shares = (u8)nla_get_u32(info->attrs[LVSD_IPVS_ATTR_SHARES]);
		cfg->own_rank = (u8)nla_get_u32(info->attrs[LVSD_IPVS_ATTR_OWN_RANK]);
		if (cfg->own_rank >= cfg->shares)
			return -EINVAL;
	}
	nlmsg_for_each_attr(a, info->nlhdr, GENL_HDRLEN, left) {
		union nf_inet_addr addr = {};

		if (nla_type(a) == LVSD_IPVS_ATTR_PEER_RANK && cfg->n)
			cfg->of[cfg->n - 1].rank = (u8)nla_get_u32(a);
		if (nla_type(a) != LVSD_IPVS_ATTR_PEER_ADDRESS)
			continue;
		if (cfg->n == LVS_PEERS_MAX)
			return -E2BIG;
		if (!lvs_peers_parse_addr(a, cfg->af, &addr) || nf_inet_addr_cmp(&addr, &cfg->own) ||
		    lvs_peers_cfg_has(cfg, &addr))
			return -EINVAL;
		cfg->of[cfg->n++] = (struct lvs_peer_state){ .addr = addr, .rank = LVS_NO_RANK };
	}
	return 0;
}

int lvs_ext_set_peers(struct sk_buff *skb, struct genl_info *info)
{
	struct lvs_peers_cfg cfg = {};
	int err = lvs_peers_parse(info, &cfg) ?: lvs_peers_set(lvs_netns(genl_info_net(info)), &cfg);

	memzero_explicit(cfg.key, sizeof(cfg.key));
	return err;
}

static int lvs_fill_peer(struct sk_buff *skb, u16 af, const struct lvs_peer_state *peer)
{
	struct nlattr *nest = nla_nest_start(skb, LVSD_IPVS_ATTR_PEER);

	if (!nest || nla_put(skb, LVSD_IPVS_ATTR_PEER_ADDRESS, lvs_peers_addr_len(af), &peer->addr) ||
	    (peer->is_up && nla_put_flag(skb, LVSD_IPVS_ATTR_PEER_UP)) ||
	    (peer->is_whole && nla_put_flag(skb, LVSD_IPVS_ATTR_PEER_WHOLE)) ||
	    nla_put_u32(skb, LVSD_IPVS_ATTR_PEER_THERE, peer->there) ||
	    nla_put_u32(skb, LVSD_IPVS_ATTR_PEER_HERE, peer->here) ||
	    nla_put_u64_64bit(skb, LVSD_IPVS_ATTR_PEER_REPEATS, peer->repeats, LVSD_IPVS_ATTR_PAD))
		return -EMSGSIZE;
	nla_nest_end(skb, nest);
	return 0;
}

int lvs_ext_fill_peers(struct sk_buff *skb, struct lvs_netns *ns)
{
	struct lvs_peers_cfg cfg;
	u32 i;

	lvs_peers_get(ns, &cfg);
	if ((cfg.af && nla_put(skb, LVSD_IPVS_ATTR_OWN_ADDRESS, lvs_peers_addr_len(cfg.af), &cfg.own)) ||
	    (cfg.has_key && nla_put_flag(skb, LVSD_IPVS_ATTR_HAS_KEY)) ||
	    (cfg.multicast && nla_put_flag(skb, LVSD_IPVS_ATTR_MULTICAST)) ||
	    nla_put_u64_64bit(skb, LVSD_IPVS_ATTR_SYNC_FORGED, (u64)atomic_long_read(&ns->synced.forged),
			      LVSD_IPVS_ATTR_PAD) ||
	    nla_put_u64_64bit(skb, LVSD_IPVS_ATTR_SYNC_OLD, (u64)atomic_long_read(&ns->synced.old), LVSD_IPVS_ATTR_PAD))
		return -EMSGSIZE;
	for (i = 0; i < cfg.n; i++)
		if (lvs_fill_peer(skb, cfg.af, &cfg.of[i]))
			return -EMSGSIZE;
	return 0;
}
