/* SPDX-License-Identifier: GPL-2.0 WITH Linux-syscall-note */
/*
 * LVSD_IPVS: what lvsd's ip_vs.ko offers beside the generic netlink family IPVS.
 * That family is on the kernel's own module too; this one only on ours, so that
 * resolving its name tells whether any of the following can be used.
 *
 * Generation.  Each network namespace counts its changes, whoever makes them
 * (either family, the end of a namespace excepted).  GET_GENERATION tells the
 * number.
 *
 * Events.  Members of the group "events" get one EVENT message for every change,
 * in order, each with the generation it made.  A gap in the generations, or
 * ENOBUFS from the socket, means that messages were lost: list everything anew.
 * The nests SERVICE and SERVER in it have the attributes IPVS_SVC_ATTR_* and
 * IPVS_DEST_ATTR_* of linux/ip_vs.h, without counters; a removed service has its
 * key only.  A removed service stands for all its servers.
 *
 * Batch.  One BATCH request does all of its steps or none.  A step is one of the
 * attributes SERVICE_*, and SERVER attributes behind it belong to it; they are
 * all at the top level of the message, in order, because a nest could not hold
 * more than 64 KiB.  (A message may be as long as the socket's send buffer.)
 *
 *   SERVICE_SET       full; is made, or changed to be so; servers stay
 *   SERVICE_REPLACE   full; the same, and its servers will be those that follow
 *   SERVICE_SERVERS   key; must exist; its servers will be those that follow
 *   SERVICE_DEL       key; must exist; goes, with its servers
 *
 * At most one step per service, and each server once in a step: else EINVAL.
 * Servers that stay keep their counters, connections and place; what is the same
 * already is left alone.  New ones come in front in the order given, as with one
 * NEW_DEST after the other; what has to go goes last.  With EXPECT the request is
 * only done while that is the generation, else ESTALE.  Packets never see a batch
 * that is wrong, nor a service without servers that has some before and after.
 *
 * Success answers with one BATCH message with GENERATION.  A failure in a step
 * answers with one BATCH message with ERROR (positive errno), STEP and, if it was
 * one of the servers, SERVER_INDEX, both counted from 0 (the server within its
 * step), before the usual NLMSG_ERROR with the errno the same request would get
 * from IPVS; NLMSGERR_ATTR_OFFS there is the offset of the attribute at fault.
 * No event tells of a batch that failed, and it leaves the generation alone.
 *
 * Limits.  GET_LIMITS tells how many connections there are (CONNECTIONS, templates
 * included) and may be (CONN_MAX), and what the limit and floods have cost since the
 * namespace began: REFUSED new connections, because all there were were in use or for
 * want of memory; DISPLACED closed, half-open and idle ones, which made room for new ones
 * or went by drop_entry; DELAYED openings, which a client has to send again while there is a
 * flood.  REFUSED growing means that clients get no service.
 *
 * Second chance.  A connection that its server refuses or does not answer goes to another
 * server (README.md of the module says when).  The flag LVSD_IPVS_SVC_F_NO_RETRY in
 * IPVS_SVC_ATTR_FLAGS turns this off for a service; the kernel's own module stores the flag
 * and ignores it.  The sysctl net.ipv4.vs.conn_retry turns it off for the whole namespace.
 * Failures are counted in both cases.
 *
 * Health.  The module counts for each server:
 *   SERVER_REFUSED     connections it refused: a TCP reset, or an ICMP error "unreachable",
 *                      came instead of an answer.  Seen with NAT only.
 *   SERVER_UNANSWERED  connections whose client had to repeat its SYN, because no answer
 *                      was seen.  Any client can cause this, by not going on.
 *   SERVER_MOVED       of both, connections that another server got
 *   STREAK             failures of both kinds since it last answered a connection
 * The counters begin at 0 when the server is added for the first time; ZERO leaves them alone.
 *
 * Members of the group "health" get a HEALTH message when a server fails: with SERVICE (its
 * key), SERVER (IPVS_DEST_ATTR_ADDR_FAMILY, _ADDR and _PORT), the four counters and REASON, the
 * failure that caused the message.  It is sent with the failure that brings STREAK to BURST or
 * more, but for each server at most once in PAUSE milliseconds.  SET_HEALTH sets BURST (1 to
 * 1,000,000, at first 1) and PAUSE (0 to 3,600,000, at first 1,000) for the namespace; an
 * attribute that is missing keeps its value; a value out of range fails with ERANGE and changes
 * nothing.  Messages may be lost; ENOBUFS from the socket tells.
 *
 * GET_HEALTH is a dump: one HEALTH message, without REASON, for each server that has ever
 * failed.
 *
 * Fast path.  Packets of established connections can skip the IP layer; net.ipv4.vs.fast_path
 * and the flags FAST_* of a service say when.  GET_FAST answers with one message for each
 * service: SERVICE with its key, FAST_MODE, FAST_PACKETS (how many packets of both directions
 * have taken the fast path; the number begins again after 2^32) and, if netfilter hooks of
 * others prevent it in mode AUTO, FAST_BLOCKER with the first of them, such as
 * "nft_do_chain_ipv4 in FORWARD: NAME".  Only a chain of nftables has the colon and a name.
 *
 * Synchronisation.  GET_SYNC tells what the synchronisation daemons have done since the namespace
 * began.  In records, one for each connection: SYNC_TOLD to other directors; SYNC_LOST, which did
 * not leave; SYNC_HEARD, which a connection here has followed; SYNC_UNKNOWN, which name no server
 * of this director.  In datagrams, which are dropped: SYNC_FOREIGN, with another id or version;
 * SYNC_BROKEN, malformed.
 *
 * Every command needs CAP_NET_ADMIN, as in IPVS; so do the groups.
 */
