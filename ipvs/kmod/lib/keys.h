/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The keys and settings of services and servers, as clients send them.  Plain
 * values, shared by the parsers (also built in user space) and the objects.
 */
#ifndef LVS_LIB_KEYS_H
#define LVS_LIB_KEYS_H

#include "lib/kernel.h"

/* With a fwmark, the key is (af, fwmark) and the other fields are 0. */
struct lvs_svc_key {
	u16 af;
	u16 proto;
	__be16 port;
	u32 fwmark;
	union nf_inet_addr addr;	/* unused bytes zero */
};

static inline bool lvs_same_service(const struct lvs_svc_key *a, const struct lvs_svc_key *b)
{
	if (a->af != b->af || a->fwmark != b->fwmark)
		return false;
	return a->fwmark || (a->proto == b->proto && a->port == b->port &&
			     !memcmp(&a->addr, &b->addr, sizeof(a->addr)));
}

struct lvs_svc_cfg {
	u32 flags, flags_mask;		/* as in the FLAGS attribute */
	u32 timeout;			/* seconds */
	u32 netmask;			/* raw: be32 mask (IPv4), prefix length (IPv6) */
	char sched[IP_VS_SCHEDNAME_MAXLEN];	/* "none": none */
	char pe[IP_VS_PENAME_MAXLEN + 1];	/* "": none */
	u16 last_port;			/* ends a range; 0: the service has one port */
	struct lvs_svc_key sessions;	/* the service whose sessions it shares; all 0: none */
};

struct lvs_dest_key {
	u16 af;				/* 0: the service's */
	__be16 port;
	union nf_inet_addr addr;	/* unused bytes zero */
};

struct lvs_dest_cfg {
	u32 fwd;			/* FWD_METHOD; masked by & 7 inside */
	int weight;
	u32 u_threshold, l_threshold;
	u8 tun_type;
	__be16 tun_port;
	u16 tun_flags;
	u32 idle_timeout;		/* seconds; 0: the namespace's */
	/* Full NAT.  The addresses are packed, and belong to the caller. */
	u16 sources_size;		/* octets; 0: plain NAT, or another method */
	u8 proxy;			/* version of the PROXY protocol; 0: no header */
	const __be32 *sources;
};

static __always_inline u32 lvs_addr_size(u16 af)
{
	return af == AF_INET ? sizeof(__be32) : sizeof(struct in6_addr);
}

/* Settings of a synchronisation daemon; 0: the default. */
struct lvs_sync_cfg {
	char ifname[IP_VS_IFNAME_MAXLEN];
	u32 id;
	u16 maxlen;			/* datagram size, without headers */
	u16 group_af;
	union nf_inet_addr group;
	u16 port;			/* the first of sync_ports ports */
	u8 ttl;
};

enum { LVS_PEERS_MAX = 16, LVS_PEERS_KEY = 16, LVS_SHARES_MAX = 32, LVS_NO_RANK = 255 };

struct lvs_peer_state {
	union nf_inet_addr addr;	/* unused bytes zero */
	u8 rank;			/* or LVS_NO_RANK; not in a dump */
	/* Only a dump fills in the rest. */
	bool is_up, is_whole;
	u32 there, here;		/* connections in use in the peer's last sweep; how many have a server here */
	u64 repeats;
};

/* The directors that get connection records by unicast. */
struct lvs_peers_cfg {
	u16 af;				/* 0: there is no unicast */
	bool multicast;			/* multicast stays on as well */
	bool has_key;
	u8 shares, own_rank;		/* for the source ports; 0 shares: they follow from the addresses */
	u8 key[LVS_PEERS_KEY];		/* all zeros without a key, and in a dump */
	union nf_inet_addr own;
	u32 n;
	struct lvs_peer_state of[LVS_PEERS_MAX];
};

static inline bool lvs_peers_cfg_has(const struct lvs_peers_cfg *cfg, const union nf_inet_addr *addr)
{
	u32 i;

	for (i = 0; i < cfg->n; i++)
		if (!memcmp(&cfg->of[i].addr, addr, sizeof(*addr)))
			return true;
	return false;
}

/* The most control ports that a helper can have. */
enum { LVS_HELPER_PORTS = 8 };

#endif
