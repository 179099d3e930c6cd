// SPDX-License-Identifier: GPL-2.0
/*
 * The heartbeat: sends the VRRP adverts of a master whose daemon does not.
 *
 * The daemon gives the module each advert that it sends.  If the next one is a
 * quarter of an interval late, a timer sends the last one again, once in each
 * interval.  The timer stops when
 *   - the lease is over,
 *   - a master that wins the election is heard, or
 *   - the timer itself was so late that a backup has probably taken over.
 * uapi/lvsd_ipvs.h describes the commands.
 */
#include <linux/etherdevice.h>
#include <linux/hrtimer.h>
#include <linux/pkt_sched.h>
#include <net/genetlink.h>
#include <net/ip.h>
#include <net/ip6_checksum.h>
#include <net/ip6_route.h>
#include <net/protocol.h>
#include <net/route.h>

#include "lib/bytes.h"
#include "table/netns_ipvs.h"
#include "table/route.h"
#include "vrrp_tx.h"

enum { LVS_VRRP = 112, LVS_VRRP_HEADER = 8, LVS_VRRP_PASSWORD = 8, LVS_VRRP_TX_BUCKETS = 64, LVS_VRRP_TX_MAX = 4096 };

struct lvs_vrrp_tx {
	struct hlist_node node;
	struct rcu_head rcu;
	struct hrtimer timer;
	struct net *net;
	u32 ifindex, router;
	ktime_t interval, until;	/* written while the timer is stopped */
	atomic64_t spoke;		/* when the daemon or the timer sent the last advert */
	bool outvoted;
	bool has_mac;
	u8 mac[ETH_ALEN];
	u32 size;
	u8 packets[] __aligned(4);
};

/* The lock is not ns->lock, because the daemon's VRRP thread must not wait for a batch. */
struct lvs_vrrp_table {
	struct mutex lock;
	unsigned int count;
	struct hlist_head buckets[LVS_VRRP_TX_BUCKETS];
};

static unsigned int lvs_vrrp_table_id __read_mostly;

/* The parts of an IP packet with an advert. */
struct lvs_advert {
	const u8 *source, *destination, *vrrp;
	u32 address_size, size;
	u8 ttl;
};

static struct lvs_advert lvs_advert_in(const u8 *packet, bool v6)
{
	const struct ipv6hdr *ip6 = (const struct ipv6hdr *)packet;
	const struct iphdr *ip = (const struct iphdr *)packet;

	if (v6)
		return (struct lvs_advert){ ip6->saddr.s6_addr, ip6->daddr.s6_addr, packet + sizeof(*ip6), 16,
					    sizeof(*ip6) + ntohs(ip6->payload_len), ip6->hop_limit };
	return (struct lvs_advert){ (const u8 *)&ip->saddr, (const u8 *)&ip->daddr, packet + sizeof(*ip), 4,
				    ntohs(ip->tot_len), ip->ttl };
}

static bool lvs_vrrp_tx_is_v6(u32 router)
{
	return router & LVSD_IPVS_BEAT_IPV6;
}

static struct hlist_head *lvs_vrrp_tx_bucket(struct lvs_vrrp_table *beats, u32 ifindex, u32 router)
{
	return &beats->buckets[(ifindex * 7 + router) % LVS_VRRP_TX_BUCKETS];
}

static struct lvs_vrrp_tx *lvs_vrrp_tx_find(struct net *net, u32 ifindex, u32 router)
{
	struct lvs_vrrp_table *beats = net_generic(net, lvs_vrrp_table_id);
	struct lvs_vrrp_tx *beat;

	hlist_for_each_entry_rcu(beat, lvs_vrrp_tx_bucket(beats, ifindex, router), node, lockdep_is_held(&beats->lock))
		if (beat->ifindex == ifindex && beat->router == router)
			return beat;
	return NULL;
}

/* ---- sending ---- */

