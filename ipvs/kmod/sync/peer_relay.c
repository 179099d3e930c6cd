// SPDX-License-Identifier: GPL-2.0
/* A datagram is a struct lvs_relay_head, the IP packet, and a SipHash-2-4 of both with the key of the stream. */
#include <crypto/algapi.h>

#include "packet/nf_hooks.h"
#include "sync/peer_relay.h"
#include "sync/peer_send.h"

enum {
	LVS_ONWARD_SPAN = HZ / 8,	/* in each interval of this length... */
	LVS_ONWARD_MOST = 512,		/* ...this many packets go onward, so a flood is not multiplied */
};

struct lvs_relay_head {
	u8 version;
	u8 relays;			/* this one included */
	u8 is_ipv6;
	u8 zero[5];
	__le64 session;			/* its number at the receiver */
};

enum { LVS_RELAY_OVERHEAD = sizeof(struct lvs_relay_head) + sizeof(__le64) };

/* A copy, because the peer may be freed once g->lock is released. */
struct lvs_relay_target {
	union nf_inet_addr addr;
	siphash_key_t key;
	struct lvs_relay_head head;
};

/* ------------------------------------------------------------------ sending -- */

static void lvs_relay_send_one(const struct lvs_peers *g, const struct lvs_relay_target *to, struct sk_buff *packet)
{
	u32 len = LVS_RELAY_OVERHEAD + packet->len;
	struct sk_buff *skb;
	__le64 tag;

	if (len > LVS_RELAY_LONGEST || (packet->ip_summed == CHECKSUM_PARTIAL && skb_checksum_help(packet)))
		return;
	skb = lvs_peers_alloc(len);
	if (!skb)
		return;
	skb_put_data(skb, &to->head, sizeof(to->head));
	skb_copy_bits(packet, 0, skb_put(skb, packet->len), (int)packet->len);
	tag = cpu_to_le64(siphash(skb->data, skb->len, &to->key));
	skb_put_data(skb, &tag, sizeof(tag));
	lvs_peers_output(g, skb, &to->addr);
}

/* Releases g->lock.  @peer may be NULL. */
static void lvs_relay_send(struct lvs_peers *g, const struct lvs_peer *peer, struct lvs_ctx *x)
	__releases(&g->lock)
{
	struct lvs_relay_target to = {
		.head = { .version = LVS_RELAY_VERSION, .relays = x->relays + 1, .is_ipv6 = x->pkt.af == AF_INET6 },
	};
	struct sk_buff *segments, *each;

	lockdep_assert_held(&g->lock);

	if (peer) {
		to.addr = peer->addr;
		to.key = peer->stream.keys.out;
		to.head.session = cpu_to_le64(peer->stream.theirs);
	}
	spin_unlock(&g->lock);
	if (!peer)
		return;
	if (!skb_is_gso(x->skb)) {
		lvs_relay_send_one(g, &to, x->skb);
		return;
	}
	segments = __skb_gso_segment(x->skb, 0, false);
	if (IS_ERR(segments))
		return;
	for (each = segments; each; each = each->next)
		lvs_relay_send_one(g, &to, each);
	kfree_skb_list(segments);
}

bool lvs_peers_relay_to(struct lvs_ctx *x, u32 rank)
{
	struct lvs_peers *g = rcu_dereference(x->ns->peers);
	const struct lvs_peer *owner = NULL;
	u32 i;

	if (!g)
		return false;
	spin_lock(&g->lock);
	for (i = 0; i < g->n; i++)
		if (g->of[i]->rank == rank && g->of[i]->stream.theirs)
			owner = g->of[i];
	lvs_relay_send(g, owner, x);
	return owner;
}

static bool lvs_relay_is_below(const union nf_inet_addr *a, const union nf_inet_addr *b)
{
	return memcmp(a, b, sizeof(*a)) < 0;
}

/*
 * The directors form a ring in the order of their addresses.  NULL: a packet has passed
 * all of them after so many @relays.
 */
static const struct lvs_peer *lvs_relay_next(const struct lvs_peers *g, u32 relays)
{
	const struct lvs_peer *lowest = NULL, *next = NULL;
	u32 up = 0, i;

	lockdep_assert_held(&g->lock);

	for (i = 0; i < g->n; i++) {
		const struct lvs_peer *peer = g->of[i];

		if (!peer->stream.theirs)
			continue;
		up++;
		if (!lowest || lvs_relay_is_below(&peer->addr, &lowest->addr))
			lowest = peer;
		if (lvs_relay_is_below(&g->own, &peer->addr) && (!next || lvs_relay_is_below(&peer->addr, &next->addr)))
			next = peer;
	}
	if (relays > up)
		return NULL;
	return next ?: lowest;
}

bool lvs_peers_relay_onward(struct lvs_ctx *x)
{
	struct lvs_peers *g = rcu_dereference(x->ns->peers);
	const struct lvs_peer *next;

	if (!g)
		return false;
	spin_lock(&g->lock);
	if (jiffies - g->onward_since >= LVS_ONWARD_SPAN) {
		g->onward_since = jiffies;
		g->onward = 0;
	}
	next = lvs_relay_next(g, x->relays);
	lvs_relay_send(g, next && ++g->onward <= LVS_ONWARD_MOST ? next : NULL, x);
	return next;
}

/* ---------------------------------------------------------------- receiving -- */

static void lvs_relay_deliver(struct lvs_peers *g, const struct lvs_relay_head *head, const u8 *packet, u32 len)
{
	struct sk_buff *skb = lvs_peers_alloc(len);

	if (!skb)
		return;
	skb_put_data(skb, packet, len);
	skb_reset_mac_header(skb);
	skb_reset_network_header(skb);
	skb->protocol = htons(head->is_ipv6 ? ETH_P_IPV6 : ETH_P_IP);
	skb->skb_iif = g->ifindex;
	rcu_read_lock();
	local_bh_disable();
	skb->dev = dev_get_by_index_rcu(g->ns->net, g->ifindex);
	if (!skb->dev || lvs_hook_relayed(g->ns, skb, head->is_ipv6 ? AF_INET6 : AF_INET, head->relays) != NF_STOLEN)
		kfree_skb_reason(skb, SKB_DROP_REASON_NO_SOCKET);
	local_bh_enable();
	rcu_read_unlock();
}

enum lvs_stream_got lvs_peers_relay_receive(struct lvs_peers *g, const struct lvs_peer *peer, const u8 *data, u32 len)
{
	struct lvs_relay_head head;
	__le64 tag;

	lockdep_assert_held(&g->busy);

	if (len <= LVS_RELAY_OVERHEAD || len > LVS_RELAY_LONGEST)
		return LVS_STREAM_BROKEN;
	tag = cpu_to_le64(siphash(data, len - sizeof(tag), &peer->stream.keys.in));
	if (crypto_memneq(&tag, data + len - sizeof(tag), sizeof(tag)))
		return LVS_STREAM_FORGED;
	memcpy(&head, data, sizeof(head));
	if (!head.session || le64_to_cpu(head.session) != READ_ONCE(peer->stream.mine))
		return LVS_STREAM_OLD;
	if (!head.relays)
		return LVS_STREAM_BROKEN;
	lvs_relay_deliver(g, &head, data + sizeof(head), len - LVS_RELAY_OVERHEAD);
	return LVS_STREAM_GOOD;
}
