// SPDX-License-Identifier: GPL-2.0
/*
 * Our extension, the netlink family LVSD_IPVS: its table of commands, and the commands that only read
 * counters.  uapi/lvsd_ipvs.h describes the messages.
 */
#include <linux/module.h>

#include "ctl/ext.h"
#include "ctl/ext_batch.h"
#include "ctl/ext_events.h"
#include "ctl/ext_fast.h"
#include "ctl/ext_health.h"
#include "ctl/ext_late.h"
#include "ctl/ext_peers.h"
#include "ctl/genl_family.h"
#include "vrrp_tx.h"

static int lvs_ext_generation(struct sk_buff *skb, struct genl_info *info)
{
	struct lvs_netns *ns = lvs_netns(genl_info_net(info));
	struct sk_buff *reply = nlmsg_new(NLMSG_DEFAULT_SIZE, GFP_KERNEL);
	void *hdr;
	u64 genid;

	if (!reply)
		return -ENOMEM;
	mutex_lock(&ns->lock);
	genid = ns->genid;
	mutex_unlock(&ns->lock);
	hdr = genlmsg_put_reply(reply, info, &lvs_ext_family, 0, LVSD_IPVS_CMD_GET_GENERATION);
	if (!hdr ||
	    nla_put_u64_64bit(reply, LVSD_IPVS_ATTR_GENERATION, genid, LVSD_IPVS_ATTR_PAD)) {
		nlmsg_free(reply);
		return -EMSGSIZE;
	}
	genlmsg_end(reply, hdr);
	return genlmsg_reply(reply, info);
}

static int lvs_fill_limits(struct sk_buff *skb, struct lvs_netns *ns)
{
	const struct lvs_pressure *p = &ns->pressure;

	return nla_put_u32(skb, LVSD_IPVS_ATTR_CONNECTIONS, (u32)atomic_read(&ns->n_conns)) ?:
	       nla_put_u32(skb, LVSD_IPVS_ATTR_CONN_MAX, lvs_conn_max(ns)) ?:
	       nla_put_u64_64bit(skb, LVSD_IPVS_ATTR_REFUSED, (u64)atomic_long_read(&p->refused),
				 LVSD_IPVS_ATTR_PAD) ?:
	       nla_put_u64_64bit(skb, LVSD_IPVS_ATTR_DISPLACED,
				 (u64)atomic_long_read(&p->displaced), LVSD_IPVS_ATTR_PAD) ?:
	       nla_put_u64_64bit(skb, LVSD_IPVS_ATTR_DELAYED, (u64)atomic_long_read(&p->delayed),
				 LVSD_IPVS_ATTR_PAD);
}

static int lvs_fill_sync(struct sk_buff *skb, struct lvs_netns *ns)
{
	const struct lvs_sync_counters *s = &ns->synced;
	const atomic_long_t *of[] = { &s->sent, &s->lost, &s->received, &s->unknown, &s->foreign, &s->broken };
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(of); i++)
		if (nla_put_u64_64bit(skb, LVSD_IPVS_ATTR_SYNC_TOLD + i, (u64)atomic_long_read(of[i]),
				      LVSD_IPVS_ATTR_PAD))
			return -EMSGSIZE;
	return lvs_ext_fill_peers(skb, ns);
}

/* GET_LIMITS and GET_SYNC: one message with numbers. */
static int lvs_ext_counters(struct sk_buff *skb, struct genl_info *info)
{
	struct lvs_netns *ns = lvs_netns(genl_info_net(info));
	struct sk_buff *reply = nlmsg_new(NLMSG_DEFAULT_SIZE, GFP_KERNEL);
	u8 cmd = info->genlhdr->cmd;
	void *hdr;

	if (!reply)
		return -ENOMEM;
	hdr = genlmsg_put_reply(reply, info, &lvs_ext_family, 0, cmd);
	if (!hdr || (cmd == LVSD_IPVS_CMD_GET_SYNC ? lvs_fill_sync(reply, ns) : lvs_fill_limits(reply, ns))) {
		nlmsg_free(reply);
		return -EMSGSIZE;
	}
	genlmsg_end(reply, hdr);
	return genlmsg_reply(reply, info);
}

static int lvs_ext_vrrp_tx(struct sk_buff *skb, struct genl_info *info)
{
	return lvs_vrrp_tx_command(&lvs_ext_family, info);
}

static struct netlink_range_validation lvs_vrrp_tx_intervals = { .min = 10, .max = 255000 };

