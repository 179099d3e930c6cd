// SPDX-License-Identifier: GPL-2.0
/*
 * The netlink family LVSD_IPVS, which reports changes to its listeners.
 * uapi/lvsd_ipvs.h describes the messages.
 */
#include <linux/module.h>

#include "ctl/ext.h"
#include "ctl/genl_parse.h"

static bool lvs_events_ready __read_mostly;

static const u32 lvs_event_codes[] = {
	[LVS_EV_SERVICE_ADDED] = LVSD_IPVS_EVENT_SERVICE_ADDED,
	[LVS_EV_SERVICE_CHANGED] = LVSD_IPVS_EVENT_SERVICE_CHANGED,
	[LVS_EV_SERVICE_REMOVED] = LVSD_IPVS_EVENT_SERVICE_REMOVED,
	[LVS_EV_DEST_ADDED] = LVSD_IPVS_EVENT_SERVER_ADDED,
	[LVS_EV_DEST_CHANGED] = LVSD_IPVS_EVENT_SERVER_CHANGED,
	[LVS_EV_DEST_REMOVED] = LVSD_IPVS_EVENT_SERVER_REMOVED,
	[LVS_EV_CONFIG_CHANGED] = LVSD_IPVS_EVENT_CONFIG_CHANGED,
	[LVS_EV_ZEROED] = LVSD_IPVS_EVENT_ZEROED,
};

static int lvs_fill_event_service(struct sk_buff *skb, enum lvs_event what,
				  const struct lvs_service *svc)
{
	struct nlattr *nest;

	if (what == LVS_EV_SERVICE_ADDED || what == LVS_EV_SERVICE_CHANGED)
		return lvs_fill_service(skb, LVSD_IPVS_ATTR_SERVICE, (struct lvs_service *)svc,
					false);
	nest = nla_nest_start_noflag(skb, LVSD_IPVS_ATTR_SERVICE);
	if (!nest || lvs_fill_key(skb, &svc->key))
		return -EMSGSIZE;
	nla_nest_end(skb, nest);
	return 0;
}

static int lvs_fill_event(struct sk_buff *skb, struct lvs_netns *ns, enum lvs_event what,
			  const struct lvs_service *svc, const struct lvs_dest *dest)
{
	void *hdr = genlmsg_put(skb, 0, 0, &lvs_event_family, 0, LVSD_IPVS_CMD_EVENT);

	if (!hdr ||
	    nla_put_u64_64bit(skb, LVSD_IPVS_ATTR_GENERATION, ns->genid, LVSD_IPVS_ATTR_PAD) ||
	    nla_put_u32(skb, LVSD_IPVS_ATTR_EVENT, lvs_event_codes[what]) ||
	    (svc && lvs_fill_event_service(skb, what, svc)) ||
	    (dest && lvs_fill_dest(skb, LVSD_IPVS_ATTR_SERVER, (struct lvs_dest *)dest, false)))
		return -EMSGSIZE;
	genlmsg_end(skb, hdr);
	return 0;
}

/* Tells the listeners that they have missed an event. */
static void lvs_event_lost(struct lvs_netns *ns)
{
	genl_set_err(&lvs_event_family, ns->net, 0, LVS_GROUP_EVENTS, ENOBUFS);
}

static void lvs_event_make(struct lvs_netns *ns, enum lvs_event what,
			   const struct lvs_service *svc, const struct lvs_dest *dest)
{
	struct lvs_held_events *held = ns->genl_priv;
	struct sk_buff *skb = nlmsg_new(NLMSG_DEFAULT_SIZE, GFP_KERNEL);

	if (skb && lvs_fill_event(skb, ns, what, svc, dest)) {
		nlmsg_free(skb);
		skb = NULL;
	}
	if (skb && held)
		__skb_queue_tail(&held->queue, skb);
	else if (skb)
		genlmsg_multicast_netns(&lvs_event_family, ns->net, skb, 0, LVS_GROUP_EVENTS, GFP_KERNEL);
	else if (held)
		held->lost = true;
	else
		lvs_event_lost(ns);
}

bool lvs_event_has_listeners(struct net *net, unsigned int group)
{
	return READ_ONCE(lvs_events_ready) && genl_has_listeners(&lvs_event_family, net, group);
}