#ifndef LVSD_IPVS_H
#define LVSD_IPVS_H

#define LVSD_IPVS_GENL_NAME "LVSD_IPVS"
#define LVSD_IPVS_GENL_VERSION 1
#define LVSD_IPVS_GROUP_EVENTS "events"
#define LVSD_IPVS_GROUP_HEALTH "health"

/* In IPVS_SVC_ATTR_FLAGS: a connection stays with its first server, whatever that does. */
#define LVSD_IPVS_SVC_F_NO_RETRY 0x01000000

enum lvsd_ipvs_cmd {
	LVSD_IPVS_CMD_UNSPEC,
	LVSD_IPVS_CMD_GET_GENERATION,
	LVSD_IPVS_CMD_BATCH,
	LVSD_IPVS_CMD_EVENT,		/* from the kernel only */
	LVSD_IPVS_CMD_GET_LIMITS,
	LVSD_IPVS_CMD_HEALTH,		/* from the kernel only */
	LVSD_IPVS_CMD_GET_HEALTH,	/* dump */
	LVSD_IPVS_CMD_SET_HEALTH,
	LVSD_IPVS_CMD_GET_FAST,		/* dump */
	LVSD_IPVS_CMD_GET_SYNC,
	LVSD_IPVS_CMD_END,
};

