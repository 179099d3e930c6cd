// SPDX-License-Identifier: GPL-2.0
/* The messages of late binding: LATE_JOIN, LATE_QUESTION and LATE_VERDICT. */
#include "ctl/ext_late.h"
#include "ctl/genl_family.h"
#include "late/late.h"

static int lvs_ext_late_ask(struct lvs_netns *ns, u32 port, const struct lvsd_ipvs_question *q, const u8 *data, u32 len)
{
	struct sk_buff *skb = genlmsg_new(nla_total_size(sizeof(*q)) + nla_total_size((int)len), GFP_ATOMIC | __GFP_NOWARN);
	void *hdr = skb ? genlmsg_put(skb, port, 0, &lvs_ext_family, 0, LVSD_IPVS_CMD_LATE_QUESTION) : NULL;

	if (!hdr || nla_put(skb, LVSD_IPVS_ATTR_QUESTION, sizeof(*q), q) ||
	    nla_put(skb, LVSD_IPVS_ATTR_DATA, (int)len, data)) {
		nlmsg_free(skb);
		return -ENOMEM;
	}
	genlmsg_end(skb, hdr);
	return genlmsg_unicast(ns->net, skb, port);
}

int lvs_ext_late_join(struct sk_buff *skb, struct genl_info *info)
{
	struct lvs_netns *ns = lvs_netns(genl_info_net(info));
	int err;

	mutex_lock(&ns->lock);
	err = lvs_late_join(ns, info->snd_portid, lvs_ext_late_ask);
	mutex_unlock(&ns->lock);
	return err;
}

int lvs_ext_late_verdict(struct sk_buff *skb, struct genl_info *info)
{
	const struct nlattr *verdict = info->attrs[LVSD_IPVS_ATTR_VERDICT];

	return verdict ? lvs_late_verdict(lvs_netns(genl_info_net(info)), info->snd_portid, nla_data(verdict)) : -EINVAL;
}

static int lvs_ext_socket_closed(struct notifier_block *block, unsigned long event, void *arg)
{
	const struct netlink_notify *socket = arg;

	if (event == NETLINK_URELEASE && socket->protocol == NETLINK_GENERIC)
		lvs_late_leave(lvs_netns(socket->net), socket->portid);
	return NOTIFY_DONE;
}

struct notifier_block lvs_ext_socket_notifier = { .notifier_call = lvs_ext_socket_closed };
