// SPDX-License-Identifier: GPL-2.0
/*
 * While a namespace has services of an address family, the kernel must pass us
 * the packets of this family, reassemble their fragments and, if configured,
 * track their connections.  This file turns that on with the first service and
 * off after the last one.
 */
#include <net/netfilter/ipv6/nf_defrag_ipv6.h>
#include <net/netfilter/nf_conntrack.h>

#include "fastpath/hooks.h"
#include "table/family.h"

static const u8 lvs_nfproto[LVS_FAMILIES] = { NFPROTO_IPV4, NFPROTO_IPV6 };

/* Keeps conntrack enabled for a family while it has services and the sysctl conntrack is set. */
void lvs_nfct_update(struct lvs_netns *ns)
{
	enum lvs_family f;
	bool want;

	lockdep_assert_held(&ns->lock);

	for (f = LVS_V4; f < LVS_FAMILIES; f++) {
		want = READ_ONCE(ns->sysctl.conntrack) && ns->n_services[f] && !ns->dying;
		if (want == ns->nfct[f])
			continue;
		if (!want)
			nf_ct_netns_put(ns->net, lvs_nfproto[f]);
		else if (nf_ct_netns_get(ns->net, lvs_nfproto[f]))
			continue;
		ns->nfct[f] = want;
	}
}

static int lvs_defrag6(struct net *net, bool on)
{
#if IS_ENABLED(CONFIG_IPV6)
	if (on)
		return nf_defrag_ipv6_enable(net);
	nf_defrag_ipv6_disable(net);
#endif
	return 0;
}

int lvs_family_get(struct lvs_netns *ns, enum lvs_family family)
{
	int err;

	lockdep_assert_held(&ns->lock);

	if (ns->n_services[family]) {
		ns->n_services[family]++;
		return 0;
	}
	/* IPv6 fragments must be reassembled before our hooks see them. */
	err = family == LVS_V6 ? lvs_defrag6(ns->net, true) : 0;
	if (err)
		return err;
	err = nf_register_net_hooks(ns->net, ns->hooks[family], LVS_HOOKS);
	if (err) {
		if (family == LVS_V6)
			lvs_defrag6(ns->net, false);
		return err;
	}
	ns->n_services[family] = 1;
	lvs_nfct_update(ns);
	lvs_fast_start(ns);
	queue_delayed_work(lvs_wq, &ns->defense_work, HZ);
	return 0;
}

void lvs_family_claim(struct lvs_netns *ns, enum lvs_family family)
{
	lockdep_assert_held(&ns->lock);

	if (ns->n_services[family] && !ns->claims[family])
		ns->claims[family] = !nf_register_net_hook(ns->net, &ns->claim[family]);
}

void lvs_family_put(struct lvs_netns *ns, enum lvs_family family)
{
	lockdep_assert_held(&ns->lock);

	if (--ns->n_services[family])
		return;
	if (ns->claims[family])
		nf_unregister_net_hook(ns->net, &ns->claim[family]);
	ns->claims[family] = false;
	nf_unregister_net_hooks(ns->net, ns->hooks[family], LVS_HOOKS);
	lvs_nfct_update(ns);
	if (family == LVS_V6)
		lvs_defrag6(ns->net, false);
	if (!ns->n_services[LVS_V4] && !ns->n_services[LVS_V6])
		lvs_fast_stop(ns);
}
