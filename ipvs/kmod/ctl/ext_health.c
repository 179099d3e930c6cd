// SPDX-License-Identifier: GPL-2.0
/* Servers that fail connections: messages to the group "health", and listings. */
#include "ctl/ext_events.h"
#include "ctl/ext_health.h"
#include "ctl/genl_dump.h"
#include "ctl/genl_family.h"
#include "table/service.h"

enum { LVS_BURST_MAX = 1000000, LVS_PAUSE_MAX = 3600000 };

static const u32 lvs_reasons[] = {
	[LVS_REFUSED] = LVSD_IPVS_REASON_REFUSED,
	[LVS_UNANSWERED] = LVSD_IPVS_REASON_UNANSWERED,
	[LVS_UNREACHABLE] = LVSD_IPVS_REASON_UNREACHABLE,
};

static int lvs_fill_health_key(struct sk_buff *skb, const struct lvs_dest *dest)
{
	const struct lvs_server *s = &dest->server;
	struct nlattr *nest = nla_nest_start_noflag(skb, LVSD_IPVS_ATTR_SERVICE);

	if (!nest || lvs_fill_key(skb, &dest->svc_key))
		return -EMSGSIZE;
	nla_nest_end(skb, nest);
	nest = nla_nest_start_noflag(skb, LVSD_IPVS_ATTR_SERVER);
	if (!nest || nla_put_u16(skb, IPVS_DEST_ATTR_ADDR_FAMILY, s->af) ||
	    nla_put(skb, IPVS_DEST_ATTR_ADDR, sizeof(s->addr), &s->addr) ||
	    nla_put_be16(skb, IPVS_DEST_ATTR_PORT, s->port))
		return -EMSGSIZE;
	nla_nest_end(skb, nest);
	return 0;
}

static int lvs_fill_count(struct sk_buff *skb, int attr, const atomic_t *count)
{
	return nla_put_u64_64bit(skb, attr, (u32)atomic_read(count), LVSD_IPVS_ATTR_PAD);
}

static int lvs_fill_health(struct sk_buff *skb, const struct lvs_dest *dest)
{
	const struct lvs_health *h = &dest->health;

	return lvs_fill_health_key(skb, dest) ?:
	       lvs_fill_count(skb, LVSD_IPVS_ATTR_SERVER_REFUSED, &h->refused) ?:
	       lvs_fill_count(skb, LVSD_IPVS_ATTR_SERVER_UNANSWERED, &h->unanswered) ?:
	       lvs_fill_count(skb, LVSD_IPVS_ATTR_SERVER_MOVED, &h->moved) ?:
	       nla_put_u32(skb, LVSD_IPVS_ATTR_STREAK, (u32)atomic_read(&h->streak));
}

void lvs_event_failed(const struct lvs_dest *dest, enum lvs_failure why)
{
	struct net *net = dest->ns->net;
	struct sk_buff *skb;
	void *hdr;

	if (!lvs_event_has_listeners(net, LVS_GROUP_HEALTH))
		return;
	skb = nlmsg_new(NLMSG_DEFAULT_SIZE, GFP_ATOMIC);
	hdr = skb ? genlmsg_put(skb, 0, 0, &lvs_ext_family, 0, LVSD_IPVS_CMD_HEALTH) : NULL;
	if (!hdr || lvs_fill_health(skb, dest) ||
	    nla_put_u32(skb, LVSD_IPVS_ATTR_REASON, lvs_reasons[why])) {
		nlmsg_free(skb);
		genl_set_err(&lvs_ext_family, net, 0, LVS_GROUP_HEALTH, ENOBUFS);
		return;
	}
	genlmsg_end(skb, hdr);
	genlmsg_multicast_netns(&lvs_ext_family, net, skb, 0, LVS_GROUP_HEALTH, GFP_ATOMIC);
}

int lvs_ext_set_health(struct sk_buff *skb, struct genl_info *info)
{
	struct lvs_health_limits *l = &lvs_netns(genl_info_net(info))->health;
	const struct nlattr *burst = info->attrs[LVSD_IPVS_ATTR_BURST];
	const struct nlattr *pause = info->attrs[LVSD_IPVS_ATTR_PAUSE];

	if ((burst && (!nla_get_u32(burst) || nla_get_u32(burst) > LVS_BURST_MAX)) ||
	    (pause && nla_get_u32(pause) > LVS_PAUSE_MAX))
		return -ERANGE;
	if (burst)
		WRITE_ONCE(l->burst, nla_get_u32(burst));
	if (pause)
		WRITE_ONCE(l->pause, (u32)msecs_to_jiffies(nla_get_u32(pause)));
	return 0;
}

/* ---------------------------------------------------------------- listing -- */

static bool lvs_has_failed(const struct lvs_health *h)
{
	return atomic_read(&h->refused) || atomic_read(&h->unanswered) || atomic_read(&h->moved) ||
	       atomic_read(&h->streak);
}

static int lvs_dump_one(struct sk_buff *skb, struct netlink_callback *cb, const struct lvs_dest *dest)
{
	void *hdr = genlmsg_put(skb, NETLINK_CB(cb->skb).portid, cb->nlh->nlmsg_seq,
				&lvs_ext_family, NLM_F_MULTI, LVSD_IPVS_CMD_HEALTH);

	if (!hdr)
		return -EMSGSIZE;
	if (lvs_fill_health(skb, dest)) {
		genlmsg_cancel(skb, hdr);
		return -EMSGSIZE;
	}
	genlmsg_end(skb, hdr);
	return 0;
}

/* cb->args[0]: the id of the service to continue with; args[1]: the id of its last listed server, or 0. */
int lvs_ext_dump_health(struct sk_buff *skb, struct netlink_callback *cb)
{
	struct lvs_netns *ns = lvs_netns(sock_net(skb->sk));
	u32 at = (u32)cb->args[0], next, id;
	struct lvs_service *svc;
	struct lvs_server *s;

	mutex_lock(&ns->lock);
	for (next = at; (svc = lvs_service_next(ns, &next)); at = next) {
		id = svc->id == at ? (u32)cb->args[1] : 0;
		list_for_each_entry(s, &svc->pool.servers, list) {
			if ((id && s->id >= id) || !lvs_has_failed(&lvs_dest_of(s)->health))
				continue;
			if (lvs_dump_one(skb, cb, lvs_dest_of(s)))
				goto out;
			id = s->id;
			cb->args[0] = svc->id;
			cb->args[1] = id;
		}
		cb->args[0] = next;
		cb->args[1] = 0;
		cond_resched();
	}
out:
	mutex_unlock(&ns->lock);
	return (int)skb->len;
}
