// SPDX-License-Identifier: GPL-2.0-or-later
/*
 * Native XDP as a peer in `tests/lab bench kernel`.  "nat" does the least that a balancer must do for a datagram of an
 * established flow: it finds the flow, counts, changes the destination and the TTL, and sends the packet to the next card.
 */
#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/ip.h>
#include <linux/udp.h>

#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

struct flow {
	__u64 packets;
	__be32 server;
	__u8 link[2 * ETH_ALEN];
};

struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, 4096);
	__type(key, __u32[3]);		/* both addresses and both ports */
	__type(value, struct flow);
} flows SEC(".maps");

/* RFC 1624 */
static __always_inline __u16 replaced(__u16 check, __u32 old, __u32 new)
{
	__u32 sum = (__u16)~check + (__u16)~old + (~old >> 16) + (__u16)new + (new >> 16);

	sum = (__u16)sum + (sum >> 16);
	return ~(sum + (sum >> 16));
}

SEC("xdp") int drop(struct xdp_md *packet)
{
	return XDP_DROP;
}

SEC("xdp") int nat(struct xdp_md *packet)
{
	struct ethhdr *link = (void *)(long)packet->data;
	struct iphdr *ip = (void *)(link + 1);
	struct udphdr *udp = (void *)(ip + 1);
	struct flow *flow;

	if ((void *)(udp + 1) > (void *)(long)packet->data_end || link->h_proto != bpf_htons(ETH_P_IP) || ip->ihl != 5)
		return XDP_PASS;
	flow = bpf_map_lookup_elem(&flows, &ip->saddr);
	if (!flow) {
		struct flow first = { .server = bpf_htonl(0x0a020001), .link = { 2, [5] = 3, 2, [11] = 2 } };

		bpf_map_update_elem(&flows, &ip->saddr, &first, BPF_NOEXIST);
		return XDP_DROP;
	}
	flow->packets++;
	udp->check = replaced(udp->check, ip->daddr, flow->server);
	ip->check = replaced(replaced(ip->check, ip->daddr, flow->server), bpf_htons(0x100), 0);
	ip->daddr = flow->server;
	ip->ttl--;
	__builtin_memcpy(link, flow->link, sizeof(flow->link));
	return bpf_redirect(packet->ingress_ifindex + 1, 0);
}

char licence[] SEC("license") = "GPL";
