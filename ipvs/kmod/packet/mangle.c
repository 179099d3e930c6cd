// SPDX-License-Identifier: GPL-2.0
#include "packet/mangle.h"

void lvs_put_addr(struct sk_buff *skb, const struct lvs_pkt *at, const __be32 *addr, bool source)
{
	if (at->af == AF_INET) {
		struct iphdr *ip = (struct iphdr *)(skb->data + at->l3);

		*(source ? &ip->saddr : &ip->daddr) = *addr;
		ip_send_check(ip);
	} else {
		struct ipv6hdr *ip = (struct ipv6hdr *)(skb->data + at->l3);

		memcpy(source ? &ip->saddr : &ip->daddr, addr, sizeof(ip->saddr));
	}
}

bool lvs_rewrite_skb(struct sk_buff *skb, const struct lvs_pkt *pkt, const __be32 *addr,
		     __be16 port, struct lvs_delta delta, bool source)
{
	u32 need = pkt->l4;

	if (pkt->flags & LVS_PKT_PORTS)
		need += lvs_l4_header(pkt->proto);
	if (unlikely(!lvs_writable(skb, need)))
		return false;
	lvs_rewrite_headers(skb, pkt, (u8)pkt->af, addr, port, delta, source);
	return true;
}
