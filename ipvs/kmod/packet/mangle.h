/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Changes the headers of a packet: address and port of one end, and the TCP numbers of late binding.
 * Inline, for xmit.c and fastpath/ingress.c.
 */
#ifndef LVS_PACKET_MANGLE_H
#define LVS_PACKET_MANGLE_H

#include <net/ip.h>
#include <net/sctp/checksum.h>

#include "conn/conn_table.h"
#include "lib/parse.h"

static __always_inline u32 lvs_l4_header(u8 proto)
{
	switch (proto) {
	case IPPROTO_TCP:
		return sizeof(struct tcphdr);
	case IPPROTO_UDP:
		return sizeof(struct udphdr);
	case IPPROTO_SCTP:
		return sizeof(struct sctphdr);
	default:
		return 0;
	}
}

/* skb_ensure_writable(), with the common case inline. */
static __always_inline bool lvs_writable(struct sk_buff *skb, u32 need)
{
	if (likely(need <= skb_headlen(skb) &&
		   (!skb_cloned(skb) || skb_clone_writable(skb, need))))
		return true;
	return !skb_ensure_writable(skb, need);
}

/*
 * Applies the shift of an LVS_CONN_LATE connection to the TCP header at @l4.  False: the header is
 * truncated, or memory is short.
 */
static inline bool lvs_shift_skb(struct sk_buff *skb, u32 l4, const struct lvs_conn *cp, bool reply)
{
	u32 size;

	if (unlikely(!pskb_may_pull(skb, l4 + LVS_TCP_HEADER)))
		return false;
	size = ((const struct tcphdr *)(skb->data + l4))->doff * 4U;
	if (unlikely(size < LVS_TCP_HEADER || !lvs_writable(skb, l4 + size)))
		return false;
	lvs_shift_header(lvs_conn_shift(cp), skb->data + l4, size, reply, skb->ip_summed != CHECKSUM_PARTIAL);
	return true;
}

/* With checksum offload, the field holds only the sum of the pseudo header. */
static __always_inline void lvs_move_l4_sum(struct sk_buff *skb, __sum16 *field, struct lvs_delta d,
					    bool udp)
{
	if (skb->ip_summed == CHECKSUM_PARTIAL) {
		*field = ~lvs_sum_move(~*field, d.addr, false);
		return;
	}
	if (udp && !*field)
		return;
	*field = lvs_sum_move(*field, d.l4, udp);
	/* The receiving device's checksum covers the old bytes. */
	skb_forward_csum(skb);
}

/* SCTP's checksum covers ports but no addresses, and cannot be updated incrementally. */
static inline void lvs_sctp_sum(struct sk_buff *skb, u32 off)
{
	struct sctphdr *h = (struct sctphdr *)(skb->data + off);

	h->checksum = sctp_compute_cksum(skb, off);
	skb->ip_summed = CHECKSUM_UNNECESSARY;
}

static __always_inline void lvs_rewrite_l4(struct sk_buff *skb, const struct lvs_pkt *pkt, __be16 port,
					   struct lvs_delta d, bool source)
{
	void *h = skb->data + pkt->l4;
	__be16 *ports = h, *ours = &ports[source ? 0 : 1];
	bool moved = *ours != port;

	*ours = port;
	if (pkt->proto == IPPROTO_TCP)
		lvs_move_l4_sum(skb, &((struct tcphdr *)h)->check, d, false);
	else if (pkt->proto == IPPROTO_UDP)
		lvs_move_l4_sum(skb, &((struct udphdr *)h)->check, d, true);
	else if (moved && skb->ip_summed != CHECKSUM_PARTIAL)
		lvs_sctp_sum(skb, pkt->l4);
}

/* The IP header must be writable.  If the packet has ports, so must the transport header. */
static __always_inline void lvs_rewrite_headers(struct sk_buff *skb, const struct lvs_pkt *pkt, u8 af,
						const __be32 *addr, __be16 port, struct lvs_delta delta,
						bool source)
{
	if (af == AF_INET) {
		struct iphdr *ip = (struct iphdr *)(skb->data + pkt->l3);

		*(source ? &ip->saddr : &ip->daddr) = *addr;
		ip->check = lvs_sum_move(ip->check, delta.addr, false);
	} else {
		struct ipv6hdr *ip = (struct ipv6hdr *)(skb->data + pkt->l3);

		memcpy(source ? &ip->saddr : &ip->daddr, addr, sizeof(ip->saddr));
	}
	if (pkt->flags & LVS_PKT_PORTS)
		lvs_rewrite_l4(skb, pkt, port, delta, source);
}

/* Full NAT: also replaces the client's end, after lvs_rewrite_headers().  That has moved the checksums for both ends. */
static __always_inline void lvs_rewrite_client(struct sk_buff *skb, const struct lvs_pkt *pkt, u8 af,
					       const struct lvs_conn *cp, bool reply)
{
	const __be32 *addr = reply ? lvs_end_addr(cp, af, LVS_CLIENT) : lvs_conn_source(cp);
	__be16 *ports = (__be16 *)(skb->data + pkt->l4);

	if (af == AF_INET) {
		struct iphdr *ip = (struct iphdr *)(skb->data + pkt->l3);

		*(reply ? &ip->daddr : &ip->saddr) = *addr;
	} else {
		struct ipv6hdr *ip = (struct ipv6hdr *)(skb->data + pkt->l3);

		memcpy(reply ? &ip->daddr : &ip->saddr, addr, sizeof(ip->saddr));
	}
	ports[reply] = reply ? cp->cport : cp->sport;
}

/* Replaces one address in the writable IP header of @at.  Only the checksum of that header follows. */
void lvs_put_addr(struct sk_buff *skb, const struct lvs_pkt *at, const __be32 *addr, bool source);
/* Makes the headers writable, and rewrites them.  False: there is no memory. */
bool lvs_rewrite_skb(struct sk_buff *skb, const struct lvs_pkt *pkt, const __be32 *addr,
		     __be16 port, struct lvs_delta delta, bool source);

#endif