void lvs_event_changed(struct lvs_netns *ns, enum lvs_event what,
		       const struct lvs_service *svc, const struct lvs_dest *dest)
{
	if (!ns->dying && lvs_event_has_listeners(ns->net, LVS_GROUP_EVENTS))
		lvs_event_make(ns, what, svc, dest);
}

void lvs_events_hold(struct lvs_netns *ns, struct lvs_held_events *held)
{
	__skb_queue_head_init(&held->queue);
	held->genid = ns->genid;
	held->lost = false;
	ns->genl_priv = held;
}

void lvs_events_release(struct lvs_netns *ns, bool send)
{
	struct lvs_held_events *held = ns->genl_priv;
	struct sk_buff *skb;

	ns->genl_priv = NULL;
	if (!send) {
		/* The changes were undone, and no listener saw them. */
		ns->genid = held->genid;
		__skb_queue_purge(&held->queue);
		return;
	}
	while ((skb = __skb_dequeue(&held->queue)))
		genlmsg_multicast_netns(&lvs_event_family, ns->net, skb, 0, LVS_GROUP_EVENTS, GFP_KERNEL);
	if (held->lost)
		lvs_event_lost(ns);
}

static int lvs_event_generation(struct sk_buff *skb, struct genl_info *info)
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
	hdr = genlmsg_put_reply(reply, info, &lvs_event_family, 0, LVSD_IPVS_CMD_GET_GENERATION);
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
	const struct lvs_synced *s = &ns->synced;
	const atomic_long_t *of[] = { &s->told, &s->lost, &s->heard, &s->unknown, &s->foreign, &s->broken };
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(of); i++)
		if (nla_put_u64_64bit(skb, LVSD_IPVS_ATTR_SYNC_TOLD + i, (u64)atomic_long_read(of[i]),
				      LVSD_IPVS_ATTR_PAD))
			return -EMSGSIZE;
	return lvs_event_fill_peers(skb, ns);
}

/* GET_LIMITS and GET_SYNC: one message with numbers. */
static int lvs_event_numbers(struct sk_buff *skb, struct genl_info *info)
{
	struct lvs_netns *ns = lvs_netns(genl_info_net(info));
	struct sk_buff *reply = nlmsg_new(NLMSG_DEFAULT_SIZE, GFP_KERNEL);
	u8 cmd = info->genlhdr->cmd;
	void *hdr;

	if (!reply)
		return -ENOMEM;
	hdr = genlmsg_put_reply(reply, info, &lvs_event_family, 0, cmd);
	if (!hdr || (cmd == LVSD_IPVS_CMD_GET_SYNC ? lvs_fill_sync(reply, ns) : lvs_fill_limits(reply, ns))) {
		nlmsg_free(reply);
		return -EMSGSIZE;
	}
	genlmsg_end(reply, hdr);
	return genlmsg_reply(reply, info);
}

static struct netlink_range_validation lvs_beat_intervals = { .min = 10, .max = 255000 };