static int lvs_vrrp_tx_from_mac(const struct lvs_vrrp_tx *beat, struct sk_buff *skb)
{
	char group[ETH_ALEN];

	if (lvs_vrrp_tx_is_v6(beat->router))
		ipv6_eth_mc_map(&ipv6_hdr(skb)->daddr, group);
	else
		ip_eth_mc_map(ip_hdr(skb)->daddr, group);
	if (dev_hard_header(skb, skb->dev, ntohs(skb->protocol), group, beat->mac, skb->len) < 0) {
		kfree_skb_reason(skb, SKB_DROP_REASON_DEV_HDR);
		return -EINVAL;
	}
	return dev_queue_xmit(skb);
}

static int lvs_vrrp_tx_to_peer4(struct net *net, struct sk_buff *skb)
{
	struct flowi4 fl4 = { .daddr = ip_hdr(skb)->daddr, .saddr = ip_hdr(skb)->saddr,
			      .flowi4_oif = skb->dev->ifindex, .flowi4_proto = LVS_VRRP };
	struct rtable *rt = ip_route_output_key(net, &fl4);

	if (IS_ERR(rt)) {
		kfree_skb_reason(skb, SKB_DROP_REASON_IP_OUTNOROUTES);
		return PTR_ERR(rt);
	}
	skb_dst_set(skb, &rt->dst);
	return ip_local_out(net, NULL, skb);
}

static int lvs_vrrp_tx_to_peer6(struct net *net, struct sk_buff *skb)
{
#if IS_ENABLED(CONFIG_IPV6)
	struct flowi6 fl6 = { .daddr = ipv6_hdr(skb)->daddr, .saddr = ipv6_hdr(skb)->saddr,
			      .flowi6_oif = skb->dev->ifindex, .flowi6_proto = LVS_VRRP };

	skb_dst_set(skb, lvs_route_flow6(net, &fl6));
	if (skb_dst(skb))
		return ip6_local_out(net, NULL, skb);
#endif
	kfree_skb_reason(skb, SKB_DROP_REASON_IP_OUTNOROUTES);
	return -ENETUNREACH;
}

static int lvs_vrrp_tx_send(const struct lvs_vrrp_tx *beat, struct net_device *dev, const u8 *packet)
{
	bool v6 = lvs_vrrp_tx_is_v6(beat->router);
	struct lvs_advert advert = lvs_advert_in(packet, v6);
	struct sk_buff *skb = alloc_skb(LL_RESERVED_SPACE(dev) + advert.size + dev->needed_tailroom, GFP_ATOMIC);

	if (!skb)
		return -ENOMEM;
	skb_reserve(skb, LL_RESERVED_SPACE(dev));
	skb_reset_network_header(skb);
	skb_set_transport_header(skb, (int)(advert.vrrp - packet));
	skb_put_data(skb, packet, advert.size);
	skb->dev = dev;
	skb->protocol = htons(v6 ? ETH_P_IPV6 : ETH_P_IP);
	skb->priority = TC_PRIO_CONTROL;
	if (v6 ? !ipv6_addr_is_multicast(&ipv6_hdr(skb)->daddr) : !ipv4_is_multicast(ip_hdr(skb)->daddr))
		return v6 ? lvs_vrrp_tx_to_peer6(beat->net, skb) : lvs_vrrp_tx_to_peer4(beat->net, skb);
	if (beat->has_mac)
		return lvs_vrrp_tx_from_mac(beat, skb);
	return neigh_xmit(v6 ? NEIGH_ND_TABLE : NEIGH_ARP_TABLE, dev, advert.destination, skb);
}

#define lvs_for_each_packet(packet, beat) \
	for (packet = (beat)->packets; packet < (beat)->packets + (beat)->size; \
	     packet += lvs_advert_in(packet, lvs_vrrp_tx_is_v6((beat)->router)).size)

