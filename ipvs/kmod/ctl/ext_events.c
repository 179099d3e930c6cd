// SPDX-License-Identifier: GPL-2.0
/* Reports changes of the configuration to the group "events" of the family LVSD_IPVS. */
#include "ctl/ext_events.h"
#include "ctl/genl_dump.h"
#include "ctl/genl_family.h"

bool lvs_ext_registered __read_mostly;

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
	void *hdr = genlmsg_put(skb, 0, 0, &lvs_ext_family, 0, LVSD_IPVS_CMD_EVENT);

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
	genl_set_err(&lvs_ext_family, ns->net, 0, LVS_GROUP_EVENTS, ENOBUFS);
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
		genlmsg_multicast_netns(&lvs_ext_family, ns->net, skb, 0, LVS_GROUP_EVENTS, GFP_KERNEL);
	else if (held)
		held->lost = true;
	else
		lvs_event_lost(ns);
}

bool lvs_event_has_listeners(struct net *net, unsigned int group)
{
	return READ_ONCE(lvs_ext_registered) && genl_has_listeners(&lvs_ext_family, net, group);
}

void lvs_event_changed(struct lvs_netns *ns, enum lvs_event what,
		       const struct lvs_service *svc, const struct lvs_dest *dest)
{
	lockdep_assert_held(&ns->lock);

	if (!ns->dying && lvs_event_has_listeners(ns->net, LVS_GROUP_EVENTS))
		lvs_event_make(ns, what, svc, dest);
}

void lvs_events_hold(struct lvs_netns *ns, struct lvs_held_events *held)
{
	lockdep_assert_held(&ns->lock);

	__skb_queue_head_init(&held->queue);
	held->genid = ns->genid;
	held->lost = false;
	ns->genl_priv = held;
}

void lvs_events_release(struct lvs_netns *ns, bool send)
{
	struct lvs_held_events *held = ns->genl_priv;
	struct sk_buff *skb;

	lockdep_assert_held(&ns->lock);

	ns->genl_priv = NULL;
	if (!send) {
		/* The changes were undone, and no listener saw them. */
		ns->genid = held->genid;
		__skb_queue_purge(&held->queue);
		return;
	}
	while ((skb = __skb_dequeue(&held->queue)))
		genlmsg_multicast_netns(&lvs_ext_family, ns->net, skb, 0, LVS_GROUP_EVENTS, GFP_KERNEL);
	if (held->lost)
		lvs_event_lost(ns);
}
