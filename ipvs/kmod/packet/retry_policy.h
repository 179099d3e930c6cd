/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Decides when another server gets a connection, and stores SYNs for that.  Pure: also built in user space.
 *
 * When a server does not take a connection, another server gets it.  With TCP this is possible as
 * long as no server has answered the client or got its data: then no data is lost or sent twice,
 * and no two servers have the same connection.  This file decides; retry.c acts.
 *
 * Doubt and proof.  A repeated SYN, a missed ARP probe or an error from a router is a doubt.  It
 * may steer a new connection.  A UDP flow in use and a persistence template move only on proof:
 * the server itself refuses, or it is dead (struct lvs_outage).
 *
 * Memory.  A client sends its SYN once and then waits, so the module keeps a copy of
 * each SYN for ten seconds, with the servers that have failed the connection.  The copies
 * are in a set-associative table of fixed size.  A full set evicts its oldest entry.
 * That connection is then retried when the client repeats the SYN.
 */
#ifndef LVS_PACKET_RETRY_POLICY_H
#define LVS_PACKET_RETRY_POLICY_H

#include "sched/fallback.h"

enum {
	LVS_SYN_STORE_WAYS = 4,			/* openings in a set */
	LVS_SYN_STORE_LOCKS = 16,
	LVS_SYN_STORE_PACKET = 88,		/* IPv6 with 28 octets of TCP options */
	LVS_SYN_STORE_JIFFIES = 10 * HZ,
	/* A SYN that comes sooner after another was duplicated by the network. */
	LVS_RETRY_DUPLICATE = HZ / 5,
	/* This many consecutive failures, with any clients, mean that a server is down. */
	LVS_RETRY_STREAK = 3,
};

struct lvs_syn {
	u32 hash;			/* the connection's hash */
	u32 seen;			/* jiffies */
	u32 seq;			/* UDP: 0 */
	int ifindex;			/* where it came in */
	u8 len;				/* length of the copy, from the IP header on; 0: no copy */
	u8 l4;				/* where the TCP header begins */
	bool partial;			/* its checksum covers the pseudo header only */
};

/* The beginning of a connection, until it is answered. */
struct lvs_opening {
	struct lvs_syn syn;
	u32 n_tried;
	u32 tried[LVS_TRIED_MAX];	/* server->id */
	u8 packet[LVS_SYN_STORE_PACKET];
};

struct lvs_syn_store_set {
	struct lvs_opening way[LVS_SYN_STORE_WAYS];
};

struct lvs_syn_store {
	u32 n_sets;			/* a power of two */
	spinlock_t lock[LVS_SYN_STORE_LOCKS];
	struct lvs_syn_store_set set[];
};

/*
 * Stores @syn and its @syn->len octets at @packet.  A repeated SYN keeps its list of failed
 * servers.  These functions are [packet].
 */
void lvs_syn_store_save(struct lvs_syn_store *c, const struct lvs_syn *syn, const void *packet);
/* Copies the opening of the connection with this hash.  False: it is no longer stored. */
bool lvs_syn_store_get(struct lvs_syn_store *c, u32 hash, u32 now, struct lvs_opening *copy);
/*
 * Fills *@tried with the servers that have failed the opening, and adds server @id.  False: @id
 * was tried before, or LVS_TRIED_MAX servers were.
 */
bool lvs_syn_store_add_tried(struct lvs_syn_store *c, u32 hash, u32 seq, u32 now, u32 id,
			     struct lvs_tried *tried);
/* Records that the opening has moved on from the servers in @tried. */
void lvs_syn_store_set_tried(struct lvs_syn_store *c, u32 hash, u32 seq, u32 now,
			     const struct lvs_tried *tried);

/* -------- the decision */

/* The facts when a packet from the client comes for a connection. */
struct lvs_retry_facts {
	u8 proto;
	bool opening;		/* TCP: it is a SYN, and nothing but SYNs came before */
	bool answered;		/* the server has answered */
	bool both_ways;		/* answers pass through here */
	bool refused;		/* the server has refused the connection */
	bool gone;		/* the server is no longer in the service */
	bool silent;		/* it has missed an ARP or ND probe */
	bool dead;		/* see struct lvs_outage */
	bool sticky;		/* a template ties the client to the server, which it has used before */
	bool pinned;		/* see LVS_CONN_PINNED */
	u32 missed;		/* probes in a row that the server has not answered */
	u32 waited;		/* jiffies since the last packet of the client */
	u32 quiet;		/* jiffies since the server answered anybody */
	u32 repeats;		/* earlier retransmissions of the SYN */
	u32 streak;		/* failures of the server since its last answer */
};

enum lvs_retry_action {
	LVS_ACTION_STAY,	/* nothing is wrong */
	LVS_ACTION_WAIT,	/* a repeated SYN; the same server gets it, as it may be up */
	LVS_ACTION_MOVE,	/* another server gets the packet */
};
enum lvs_retry_action lvs_retry_decide(const struct lvs_retry_facts *s);

/* The sender of a reset or of an ICMP error.  A source address proves nothing. */
enum lvs_sender {
	LVS_FROM_STRANGER,	/* a client may have sent it */
	LVS_FROM_UNVERIFIED,	/* probably the server or its path, but the way of the packet does not show it.  The
				 * refusal may be forged, so it does not count against the server
				 */
	LVS_FROM_PATH,		/* this host, or the router that leads to the server and not to the client */
	LVS_FROM_SERVER,	/* the server, which is a neighbour or this host */
};

struct lvs_refusal {
	enum lvs_sender sender;
	bool in_use;		/* a move would take a flow or a template from its server */
	bool partial;		/* the server may still serve the other connections of the template */
	bool dead;		/* see struct lvs_outage */
};
/* May another server get the connection? */
bool lvs_refusal_moves(const struct lvs_refusal *r);

/* Is the TCP segment at @off the refusal of a SYN with *@seq?  NULL: of any SYN. */
bool lvs_refuses_syn(const struct lvs_buf *buf, u32 off, const u32 *seq);

#endif