static enum hrtimer_restart lvs_vrrp_tx_timer(struct hrtimer *timer)
{
	struct lvs_vrrp_tx *beat = container_of(timer, struct lvs_vrrp_tx, timer);
	ktime_t now = ktime_get_boottime();
	struct net_device *dev;
	const u8 *packet;

	if (READ_ONCE(beat->outvoted) || now > beat->until ||
	    now - atomic64_read(&beat->spoke) > 3 * beat->interval)
		return HRTIMER_NORESTART;
	rcu_read_lock();
	dev = dev_get_by_index_rcu(beat->net, (int)beat->ifindex);
	if (dev && netif_running(dev) && netif_carrier_ok(dev))
		lvs_for_each_packet(packet, beat)
			if (!lvs_vrrp_tx_send(beat, dev, packet))
				atomic64_set(&beat->spoke, now);
	rcu_read_unlock();
	hrtimer_forward(timer, now, beat->interval);
	return HRTIMER_RESTART;
}

/* ---- receiving ---- */

/* Version 3 over IPv4 has two kinds of checksum, with the pseudo header and without. */
static bool lvs_advert_sum_is_good(const struct lvs_advert *advert, u32 size)
{
	__wsum sum = csum_partial(advert->vrrp, (int)size, 0);

	if (advert->address_size != sizeof(struct in_addr))
		return !csum_ipv6_magic((const struct in6_addr *)advert->source,
					(const struct in6_addr *)advert->destination, size, LVS_VRRP, sum);
	return !csum_fold(sum) ||
	       (advert->vrrp[0] >> 4 == 3 &&
		!csum_tcpudp_magic(*(const __be32 *)advert->source, *(const __be32 *)advert->destination, size,
				   LVS_VRRP, sum));
}

/*
 * Would the daemon accept @other, whose VRRP part has @len >= LVS_VRRP_HEADER octets (RFC 9568 7.1)?  It has
 * our version and type.  With version 2 it also has our interval and password (RFC 3768 7.1).
 */
static bool lvs_vrrp_tx_accepts(const struct lvs_vrrp_tx *beat, const struct lvs_advert *other, u32 len)
{
	enum { COUNT = 3, AUTHENTICATION = 4, INTERVAL = 4 };
	struct lvs_advert own = lvs_advert_in(beat->packets, lvs_vrrp_tx_is_v6(beat->router));
	u32 size = LVS_VRRP_HEADER + other->vrrp[COUNT] * other->address_size;
	bool v2 = own.vrrp[0] >> 4 == 2;

	if (v2)
		size += LVS_VRRP_PASSWORD;
	if (other->vrrp[0] != own.vrrp[0] || len < size || !lvs_advert_sum_is_good(other, size))
		return false;
	if (!v2)
		return lvs_get16(other->vrrp + INTERVAL) & 0xfff;
	return !memcmp(other->vrrp + AUTHENTICATION, own.vrrp + AUTHENTICATION, 2) &&
	       (!own.vrrp[AUTHENTICATION] || !memcmp(other->vrrp + size - LVS_VRRP_PASSWORD,
						     beat->packets + own.size - LVS_VRRP_PASSWORD, LVS_VRRP_PASSWORD));
}

/* RFC 9568 6.4.3.  The sender must be on the link, or a peer that gets our adverts. */
static bool lvs_vrrp_tx_loses(const struct lvs_vrrp_tx *beat, const struct lvs_advert *other, u8 priority)
{
	bool v6 = lvs_vrrp_tx_is_v6(beat->router), trusted = other->ttl == 255;
	struct lvs_advert own = lvs_advert_in(beat->packets, v6);
	const u8 *packet;

	if (priority < own.vrrp[2] ||
	    (priority == own.vrrp[2] && memcmp(other->source, own.source, own.address_size) <= 0))
		return false;
	lvs_for_each_packet(packet, beat)
		trusted |= !memcmp(other->source, lvs_advert_in(packet, v6).destination, own.address_size);
	return trusted;
}