static const struct nla_policy lvs_event_policy[LVSD_IPVS_ATTR_END] = {
	[LVSD_IPVS_ATTR_OWN_ADDRESS] = { .type = NLA_BINARY },
	[LVSD_IPVS_ATTR_PEER_ADDRESS] = { .type = NLA_BINARY },
	[LVSD_IPVS_ATTR_KEY] = { .type = NLA_BINARY },
	[LVSD_IPVS_ATTR_MULTICAST] = { .type = NLA_FLAG },
	[LVSD_IPVS_ATTR_BEAT_IFINDEX] = { .type = NLA_U32 },
	[LVSD_IPVS_ATTR_BEAT_ROUTER] = NLA_POLICY_MAX(NLA_U32, LVSD_IPVS_BEAT_IPV6 | 0xff),
	[LVSD_IPVS_ATTR_BEAT_PACKETS] = { .type = NLA_BINARY, .len = LVSD_IPVS_BEAT_MAX_SIZE },
	[LVSD_IPVS_ATTR_BEAT_MAC] = NLA_POLICY_ETH_ADDR,
	[LVSD_IPVS_ATTR_BEAT_INTERVAL] = NLA_POLICY_FULL_RANGE(NLA_U32, &lvs_beat_intervals),
	[LVSD_IPVS_ATTR_BEAT_LEASE] = { .type = NLA_U32 },
	[LVSD_IPVS_ATTR_VERDICT] = NLA_POLICY_EXACT_LEN(sizeof(struct lvsd_ipvs_verdict)),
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
static const struct genl_small_ops lvs_event_ops[] = {
	{ .cmd = LVSD_IPVS_CMD_GET_GENERATION, .flags = GENL_ADMIN_PERM,
	  .doit = lvs_event_generation },
	{ .cmd = LVSD_IPVS_CMD_GET_LIMITS, .flags = GENL_ADMIN_PERM, .doit = lvs_event_numbers },
	{ .cmd = LVSD_IPVS_CMD_GET_SYNC, .flags = GENL_ADMIN_PERM, .doit = lvs_event_numbers },
	{ .cmd = LVSD_IPVS_CMD_SET_PEERS, .flags = GENL_ADMIN_PERM, .doit = lvs_event_set_peers },
	{ .cmd = LVSD_IPVS_CMD_GET_FAST, .flags = GENL_ADMIN_PERM, .dumpit = lvs_event_dump_fast },
	{ .cmd = LVSD_IPVS_CMD_SET_HEALTH, .flags = GENL_ADMIN_PERM,
	  .doit = lvs_event_set_health },
	{ .cmd = LVSD_IPVS_CMD_GET_HEALTH, .flags = GENL_ADMIN_PERM,
	  .dumpit = lvs_event_dump_health },
	{ .cmd = LVSD_IPVS_CMD_BATCH, .flags = GENL_ADMIN_PERM,
	  .validate = GENL_DONT_VALIDATE_STRICT, .doit = lvs_event_batch },
	{ .cmd = LVSD_IPVS_CMD_SET_BEAT, .flags = GENL_ADMIN_PERM, .doit = lvs_beat_command },
	{ .cmd = LVSD_IPVS_CMD_GET_BEAT, .flags = GENL_ADMIN_PERM, .doit = lvs_beat_command },
	{ .cmd = LVSD_IPVS_CMD_DEL_BEAT, .flags = GENL_ADMIN_PERM, .doit = lvs_beat_command },
	{ .cmd = LVSD_IPVS_CMD_LATE_JOIN, .flags = GENL_ADMIN_PERM, .doit = lvs_event_join },
	{ .cmd = LVSD_IPVS_CMD_LATE_VERDICT, .doit = lvs_event_verdict },
};

#ifdef GENL_MCAST_CAP_NET_ADMIN
#define LVS_GROUP_FLAGS .flags = GENL_MCAST_CAP_NET_ADMIN
#else
#define LVS_GROUP_FLAGS
#endif

static const struct genl_multicast_group lvs_event_groups[] = {
	[LVS_GROUP_EVENTS] = { .name = LVSD_IPVS_GROUP_EVENTS, LVS_GROUP_FLAGS },
	[LVS_GROUP_HEALTH] = { .name = LVSD_IPVS_GROUP_HEALTH, LVS_GROUP_FLAGS },
};

struct genl_family lvs_event_family __ro_after_init = {
	.name = LVSD_IPVS_GENL_NAME,
	.version = LVSD_IPVS_GENL_VERSION,
	.maxattr = LVSD_IPVS_ATTR_END - 1,
	.policy = lvs_event_policy,
	.netnsok = true,
	.parallel_ops = true,
	.module = THIS_MODULE,
	.small_ops = lvs_event_ops,
	.n_small_ops = ARRAY_SIZE(lvs_event_ops),
	.resv_start_op = LVSD_IPVS_CMD_END,
	.mcgrps = lvs_event_groups,
	.n_mcgrps = ARRAY_SIZE(lvs_event_groups),
};

int lvs_event_init(void)
{
	int err = lvs_beat_init();

	if (err)
		return err;
	netlink_register_notifier(&lvs_event_sockets);
	err = genl_register_family(&lvs_event_family);
	if (!err) {
		WRITE_ONCE(lvs_events_ready, true);
		return 0;
	}
	netlink_unregister_notifier(&lvs_event_sockets);
	lvs_beat_exit();
	return err;
}

void lvs_event_exit(void)
{
	WRITE_ONCE(lvs_events_ready, false);
	genl_unregister_family(&lvs_event_family);
	netlink_unregister_notifier(&lvs_event_sockets);
	lvs_beat_exit();
}
