// SPDX-License-Identifier: GPL-2.0
/* Drops cached routes and ways when their network device goes away.  Notes lost addresses. */
#include <linux/inetdevice.h>
#include <linux/netdevice.h>
#include <net/addrconf.h>

#include "fastpath/watch.h"
#include "netdev.h"
#include "table/route.h"

/*
 * Drops the cached routes through @dev, or an idle server would keep the device from being
 * unregistered.  Also drops stale routes: a route that IPv6 has detached from the device may still
 * hold it through its parent route.
 */
static void lvs_forget_device(struct lvs_netns *ns, const struct net_device *dev)
{
	struct lvs_service *svc;
	struct lvs_server *s;
	struct lvs_route *rt;
	unsigned long id;

	mutex_lock(&ns->lock);
	xa_for_each(&ns->service_ids, id, svc) {
		list_for_each_entry(s, &svc->pool.servers, list) {
			rcu_read_lock();
			rt = rcu_dereference(lvs_dest_of(s)->route);
			if (rt && (rt->dst->dev == dev || !dst_check(rt->dst, rt->cookie)))
				lvs_dest_forget_route(lvs_dest_of(s));
			rcu_read_unlock();
		}
	}
	mutex_unlock(&ns->lock);
}

static int lvs_netdev_event(struct notifier_block *nb, unsigned long event, void *ptr)
{
	struct net_device *dev = netdev_notifier_info_to_dev(ptr);

	if (event == NETDEV_DOWN || event == NETDEV_UNREGISTER)
		lvs_forget_device(lvs_netns(dev_net(dev)), dev);
	if (event == NETDEV_UNREGISTER || event == NETDEV_CHANGEUPPER)
		lvs_fast_device_event(lvs_netns(dev_net(dev)), dev);
	return NOTIFY_DONE;
}

static struct notifier_block lvs_netdev_notifier = {
	.notifier_call = lvs_netdev_event,
	/* Before IPv6 takes its routes off the device. */
	.priority = ADDRCONF_NOTIFY_PRIORITY + 5,
};

static int lvs_address_event(const struct net_device *dev, unsigned long event)
{
	if (event == NETDEV_DOWN)
		WRITE_ONCE(lvs_netns(dev_net(dev))->has_lost_address, 1);
	return NOTIFY_DONE;
}

static int lvs_inetaddr_event(struct notifier_block *nb, unsigned long event, void *ptr)
{
	return lvs_address_event(((struct in_ifaddr *)ptr)->ifa_dev->dev, event);
}

static int lvs_inet6addr_event(struct notifier_block *nb, unsigned long event, void *ptr)
{
	return lvs_address_event(((struct inet6_ifaddr *)ptr)->idev->dev, event);
}

/* After the kernel has removed the local route. */
static struct notifier_block lvs_inetaddr_notifier = { .notifier_call = lvs_inetaddr_event, .priority = -1 };
static struct notifier_block lvs_inet6addr_notifier = { .notifier_call = lvs_inet6addr_event };

int lvs_netdev_init(void)
{
	int err = register_netdevice_notifier(&lvs_netdev_notifier);

	if (err)
		return err;
	/* These fail only for a notifier that is registered already. */
	register_inetaddr_notifier(&lvs_inetaddr_notifier);
	register_inet6addr_notifier(&lvs_inet6addr_notifier);
	return 0;
}

void lvs_netdev_exit(void)
{
	unregister_inet6addr_notifier(&lvs_inet6addr_notifier);
	unregister_inetaddr_notifier(&lvs_inetaddr_notifier);
	unregister_netdevice_notifier(&lvs_netdev_notifier);
}