static const struct nla_policy lvs_ext_policy[LVSD_IPVS_ATTR_END] = {
	[LVSD_IPVS_ATTR_OWN_ADDRESS] = { .type = NLA_BINARY },
	[LVSD_IPVS_ATTR_PEER_ADDRESS] = { .type = NLA_BINARY },
	[LVSD_IPVS_ATTR_KEY] = { .type = NLA_BINARY },
	[LVSD_IPVS_ATTR_MULTICAST] = { .type = NLA_FLAG },
	[LVSD_IPVS_ATTR_SHARES] = NLA_POLICY_MAX(NLA_U32, LVS_SHARES_MAX),
	[LVSD_IPVS_ATTR_OWN_RANK] = NLA_POLICY_MAX(NLA_U32, LVS_SHARES_MAX - 1),
	[LVSD_IPVS_ATTR_PEER_RANK] = NLA_POLICY_MAX(NLA_U32, LVS_SHARES_MAX - 1),
	[LVSD_IPVS_ATTR_BEAT_IFINDEX] = { .type = NLA_U32 },
	[LVSD_IPVS_ATTR_BEAT_ROUTER] = NLA_POLICY_MAX(NLA_U32, LVSD_IPVS_BEAT_IPV6 | 0xff),
	[LVSD_IPVS_ATTR_BEAT_PACKETS] = { .type = NLA_BINARY, .len = LVSD_IPVS_BEAT_MAX_SIZE },
	[LVSD_IPVS_ATTR_BEAT_MAC] = NLA_POLICY_ETH_ADDR,
	[LVSD_IPVS_ATTR_BEAT_INTERVAL] = NLA_POLICY_FULL_RANGE(NLA_U32, &lvs_vrrp_tx_intervals),
	[LVSD_IPVS_ATTR_BEAT_LEASE] = { .type = NLA_U32 },
	[LVSD_IPVS_ATTR_VERDICT] = NLA_POLICY_EXACT_LEN(sizeof(struct lvsd_ipvs_verdict)),
	[LVSD_IPVS_ATTR_FIREWALL_SERIAL] = { .type = NLA_U32 },
	[LVSD_IPVS_ATTR_PERMIT_PORTS] = { .type = NLA_U64 },
	[LVSD_IPVS_ATTR_PERMIT] = NLA_POLICY_EXACT_LEN(sizeof(struct lvsd_ipvs_permit)),
	[LVSD_IPVS_ATTR_SERVICE] = { .type = NLA_NESTED },
	[LVSD_IPVS_ATTR_SERVER] = { .type = NLA_NESTED },
	[LVSD_IPVS_ATTR_SERVICE_SET] = { .type = NLA_NESTED },
	[LVSD_IPVS_ATTR_SERVICE_REPLACE] = { .type = NLA_NESTED },
	[LVSD_IPVS_ATTR_SERVICE_SERVERS] = { .type = NLA_NESTED },
	[LVSD_IPVS_ATTR_SERVICE_DEL] = { .type = NLA_NESTED },
	[LVSD_IPVS_ATTR_EXPECT] = { .type = NLA_U64 },
	[LVSD_IPVS_ATTR_BURST] = { .type = NLA_U32 },
	[LVSD_IPVS_ATTR_PAUSE] = { .type = NLA_U32 },
};

/* A batch has the same nested attributes as IPVS, and they are validated as leniently. */
static const struct genl_small_ops lvs_ext_ops[] = {
	{ .cmd = LVSD_IPVS_CMD_GET_GENERATION, .flags = GENL_ADMIN_PERM,
	  .doit = lvs_ext_generation },
	{ .cmd = LVSD_IPVS_CMD_GET_LIMITS, .flags = GENL_ADMIN_PERM, .doit = lvs_ext_counters },
	{ .cmd = LVSD_IPVS_CMD_GET_SYNC, .flags = GENL_ADMIN_PERM, .doit = lvs_ext_counters },
	{ .cmd = LVSD_IPVS_CMD_SET_PEERS, .flags = GENL_ADMIN_PERM, .doit = lvs_ext_set_peers },
	{ .cmd = LVSD_IPVS_CMD_GET_FAST, .flags = GENL_ADMIN_PERM, .dumpit = lvs_ext_dump_fast },
	{ .cmd = LVSD_IPVS_CMD_GET_FIREWALL, .flags = GENL_ADMIN_PERM, .doit = lvs_ext_get_firewall },
	{ .cmd = LVSD_IPVS_CMD_SET_PERMITS, .flags = GENL_ADMIN_PERM,
	  .validate = GENL_DONT_VALIDATE_STRICT, .doit = lvs_ext_set_permits },
	{ .cmd = LVSD_IPVS_CMD_SET_HEALTH, .flags = GENL_ADMIN_PERM,
	  .doit = lvs_ext_set_health },
	{ .cmd = LVSD_IPVS_CMD_GET_HEALTH, .flags = GENL_ADMIN_PERM,
	  .dumpit = lvs_ext_dump_health },
	{ .cmd = LVSD_IPVS_CMD_BATCH, .flags = GENL_ADMIN_PERM,
	  .validate = GENL_DONT_VALIDATE_STRICT, .doit = lvs_ext_batch },
	{ .cmd = LVSD_IPVS_CMD_SET_BEAT, .flags = GENL_ADMIN_PERM, .doit = lvs_ext_vrrp_tx },
	{ .cmd = LVSD_IPVS_CMD_GET_BEAT, .flags = GENL_ADMIN_PERM, .doit = lvs_ext_vrrp_tx },
	{ .cmd = LVSD_IPVS_CMD_DEL_BEAT, .flags = GENL_ADMIN_PERM, .doit = lvs_ext_vrrp_tx },
	{ .cmd = LVSD_IPVS_CMD_LATE_JOIN, .flags = GENL_ADMIN_PERM, .doit = lvs_ext_late_join },
	{ .cmd = LVSD_IPVS_CMD_LATE_VERDICT, .doit = lvs_ext_late_verdict },
};

int lvs_ext_init(void)
{
	int err = lvs_vrrp_tx_init();

	if (err)
		return err;
	netlink_register_notifier(&lvs_ext_socket_notifier);
	lvs_ext_family.policy = lvs_ext_policy;
	lvs_ext_family.small_ops = lvs_ext_ops;
	lvs_ext_family.n_small_ops = ARRAY_SIZE(lvs_ext_ops);
	err = genl_register_family(&lvs_ext_family);
	if (!err) {
		WRITE_ONCE(lvs_ext_registered, true);
		return 0;
	}
	netlink_unregister_notifier(&lvs_ext_socket_notifier);
	lvs_vrrp_tx_exit();
	return err;
}

void lvs_ext_exit(void)
{
	WRITE_ONCE(lvs_ext_registered, false);
	genl_unregister_family(&lvs_ext_family);
	netlink_unregister_notifier(&lvs_ext_socket_notifier);
	lvs_vrrp_tx_exit();
}
