// SPDX-License-Identifier: GPL-2.0
/*
 * GET_FAST: what the fast path does for each service, and the checksum of its scheduler.  GET_FIREWALL
 * and SET_PERMITS.
 */
#include "ctl/ext_fast.h"
#include "ctl/genl_dump.h"
#include "ctl/genl_family.h"
#include "ctl/genl_parse.h"
#include "fastpath/firewall.h"
#include "fastpath/watch.h"
#include "table/dest.h"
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
	       nla_put_u32(skb, LVSD_IPVS_ATTR_FAST_CAUSE, report.cause) ?:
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

/* Returns the flags.  From now on the sender waits for the next change. */
static u32 lvs_read_firewall(struct lvs_fast *f, const struct genl_info *info, u32 *serial)
{
	struct lvs_firewall *fw = &f->firewall;
	u32 flags;

	mutex_lock(&f->ns->lock);
	lvs_fast_scan_hooks(f);
	fw->family = &lvs_ext_family;
	xchg(&fw->portid, info->snd_portid);	/* before the number is read */
	*serial = fw->reported = (u32)atomic_read(&fw->serial);
	flags = LVSD_IPVS_FIREWALL_SOURCES | fw->sysctls | (fw->hooks ? LVSD_IPVS_FIREWALL_HOOKS : 0);
	mutex_unlock(&f->ns->lock);
	return flags;
}

int lvs_ext_get_firewall(struct sk_buff *skb, struct genl_info *info)
{
	/* Pairs with lvs_fast_start(). */
	struct lvs_fast *f = smp_load_acquire(&lvs_netns(genl_info_net(info))->fast);
	struct sk_buff *reply;
	u32 serial, flags;
	void *hdr;
	int err;

	if (!f)
		return -ESRCH;
	flags = lvs_read_firewall(f, info, &serial);
	/* Only with hooks, because listening loads nftables. */
	if (flags & LVSD_IPVS_FIREWALL_HOOKS && !READ_ONCE(f->firewall.rules.is_listening)) {
		err = lvs_firewall_listen(f);
		if (err)
			return err;
		flags = lvs_read_firewall(f, info, &serial);
	}
	reply = nlmsg_new(NLMSG_DEFAULT_SIZE, GFP_KERNEL);
	if (!reply)
		return -ENOMEM;
	hdr = genlmsg_put_reply(reply, info, &lvs_ext_family, 0, LVSD_IPVS_CMD_GET_FIREWALL);
	if (!hdr || nla_put_u32(reply, LVSD_IPVS_ATTR_FIREWALL_SERIAL, serial) ||
	    nla_put_u32(reply, LVSD_IPVS_ATTR_FIREWALL_FLAGS, flags | LVSD_IPVS_FIREWALL_KNOWS_WHOLE)) {
		nlmsg_free(reply);
		return -EMSGSIZE;
	}
	genlmsg_end(reply, hdr);
	return genlmsg_reply(reply, info);
}

static int lvs_set_permit(struct lvs_service *svc, const struct nlattr *server, u32 serial,
			  struct lvsd_ipvs_permit permit, u64 ports)
{
	struct lvs_dest_key key;
	struct lvs_dest *dest;
	int err = lvs_parse_dest(server, svc->key.af, &key, NULL);

	dest = err ? NULL : lvs_dest_find(svc, &key);
	if (!dest)
		return err;
	if (lvs_dest_sources(dest))
		WRITE_ONCE(lvs_dest_sources(dest)->permitted, ports);
	if (permit.least_port) {
		WRITE_ONCE(dest->permit.least_port, permit.least_port);
		WRITE_ONCE(dest->permit.method, permit.method);
		WRITE_ONCE(dest->permit.flags, permit.flags);
	}
	/* Publishes the permit to lvs_firewall_permits(). */
	smp_store_release(&dest->permit_serial, permit.least_port ? serial : 0);
	return 0;
}

static int lvs_set_permits(struct lvs_netns *ns, const struct nlmsghdr *request, u32 serial)
{
	struct lvsd_ipvs_permit permit = {};
	struct lvs_service *svc = NULL;
	struct lvs_svc_key key;
	const struct nlattr *a;
	int left, err = 0;
	u64 ports = ~1ULL;

	lockdep_assert_held(&ns->lock);

	nlmsg_for_each_attr(a, request, GENL_HDRLEN, left) {
		if (nla_type(a) == LVSD_IPVS_ATTR_SERVICE) {
			err = lvs_parse_service(a, &key, NULL);
			svc = err ? NULL : lvs_service_find(ns, &key);
		} else if (nla_type(a) == LVSD_IPVS_ATTR_PERMIT) {
			nla_memcpy(&permit, a, sizeof(permit));
		} else if (nla_type(a) == LVSD_IPVS_ATTR_PERMIT_PORTS) {
			ports = nla_get_u64(a);
		} else if (nla_type(a) == LVSD_IPVS_ATTR_SERVER && svc) {
			err = lvs_set_permit(svc, a, serial, permit, ports);
		}
		if (err)
			break;
		cond_resched();
	}
	return err;
}

int lvs_ext_set_permits(struct sk_buff *skb, struct genl_info *info)
{
	const struct nlattr *serial = info->attrs[LVSD_IPVS_ATTR_FIREWALL_SERIAL];
	struct lvs_netns *ns = lvs_netns(genl_info_net(info));
	int err = -ESTALE;

	if (!serial)
		return -EINVAL;
	mutex_lock(&ns->lock);
	if (ns->fast)
		err = lvs_firewall_accept(ns->fast, nla_get_u32(serial)) ?:
		      lvs_set_permits(ns, info->nlhdr, nla_get_u32(serial));
	mutex_unlock(&ns->lock);
	return err;
}