enum lvsd_ipvs_attr {
	LVSD_IPVS_ATTR_UNSPEC,
	LVSD_IPVS_ATTR_PAD,
	LVSD_IPVS_ATTR_GENERATION,	/* u64 */
	LVSD_IPVS_ATTR_EVENT,		/* u32, enum lvsd_ipvs_event */
	LVSD_IPVS_ATTR_SERVICE,		/* nest; in events */
	LVSD_IPVS_ATTR_SERVER,		/* nest; in events and batches */
	LVSD_IPVS_ATTR_SERVICE_SET,	/* nest; these four in batches */
	LVSD_IPVS_ATTR_SERVICE_REPLACE,
	LVSD_IPVS_ATTR_SERVICE_SERVERS,
	LVSD_IPVS_ATTR_SERVICE_DEL,
	LVSD_IPVS_ATTR_EXPECT,		/* u64 */
	LVSD_IPVS_ATTR_ERROR,		/* u32 */
	LVSD_IPVS_ATTR_STEP,		/* u32 */
	LVSD_IPVS_ATTR_SERVER_INDEX,	/* u32 */
	LVSD_IPVS_ATTR_CONNECTIONS,	/* u32; these five of GET_LIMITS */
	LVSD_IPVS_ATTR_CONN_MAX,	/* u32 */
	LVSD_IPVS_ATTR_REFUSED,		/* u64 */
	LVSD_IPVS_ATTR_DISPLACED,	/* u64 */
	LVSD_IPVS_ATTR_DELAYED,		/* u64 */
	LVSD_IPVS_ATTR_SERVER_REFUSED,	/* u64; these five in HEALTH */
	LVSD_IPVS_ATTR_SERVER_UNANSWERED,	/* u64 */
	LVSD_IPVS_ATTR_SERVER_MOVED,	/* u64 */
	LVSD_IPVS_ATTR_STREAK,		/* u32 */
	LVSD_IPVS_ATTR_REASON,		/* u32, enum lvsd_ipvs_reason */
	LVSD_IPVS_ATTR_BURST,		/* u32; these two in SET_HEALTH */
	LVSD_IPVS_ATTR_PAUSE,		/* u32, milliseconds */
	LVSD_IPVS_ATTR_FAST_MODE,	/* u32, enum lvsd_ipvs_fast; these three of GET_FAST */
	LVSD_IPVS_ATTR_FAST_PACKETS,	/* u32 */
	LVSD_IPVS_ATTR_FAST_BLOCKER,	/* string */
	LVSD_IPVS_ATTR_SYNC_TOLD,	/* u64; these six of GET_SYNC */
	LVSD_IPVS_ATTR_SYNC_LOST,	/* u64 */
	LVSD_IPVS_ATTR_SYNC_HEARD,	/* u64 */
	LVSD_IPVS_ATTR_SYNC_UNKNOWN,	/* u64 */
	LVSD_IPVS_ATTR_SYNC_FOREIGN,	/* u64 */
	LVSD_IPVS_ATTR_SYNC_BROKEN,	/* u64 */
	LVSD_IPVS_ATTR_END,
};

enum lvsd_ipvs_fast {			/* values of net.ipv4.vs.fast_path */
	LVSD_IPVS_FAST_NEVER,
	LVSD_IPVS_FAST_AUTO,
	LVSD_IPVS_FAST_ALWAYS,
};

/* Flags of a service, in struct ip_vs_flags; the kernel's own module keeps and ignores them.
 * The fast path, instead of what net.ipv4.vs.fast_path says. */
#define LVSD_IPVS_SVC_F_FAST_NEVER 0x02000000
#define LVSD_IPVS_SVC_F_FAST_ALWAYS 0x04000000

enum lvsd_ipvs_event {
	LVSD_IPVS_EVENT_SERVICE_ADDED = 1,
	LVSD_IPVS_EVENT_SERVICE_CHANGED,
	LVSD_IPVS_EVENT_SERVICE_REMOVED,
	LVSD_IPVS_EVENT_SERVER_ADDED,
	LVSD_IPVS_EVENT_SERVER_CHANGED,
	LVSD_IPVS_EVENT_SERVER_REMOVED,
	LVSD_IPVS_EVENT_CONFIG_CHANGED,	/* timeouts; no nest */
	LVSD_IPVS_EVENT_ZEROED,		/* SERVICE: that one; none: everything */
};

enum lvsd_ipvs_reason {
	LVSD_IPVS_REASON_REFUSED = 1,	/* the server, or a router in front of it, said no */
	LVSD_IPVS_REASON_UNANSWERED,	/* a client repeated its SYN */
	LVSD_IPVS_REASON_UNREACHABLE,	/* the server's address is not resolved (ARP, ND) */
};

#endif
