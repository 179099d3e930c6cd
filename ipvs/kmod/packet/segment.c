// SPDX-License-Identifier: GPL-2.0
#include <net/ip.h>
#include <net/ip6_checksum.h>
#include <net/netfilter/nf_conntrack.h>

#include "packet/hooks.h"
#include "packet/segment.h"
#include "table/route.h"

enum { LVS_SEGMENT_HOPS = 64 };

/* Puts the IP header in front of the segment, and leaves the checksum to the device. */
static void lvs_segment_wrap(struct sk_buff *skb, u8 af, const __be32 *from, const __be32 *to)
{
	struct tcphdr *tcp = (struct tcphdr *)skb->data;
	u32 len = skb->len;

	skb_reset_transport_header(skb);
	skb->ip_summed = CHECKSUM_PARTIAL;
	skb->csum_start = skb->transport_header;
	skb->csum_offset = offsetof(struct tcphdr, check);
	if (af == AF_INET) {
		struct iphdr *ip = skb_push(skb, sizeof(*ip));

		*ip = (struct iphdr){ .version = 4, .ihl = 5, .frag_off = htons(IP_DF), .ttl = LVS_SEGMENT_HOPS,
				      .protocol = IPPROTO_TCP };
		ip->saddr = *from;
		ip->daddr = *to;
		tcp->check = ~csum_tcpudp_magic(*from, *to, len, IPPROTO_TCP, 0);
	} else {
		struct ipv6hdr *ip = skb_push(skb, sizeof(*ip));

		*ip = (struct ipv6hdr){ .version = 6, .nexthdr = IPPROTO_TCP, .hop_limit = LVS_SEGMENT_HOPS };
		memcpy(&ip->saddr, from, sizeof(ip->saddr));
		memcpy(&ip->daddr, to, sizeof(ip->daddr));
		tcp->check = ~csum_ipv6_magic(&ip->saddr, &ip->daddr, len, IPPROTO_TCP, 0);
	}
	skb_reset_network_header(skb);
}

struct sk_buff *lvs_segment_skb(u8 af, const __be32 *from, __be16 sport, const __be32 *to, __be16 dport,
				const struct lvs_segment *s, const u8 *data)
{
	enum { ROOM = LL_MAX_HEADER + sizeof(struct ipv6hdr) };
	struct sk_buff *skb = alloc_skb(ROOM + LVS_TCP_LONGEST + s->len, GFP_ATOMIC | __GFP_NOWARN);
	struct tcphdr *tcp;

	if (!skb)
		return NULL;
	skb_reserve(skb, ROOM);
	tcp = skb_put(skb, lvs_segment_write(skb->data, s));
	tcp->source = sport;
	tcp->dest = dport;
	if (data)
		skb_put_data(skb, data, s->len);
	lvs_segment_wrap(skb, af, from, to);
	skb->ipvs_property = 1;
	nf_ct_set(skb, NULL, IP_CT_UNTRACKED);
	return skb;
}

void lvs_segment_send(struct net *net, u8 af, struct sk_buff *skb)
{
	lvs_assert_packet();

	if (af == AF_INET)
		ip_local_out(net, NULL, skb);
	else
		ip6_local_out(net, NULL, skb);
}

void lvs_segment_output(struct net *net, const struct lvs_pkt *ends, const struct lvs_segment *s, bool is_tracked)
{
	struct dst_entry *dst = lvs_route_from(net, ends->af, IPPROTO_TCP, ends->saddr.ip6, ends->sport, ends->daddr.ip6, ends->dport, 0);
	struct sk_buff *skb = dst ? lvs_segment_skb(ends->af, ends->saddr.ip6, ends->sport, ends->daddr.ip6, ends->dport, s, NULL) : NULL;

	lvs_assert_packet();

	if (!skb) {
		dst_release(dst);
		return;
	}
	if (is_tracked)
		nf_reset_ct(skb);
	skb_dst_set(skb, dst);
	lvs_segment_send(net, ends->af, skb);
}

void lvs_segment_answer(const struct lvs_ctx *x, const struct lvs_segment *s)
{
	const struct lvs_pkt *p = &x->pkt;
	const struct lvs_pkt back = { .af = p->af, .saddr = p->daddr, .sport = p->dport, .daddr = p->saddr, .dport = p->sport };

	lvs_segment_output(x->ns->net, &back, s, false);
}

/* RFC 9293, 3.10.7.1 */
void lvs_segment_refuse(const struct lvs_ctx *x)
{
	const struct lvs_pkt *p = &x->pkt;
	struct lvs_segment s, reset = { .flags = LVS_TCP_RST };

	if (!lvs_segment_read(x->skb, p->l4, p->end, &s) || s.flags & LVS_TCP_RST)
		return;
	if (s.flags & LVS_TCP_ACK) {
		reset.seq = s.ack;
	} else {
		reset.flags |= LVS_TCP_ACK;
		reset.ack = s.seq + s.len + !!(s.flags & LVS_TCP_SYN);
	}
	lvs_segment_answer(x, &reset);
}
