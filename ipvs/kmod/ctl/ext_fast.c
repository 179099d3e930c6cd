// SPDX-License-Identifier: GPL-2.0
/* GET_FAST: what the fast path does for each service, and the checksum of its scheduler. */
#include "ctl/ext_fast.h"
#include "ctl/genl_dump.h"
#include "ctl/genl_family.h"
#include "fastpath/watch.h"
#include "table/service.h"

static int lvs_fill_fast(struct sk_buff *skb, struct lvs_service *svc)
{
	struct nlattr *nest = nla_nest_start_noflag(skb, LVSD_IPVS_ATTR_SERVICE);
	u32 checksum = lvs_sched_checksum(&svc->pool);
	struct lvs_fast_report report;

	if (!nest || lvs_fill_key(skb, &svc->key))
		return -EMSGSIZE;
	nla_nest_end(skb, nest);
	if (checksum && nla_put_u32(skb, LVSD_IPVS_ATTR_CHECKSUM, checksum))
		return -EMSGSIZE;
	lvs_fast_report(svc, &report);
	if (report.blocker && nla_put_string(skb, LVSD_IPVS_ATTR_FAST_BLOCKER, report.blocker))
		return -EMSGSIZE;
	return nla_put_u32(skb, LVSD_IPVS_ATTR_FAST_MODE, report.mode) ?:
	       nla_put_u32(skb, LVSD_IPVS_ATTR_FAST_PACKETS, report.packets);
}

static int lvs_dump_fast(struct sk_buff *skb, struct netlink_callback *cb, struct lvs_service *svc)
{
	void *hdr = genlmsg_put(skb, NETLINK_CB(cb->skb).portid, cb->nlh->nlmsg_seq, &lvs_ext_family,
				NLM_F_MULTI, LVSD_IPVS_CMD_GET_FAST);

	if (!hdr)
		return -EMSGSIZE;
	if (lvs_fill_fast(skb, svc)) {
		genlmsg_cancel(skb, hdr);
		return -EMSGSIZE;
	}
	genlmsg_end(skb, hdr);
	return 0;
}

/* cb->args[0]: the id of the service to go on with. */
int lvs_ext_dump_fast(struct sk_buff *skb, struct netlink_callback *cb)
{
	struct lvs_netns *ns = lvs_netns(sock_net(skb->sk));
	u32 next = (u32)cb->args[0];
	struct lvs_service *svc;

	mutex_lock(&ns->lock);
	while ((svc = lvs_service_next(ns, &next)) && !lvs_dump_fast(skb, cb, svc)) {
		cb->args[0] = next;
		cond_resched();
	}
	mutex_unlock(&ns->lock);
	return (int)skb->len;
}