/* Raw sockets have got their copies already. */
static int lvs_vrrp_receive(struct sk_buff *skb, int ifindex, u32 family)
{
	if (skb->len >= LVS_VRRP_HEADER && pskb_may_pull(skb, skb->len)) {
		struct lvs_advert other = lvs_advert_in(skb_network_header(skb), lvs_vrrp_tx_is_v6(family));
		struct lvs_vrrp_tx *beat = lvs_vrrp_tx_find(dev_net(skb->dev), (u32)ifindex, family | skb->data[1]);

		other.vrrp = skb->data;		/* behind IP options and extension headers */
		if (beat && lvs_vrrp_tx_accepts(beat, &other, skb->len) && lvs_vrrp_tx_loses(beat, &other, skb->data[2]))
			WRITE_ONCE(beat->outvoted, true);
	}
	consume_skb(skb);
	return 0;
}

static int lvs_vrrp_receive4(struct sk_buff *skb)
{
	return lvs_vrrp_receive(skb, inet_sdif(skb) ?: inet_iif(skb), 0);
}

static const struct net_protocol lvs_vrrp_tx_protocol4 = { .handler = lvs_vrrp_receive4 };

#if IS_ENABLED(CONFIG_IPV6)
static int lvs_vrrp_receive6(struct sk_buff *skb)
{
	return lvs_vrrp_receive(skb, inet6_sdif(skb) ?: inet6_iif(skb), LVSD_IPVS_BEAT_IPV6);
}

static const struct inet6_protocol lvs_vrrp_tx_protocol6 = {
	.handler = lvs_vrrp_receive6, .flags = INET6_PROTO_FINAL,
};
#endif

/*
 * Called when a beat is added.  Until then the host treats protocol 112 as it does with the
 * kernel's own IPVS.  Both calls do nothing if the protocol has a handler.
 */
static void lvs_vrrp_tx_listen(void)
{
	inet_add_protocol(&lvs_vrrp_tx_protocol4, LVS_VRRP);
#if IS_ENABLED(CONFIG_IPV6)
	inet6_add_protocol(&lvs_vrrp_tx_protocol6, LVS_VRRP);
#endif
}

/* ---- the commands ---- */

static void lvs_vrrp_tx_remove(struct lvs_vrrp_table *beats, struct lvs_vrrp_tx *beat)
{
	hrtimer_cancel(&beat->timer);
	hlist_del_rcu(&beat->node);
	kfree_rcu(beat, rcu);
	beats->count--;
}

static void lvs_vrrp_table_remove_ended(struct lvs_vrrp_table *beats, ktime_t now)
{
	struct hlist_node *next;
	struct lvs_vrrp_tx *beat;
	unsigned int i;

	for (i = 0; i < LVS_VRRP_TX_BUCKETS; i++)
		hlist_for_each_entry_safe(beat, next, &beats->buckets[i], node)
			if (beat->until < now)
				lvs_vrrp_tx_remove(beats, beat);
}

/* Checks that every packet is complete, has no IP options, and is an advert of this router. */
static int lvs_vrrp_tx_check(struct net *net, u32 ifindex, u32 router, const struct nlattr *packets)
{
	bool v6 = lvs_vrrp_tx_is_v6(router);
	u32 least = (v6 ? sizeof(struct ipv6hdr) : sizeof(struct iphdr)) + LVS_VRRP_HEADER;
	u32 left = (u32)nla_len(packets), mtu = 0;
	const u8 *packet = nla_data(packets);
	struct net_device *dev;

	rcu_read_lock();
	dev = dev_get_by_index_rcu(net, (int)ifindex);
	if (dev)
		mtu = READ_ONCE(dev->mtu);
	rcu_read_unlock();
	if (!dev)
		return -ENODEV;
	do {
		struct lvs_advert advert;

		if (left < least || (v6 ? packet[0] >> 4 != 6 || packet[6] != LVS_VRRP :
					  packet[0] != 0x45 || packet[9] != LVS_VRRP))
			return -EINVAL;
		advert = lvs_advert_in(packet, v6);
		if (advert.size < least || advert.size > left || advert.size % 4 || advert.vrrp[1] != (u8)router)
			return -EINVAL;
		if (advert.size > mtu)
			return -EMSGSIZE;
		packet += advert.size;
		left -= advert.size;
	} while (left);
	return 0;
}

