// SPDX-License-Identifier: GPL-2.0
/*
 * Permits.  lvsd reads the rules and gives a permit to each server whose flows may skip them.
 * A permit names the serial number of the firewall, and every change of the firewall raises
 * that number.  So the module never relies on lvsd to withdraw a permit.
 *
 * Linux 6.1 does not show the generation of nftables to modules.  So we listen to its
 * notifications.
 */
#include <linux/netfilter/nfnetlink.h>
#include <net/genetlink.h>
#include <net/netfilter/nf_conntrack_l4proto.h>

#include "fastpath/firewall.h"
#include "fastpath/hooks.h"
#include "fastpath/listener.h"

/* ----------------------------------------------------------------- changes -- */

void lvs_firewall_changed(struct lvs_fast *f)
{
	if (!atomic_inc_return(&f->firewall.serial))
		atomic_inc(&f->firewall.serial);
	lvs_fast_changed(f);
	if (READ_ONCE(f->firewall.portid))
		lvs_fast_watch_soon(f);
}

/* The sysctls that decide the conntrack state of our packets. */
static u32 lvs_firewall_sysctls(const struct lvs_netns *ns)
{
	return (READ_ONCE(ns->sysctl.conntrack) ? LVSD_IPVS_FIREWALL_TRACKED : 0) |
	       (READ_ONCE(nf_tcp_pernet(ns->net)->tcp_loose) ? LVSD_IPVS_FIREWALL_LOOSE : 0);
}

void lvs_firewall_update(struct lvs_fast *f, u32 hooks)
{
	u32 sysctls = lvs_firewall_sysctls(f->ns);

	lockdep_assert_held(&f->ns->lock);

	if (hooks == f->firewall.hooks && sysctls == f->firewall.sysctls)
		return;
	lvs_firewall_changed(f);
	f->firewall.hooks = hooks;
	WRITE_ONCE(f->firewall.sysctls, sysctls);
}

int lvs_firewall_listen(struct lvs_fast *f)
{
	lockdep_assert_not_held(&f->ns->lock);

	return lvs_listener_start(&f->firewall.rules, NETLINK_NETFILTER, 1 << (NFNLGRP_NFTABLES - 1));
}

/* If the message is lost, lvsd finds the change with its next comparison of the table. */
void lvs_firewall_notify(struct lvs_fast *f)
{
	struct lvs_firewall *fw = &f->firewall;
	struct sk_buff *skb;
	void *hdr;

	lockdep_assert_held(&f->ns->lock);

	if (!fw->portid || fw->reported == (u32)atomic_read(&fw->serial) || f->ns->dying)
		return;
	skb = genlmsg_new(0, GFP_KERNEL);
	hdr = skb ? genlmsg_put(skb, 0, 0, fw->family, 0, LVSD_IPVS_CMD_FIREWALL_CHANGED) : NULL;
	if (!hdr) {
		nlmsg_free(skb);
		return;
	}
	genlmsg_end(skb, hdr);
	genlmsg_unicast(f->ns->net, skb, xchg(&fw->portid, 0));
}

/* ----------------------------------------------------------------- permits -- */

int lvs_firewall_accept(struct lvs_fast *f, u32 serial)
{
	lockdep_assert_held(&f->ns->lock);

	return serial == (u32)atomic_read(&f->firewall.serial) && READ_ONCE(f->firewall.rules.is_listening) ? 0 : -ESTALE;
}

bool lvs_firewall_permits(const struct lvs_fast *f, const struct lvs_dest *dest)
{
	/* Pairs with lvs_set_permit(). */
	u32 serial = smp_load_acquire(&dest->permit_serial);

	return serial && serial == (u32)atomic_read(&f->firewall.serial);
}

/* Does the permit of its server cover the source address and port of @cp, which has full NAT? */
static bool lvs_source_is_permitted(const struct lvs_conn *cp)
{
	const struct lvs_sources *s = rcu_dereference(cp->dest->sources);

	return lvs_sources_have(s, cp->af, lvs_conn_source(cp)) && READ_ONCE(s->permitted) & BIT_ULL(ntohs(cp->sport) / 1024);
}

bool lvs_firewall_covers(struct lvs_fast *f, const struct lvs_service *svc, const struct lvs_conn *cp)
{
	const struct lvs_dest *dest = cp->dest;
	u32 flags = READ_ONCE(cp->flags), sysctls;

	lvs_assert_packet();

	if (!lvs_firewall_permits(f, dest))
		return false;
	sysctls = lvs_firewall_sysctls(f->ns);
	if (sysctls != READ_ONCE(f->firewall.sysctls)) {
		lvs_fast_watch_soon(f);
		return false;
	}
	/* A connection can be older than the sysctl or the method, and FTP has other ports than its service. */
	if (!(flags & IP_VS_CONN_F_NFCT) != !(sysctls & LVSD_IPVS_FIREWALL_TRACKED) ||
	    !(flags & LVS_CONN_FULLNAT) != !(READ_ONCE(dest->permit.flags) & LVSD_IPVS_PERMIT_FULLNAT) ||
	    lvs_conn_fwd(cp) != READ_ONCE(dest->permit.method) || (svc->key.port && !lvs_dest_has_vport(dest, cp->vport)))
		return false;
	if (flags & LVS_CONN_FULLNAT && !lvs_source_is_permitted(cp))
		return false;
	return ntohs(cp->cport) >= READ_ONCE(dest->permit.least_port);
}