static bool lvs_vrrp_tx_is_same(const struct lvs_vrrp_tx *beat, const struct nlattr *packets, const struct nlattr *mac)
{
	return !nla_memcmp(packets, beat->packets, beat->size) &&
	       (mac ? beat->has_mac && !nla_memcmp(mac, beat->mac, ETH_ALEN) : !beat->has_mac);
}

static struct lvs_vrrp_tx *lvs_vrrp_tx_add(struct net *net, u32 ifindex, u32 router, const struct nlattr *packets,
					   const struct nlattr *mac)
{
	struct lvs_vrrp_table *beats = net_generic(net, lvs_vrrp_table_id);
	int err = lvs_vrrp_tx_check(net, ifindex, router, packets);
	struct lvs_vrrp_tx *beat;

	if (err)
		return ERR_PTR(err);
	if (beats->count == LVS_VRRP_TX_MAX)
		lvs_vrrp_table_remove_ended(beats, ktime_get_boottime());
	if (beats->count == LVS_VRRP_TX_MAX)
		return ERR_PTR(-ENOSPC);
	/* The caller is a real-time thread, so fail rather than wait for memory. */
	beat = kzalloc(struct_size(beat, packets, nla_len(packets)), GFP_NOWAIT | __GFP_NOWARN);
	if (!beat)
		return ERR_PTR(-ENOMEM);
	beat->net = net;
	beat->ifindex = ifindex;
	beat->router = router;
	beat->size = (u32)nla_memcpy(beat->packets, packets, nla_len(packets));
	beat->has_mac = mac && nla_memcpy(beat->mac, mac, ETH_ALEN);
	hrtimer_setup(&beat->timer, lvs_vrrp_tx_timer, CLOCK_BOOTTIME, HRTIMER_MODE_ABS_SOFT);
	hlist_add_head_rcu(&beat->node, lvs_vrrp_tx_bucket(net_generic(net, lvs_vrrp_table_id), ifindex, router));
	beats->count++;
	lvs_vrrp_tx_listen();
	return beat;
}

static int lvs_vrrp_tx_set(struct net *net, struct lvs_vrrp_tx *beat, u32 ifindex, u32 router, struct nlattr **attrs)
{
	const struct nlattr *packets = attrs[LVSD_IPVS_ATTR_BEAT_PACKETS], *mac = attrs[LVSD_IPVS_ATTR_BEAT_MAC];
	ktime_t now = ktime_get_boottime();

	if (!packets || !attrs[LVSD_IPVS_ATTR_BEAT_INTERVAL] || !attrs[LVSD_IPVS_ATTR_BEAT_LEASE])
		return -EINVAL;
	if (beat && !lvs_vrrp_tx_is_same(beat, packets, mac)) {
		lvs_vrrp_tx_remove(net_generic(net, lvs_vrrp_table_id), beat);
		beat = NULL;
	}
	beat = beat ?: lvs_vrrp_tx_add(net, ifindex, router, packets, mac);
	if (IS_ERR(beat))
		return PTR_ERR(beat);
	hrtimer_cancel(&beat->timer);
	beat->interval = ms_to_ktime(nla_get_u32(attrs[LVSD_IPVS_ATTR_BEAT_INTERVAL]));
	beat->until = now + ms_to_ktime(nla_get_u32(attrs[LVSD_IPVS_ATTR_BEAT_LEASE]));
	atomic64_set(&beat->spoke, now);
	WRITE_ONCE(beat->outvoted, false);
	hrtimer_start(&beat->timer, now + beat->interval + (beat->interval >> 2), HRTIMER_MODE_ABS_SOFT);
	return 0;
}

static int lvs_vrrp_tx_reply(const struct lvs_vrrp_tx *beat, const struct genl_family *family, struct genl_info *info)
{
	u64 age = (u64)(ktime_get_boottime() - atomic64_read(&beat->spoke));
	struct sk_buff *reply = genlmsg_new(nla_total_size_64bit(sizeof(age)), GFP_KERNEL);
	void *hdr;

	if (!reply)
		return -ENOMEM;
	hdr = genlmsg_put_reply(reply, info, family, 0, LVSD_IPVS_CMD_GET_BEAT);
	if (!hdr || nla_put_u64_64bit(reply, LVSD_IPVS_ATTR_BEAT_AGE, age, LVSD_IPVS_ATTR_PAD)) {
		nlmsg_free(reply);
		return -EMSGSIZE;
	}
	genlmsg_end(reply, hdr);
	return genlmsg_reply(reply, info);
}

int lvs_vrrp_tx_command(const struct genl_family *family, struct genl_info *info)
{
	struct net *net = genl_info_net(info);
	struct lvs_vrrp_table *beats = net_generic(net, lvs_vrrp_table_id);
	struct lvs_vrrp_tx *beat;
	u32 ifindex, router;
	int err = 0;

	if (!info->attrs[LVSD_IPVS_ATTR_BEAT_IFINDEX] || !info->attrs[LVSD_IPVS_ATTR_BEAT_ROUTER])
		return -EINVAL;
	ifindex = nla_get_u32(info->attrs[LVSD_IPVS_ATTR_BEAT_IFINDEX]);
	router = nla_get_u32(info->attrs[LVSD_IPVS_ATTR_BEAT_ROUTER]);
	mutex_lock(&beats->lock);
	beat = lvs_vrrp_tx_find(net, ifindex, router);
	if (info->genlhdr->cmd == LVSD_IPVS_CMD_SET_BEAT)
		err = lvs_vrrp_tx_set(net, beat, ifindex, router, info->attrs);
	else if (!beat)
		err = -ESRCH;
	else if (info->genlhdr->cmd == LVSD_IPVS_CMD_GET_BEAT)
		err = lvs_vrrp_tx_reply(beat, family, info);
	else
		lvs_vrrp_tx_remove(beats, beat);
	mutex_unlock(&beats->lock);
	return err;
}

/* ---- init and exit ---- */

static int __net_init lvs_vrrp_table_init(struct net *net)
{
	struct lvs_vrrp_table *beats = net_generic(net, lvs_vrrp_table_id);

	mutex_init(&beats->lock);
	return 0;
}

static void __net_exit lvs_vrrp_table_end(struct net *net)
{
	lvs_vrrp_table_remove_ended(net_generic(net, lvs_vrrp_table_id), KTIME_MAX);
}

static struct pernet_operations lvs_vrrp_table_ops = {
	.init = lvs_vrrp_table_init,
	.pre_exit = lvs_vrrp_table_end,
	.id = &lvs_vrrp_table_id,
	.size = sizeof(struct lvs_vrrp_table),
};

int lvs_vrrp_tx_init(void)
{
	return register_pernet_subsys(&lvs_vrrp_table_ops);
}

/* No command can arrive any more.  Another module's handler for protocol 112 stays registered. */
void lvs_vrrp_tx_exit(void)
{
	inet_del_protocol(&lvs_vrrp_tx_protocol4, LVS_VRRP);
#if IS_ENABLED(CONFIG_IPV6)
	inet6_del_protocol(&lvs_vrrp_tx_protocol6, LVS_VRRP);
#endif
	unregister_pernet_subsys(&lvs_vrrp_table_ops);
}
