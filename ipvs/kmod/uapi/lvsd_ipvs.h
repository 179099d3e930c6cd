/* SPDX-License-Identifier: GPL-2.0 WITH Linux-syscall-note */
/*
 * LVSD_IPVS: the generic netlink family that lvsd's ip_vs.ko offers in addition to
 * IPVS.  The kernel's own module has only IPVS.  So a program can use the features
 * below if it can resolve the name LVSD_IPVS.
 *
 * Generation.  Each network namespace counts the changes made through either family.
 * Destroying the namespace does not count.  GET_GENERATION returns the number.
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
 *   SERVICE_SET       whole service; creates or updates it; keeps its servers
 *   SERVICE_REPLACE   the same, but the servers that follow replace its servers
 *   SERVICE_SERVERS   key of an existing service; the servers that follow replace its servers
 *   SERVICE_DEL       key of an existing service; deletes it with its servers
 *
 * A batch may have one step per service, and a step may name a server once: else
 * EINVAL.  Servers that stay keep their counters, connections and position.
 * Unchanged objects are not touched.  New servers are inserted at the front in the
 * order given, as by a series of NEW_DEST.  Removals come last.  With EXPECT, the
 * request fails with ESTALE unless EXPECT is the current generation.  Packets never
 * see an invalid batch.  A service that has servers before and after the batch also
 * has some during it.
 *
 * On success, the reply is one BATCH message with GENERATION.  If a step fails, the
 * reply is one BATCH message with ERROR (positive errno), STEP and, if a server is
 * at fault, SERVER_INDEX within that step.  Both count from 0.  The usual
 * NLMSG_ERROR follows, with the errno that IPVS would return for the same request.
 * Its NLMSGERR_ATTR_OFFS is the offset of the attribute at fault.  A failed batch
 * sends no event and does not change the generation.
 *
 * Limits.  GET_LIMITS returns the number of connections (CONNECTIONS, templates included),
 * their limit (CONN_MAX), and three counters since the namespace was created:
 *   REFUSED    new connections refused because the table was full of connections in use, or
 *              memory was short.  If it grows, clients get no service.
 *   DISPLACED  closed, half-open and idle connections evicted for new ones or by drop_entry
 *   DELAYED    SYN and INIT packets dropped during a flood, which the client must repeat
 *
 * Retry.  A connection that its server refuses or does not answer goes to another
 * server (README.md of the module says when).  The flag LVSD_IPVS_SVC_F_NO_RETRY in
 * IPVS_SVC_ATTR_FLAGS turns this off for a service; the kernel's own module stores the flag
 * and ignores it.  The sysctl net.ipv4.vs.conn_retry turns it off for the whole namespace.
 * Failures are counted in both cases.
 *
 * Health.  The module counts for each server:
 *   SERVER_REFUSED     connections it refused: a TCP reset, or an ICMP error "unreachable",
 *                      came from its next hop instead of an answer.  With direct routing these go
 *                      straight to the client.  Subflows of Multipath TCP do not count.
 *   SERVER_UNANSWERED  connections whose client had to repeat its SYN, because no answer
 *                      was seen.  Any client can cause this by not completing the handshake.
 *   SERVER_MOVED       failed connections that were moved to another server
 *   STREAK             consecutive failures since the server last answered a connection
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
 * Fast path.  Packets can skip the IP layer; net.ipv4.vs.fast_path
 * and the flags FAST_* of a service say when.  GET_FAST answers with one message for each
 * service: SERVICE with its key, FAST_MODE and FAST_PACKETS (packets of both directions that
 * took the fast path, modulo 2^32).  If a foreign netfilter hook blocks the fast path in mode
 * AUTO, FAST_BLOCKER names the first such hook, for example "nft_do_chain_ipv4 in FORWARD:
 * NAME".  Only an nftables chain has the colon and a name.  FAST_CAUSE says why other packets of
 * the last ten seconds took the whole stack.
 * A service with the scheduler mh also has CHECKSUM, which is equal for equal tables.
 *
 * Permits.  In mode AUTO, the flows of a server with a permit also skip nftables, conntrack and NAT.
 *   GET_FIREWALL      answers with FIREWALL_SERIAL and FIREWALL_FLAGS.  The serial number changes with
 *                     every transaction of nftables, with the number of these hooks, and with the
 *                     flags.  ESRCH: the namespace never had a service.
 *   FIREWALL_CHANGED  goes once to the socket that sent the last GET_FIREWALL, when the number changes.
 *   SET_PERMITS       has FIREWALL_SERIAL, and then any number of SERVICE (a key), PERMIT and SERVER (a
 *                     key).  Each SERVER of the last SERVICE gets the last PERMIT, until the number
 *                     changes.  Unknown services and servers are skipped.  ESTALE: it has changed.
 *                     With full NAT a permit covers only the present source addresses of the server, and
 *                     the source ports of the last PERMIT_PORTS: bit n stands for the 1,024 ports from
 *                     1024 * n on.  The default has all bits but the first.
 *
 * Synchronisation.  GET_SYNC returns the counters of the sync daemons since the namespace was
 * created.  Four count records, each of which describes one connection:
 *   SYNC_TOLD     sent to other directors
 *   SYNC_LOST     could not be sent
 *   SYNC_HEARD    received and applied to a connection
 *   SYNC_UNKNOWN  received, but they name no server of this director
 * Four count dropped datagrams:
 *   SYNC_FOREIGN  with another sync id or version
 *   SYNC_BROKEN   malformed
 *   SYNC_FORGED   with a wrong key, from an unknown sender, or by multicast while that is off
 *   SYNC_OLD      duplicates, or from an earlier session
 *
 * Peers.  SET_PEERS makes the daemons send and receive by unicast, on UDP port 8848 and the
 * interface of the backup daemon.  It replaces all settings: OWN_ADDRESS (4 or 16 octets); up to
 * 16 times PEER_ADDRESS, of the same family; KEY (16 octets), without which nothing is
 * authenticated; and the flag MULTICAST, which keeps protocol version 1 running for directors that
 * are not peers.  An empty request ends unicast, and so does stopping either daemon.  If
 * OWN_ADDRESS and KEY are unchanged, the remaining peers keep their sessions.  EINVAL, E2BIG and
 * ESRCH (a daemon is not running) change nothing.  After an error of bind(2) the settings are in
 * force without peers.
 *
 * GET_SYNC shows OWN_ADDRESS, the flags HAS_KEY and MULTICAST, and a nest PEER for each peer:
 *   PEER_ADDRESS
 *   PEER_UP       flag: a session with the peer exists
 *   PEER_WHOLE    flag: the peer has sent all its connections
 *   PEER_THERE    how many of them were in use and belong to a service of this director
 *   PEER_HERE     how many of PEER_THERE have their server on this director, too
 *   PEER_REPEATS  datagrams retransmitted to the peer
 *
 * Heartbeat.  The module sends the VRRP adverts of a master whose daemon stalls or has ended.  The
 * three commands name a virtual router by BEAT_IFINDEX and BEAT_ROUTER.
 *   SET_BEAT  The daemon has just sent BEAT_PACKETS: whole IP packets without options, one behind
 *             the other, one for each destination.  If no SET_BEAT follows within 1.25 times
 *             BEAT_INTERVAL, the module sends them once in each interval, until BEAT_LEASE is over
 *             or it hears a master that wins the election.  With BEAT_MAC, multicast comes from
 *             that address.  Errors: EINVAL, a packet is no advert of this router; EMSGSIZE, it
 *             exceeds the MTU; ENODEV; ENOSPC, the namespace has 4,096 leases.
 *   GET_BEAT  answers with BEAT_AGE, the time since the last advert of daemon or module.
 *   DEL_BEAT  ends the lease.  Both fail with ESRCH if the module does not know the router.
 *
 * Late binding.  In a TCP service with the flag LVSD_IPVS_SVC_F_LATE, a worker chooses the server
 * by the first bytes of the client.  The service needs no scheduler, and its servers need NAT,
 * or full NAT without PROXY.
 *   LATE_JOIN      makes the socket that sends it a worker, until it is closed.  A process without
 *                  privileges may get that socket.  ENOSPC: the namespace has 64 workers.
 *   LATE_QUESTION  goes to one worker: QUESTION, and DATA with all bytes so far, at most 16 KiB.  It
 *                  comes again with more bytes, with a repetition, and when a server has failed.
 *   LATE_VERDICT   answers with VERDICT.  A worker that needs more bytes does not answer.  A verdict
 *                  that comes too late is ignored.  EPERM: the socket is no worker.
 * The TCP socket that listens on the virtual address gets the connection if the verdict has port 0 or
 * no server of the service, if no verdict has come after a second, and after four failed servers.  It
 * gets every new connection while there is no worker, or with LVSD_IPVS_SVC_F_LATE_CLOSED.
 *
 * Full NAT.  From version 2 of this family on, a server with the method MASQ may have these attributes in its nest,
 * in NEW_DEST and SET_DEST of the family IPVS and in BATCH.  Dumps and events show them.
 *   DEST_ATTR_SOURCES  The server sees one of these addresses in place of the client's.  A connection gets only an
 *                      address that the director has at that time.  Without the attribute the server has plain NAT.
 *   DEST_ATTR_PROXY    TCP connections begin with a header of this version of the PROXY protocol.  It needs SOURCES.
 *   DEST_ATTR_NO_PORT  Only in dumps: the connections that the server could not take because no port was left,
 *                      also if another server took them.  ZERO leaves it alone.
 * A change applies to new connections only.  EINVAL: another method, an address that is not unicast, or a service of
 * another protocol than TCP and, without PROXY, UDP.  /proc/net/ip_vs_conn_fullnat lists the connections with their
 * source.  With SET_PEERS, each director takes its ports from a share of its own; the shares follow from the set of
 * addresses, so a peer should stay in that set while it is unreachable.  Or SET_PEERS names them: SHARES is their
 * number, up to 32, and OWN_RANK is below it.  A PEER_RANK belongs to the PEER_ADDRESS before it.  Then no director takes
 * a port of another.
 *
 * Idle timeout.  A server of any method may have DEST_ATTR_IDLE_TIMEOUT in its nest, from 1 to 2,000,000 (else EINVAL).
 * It replaces the namespace's timeout for UDP flows and for established connections, from their next packet on.
 *
 * Sets of ports.  A service with an address and a port may have these in its nest (else EINVAL):
 *   SVC_ATTR_LAST_PORT  It takes all ports from its own to this higher one, before any service for one of these ports.  A server
 *                       with the port of the service gets each connection on the port that the client has used.
 *   SVC_ATTR_SESSIONS   The key of another persistent service of its family.  That service chooses the server of a new session,
 *                       and has the template.  The server is the one with the same address here.
 *
 * Every other command needs CAP_NET_ADMIN, as in IPVS; so do the groups.
 */
#ifndef LVSD_IPVS_H
#define LVSD_IPVS_H

#include <linux/types.h>

#define LVSD_IPVS_GENL_NAME "LVSD_IPVS"
#define LVSD_IPVS_GENL_VERSION 4	/* 1 has no full NAT, 2 no idle timeout, 3 no sets of ports */
#define LVSD_IPVS_GROUP_EVENTS "events"
#define LVSD_IPVS_GROUP_HEALTH "health"

/* In IPVS_SVC_ATTR_FLAGS: a connection stays with its first server, even if that server fails. */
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
	LVSD_IPVS_CMD_SET_PEERS,
	LVSD_IPVS_CMD_SET_BEAT,
	LVSD_IPVS_CMD_GET_BEAT,
	LVSD_IPVS_CMD_DEL_BEAT,
	LVSD_IPVS_CMD_LATE_JOIN,
	LVSD_IPVS_CMD_LATE_QUESTION,	/* from the kernel only */
	LVSD_IPVS_CMD_LATE_VERDICT,
	LVSD_IPVS_CMD_GET_FIREWALL,
	LVSD_IPVS_CMD_FIREWALL_CHANGED,	/* from the kernel only */
	LVSD_IPVS_CMD_SET_PERMITS,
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
	LVSD_IPVS_ATTR_SYNC_FORGED,	/* u64; these two of GET_SYNC, too */
	LVSD_IPVS_ATTR_SYNC_OLD,	/* u64 */
	LVSD_IPVS_ATTR_OWN_ADDRESS,	/* binary; these four in SET_PEERS */
	LVSD_IPVS_ATTR_PEER_ADDRESS,	/* binary */
	LVSD_IPVS_ATTR_KEY,		/* binary */
	LVSD_IPVS_ATTR_MULTICAST,	/* flag */
	LVSD_IPVS_ATTR_HAS_KEY,		/* flag */
	LVSD_IPVS_ATTR_PEER,		/* nest, with the next five */
	LVSD_IPVS_ATTR_PEER_UP,		/* flag */
	LVSD_IPVS_ATTR_PEER_WHOLE,	/* flag */
	LVSD_IPVS_ATTR_PEER_THERE,	/* u32 */
	LVSD_IPVS_ATTR_PEER_HERE,	/* u32 */
	LVSD_IPVS_ATTR_PEER_REPEATS,	/* u64 */
	LVSD_IPVS_ATTR_CHECKSUM,	/* u32; of GET_FAST */
	LVSD_IPVS_ATTR_BEAT_IFINDEX,	/* u32 */
	LVSD_IPVS_ATTR_BEAT_ROUTER,	/* u32: the VRID, plus LVSD_IPVS_BEAT_IPV6 for IPv6 */
	LVSD_IPVS_ATTR_BEAT_PACKETS,	/* at most LVSD_IPVS_BEAT_MAX_SIZE bytes */
	LVSD_IPVS_ATTR_BEAT_MAC,	/* 6 bytes */
	LVSD_IPVS_ATTR_BEAT_INTERVAL,	/* u32, milliseconds, 10 to 255,000 */
	LVSD_IPVS_ATTR_BEAT_LEASE,	/* u32, milliseconds */
	LVSD_IPVS_ATTR_BEAT_AGE,	/* u64, nanoseconds */
	LVSD_IPVS_ATTR_QUESTION,	/* struct lvsd_ipvs_question */
	LVSD_IPVS_ATTR_DATA,		/* binary */
	LVSD_IPVS_ATTR_VERDICT,		/* struct lvsd_ipvs_verdict */
	LVSD_IPVS_ATTR_FIREWALL_SERIAL,	/* u32 */
	LVSD_IPVS_ATTR_FIREWALL_FLAGS,	/* u32, enum lvsd_ipvs_firewall */
	LVSD_IPVS_ATTR_PERMIT,		/* struct lvsd_ipvs_permit */
	LVSD_IPVS_ATTR_FAST_CAUSE,	/* u32, enum lvsd_ipvs_cause; of GET_FAST */
	LVSD_IPVS_ATTR_SHARES,		/* u32; these three in SET_PEERS */
	LVSD_IPVS_ATTR_OWN_RANK,	/* u32 */
	LVSD_IPVS_ATTR_PEER_RANK,	/* u32 */
	LVSD_IPVS_ATTR_PERMIT_PORTS,	/* u64 */
	LVSD_IPVS_ATTR_END,
};

#define LVSD_IPVS_BEAT_IPV6 0x100
#define LVSD_IPVS_BEAT_MAX_SIZE 8192

enum lvsd_ipvs_fast {			/* values of net.ipv4.vs.fast_path */
	LVSD_IPVS_FAST_NEVER,
	LVSD_IPVS_FAST_AUTO,
	LVSD_IPVS_FAST_ALWAYS,
};

enum lvsd_ipvs_cause {
	LVSD_IPVS_CAUSE_NONE,
	/* These concern the first packet of a direction. */
	LVSD_IPVS_CAUSE_FIREWALL,
	LVSD_IPVS_CAUSE_RULES,		/* policy routing, or realms */
	LVSD_IPVS_CAUSE_IPSEC,		/* and all packets that IPsec protects */
	LVSD_IPVS_CAUSE_RP_FILTER,
	LVSD_IPVS_CAUSE_CLIENT_ROUTE,	/* there are several, or none; or the server has several */
	/* These concern all packets. */
	LVSD_IPVS_CAUSE_CHANGED,	/* marked, or translated by the firewall */
	LVSD_IPVS_CAUSE_INDIRECT,	/* a VRF, or a route that encapsulates */
	LVSD_IPVS_CAUSE_SERVICE,	/* one-packet scheduling, or a helper */
	LVSD_IPVS_CAUSE_RESTING,	/* the hook of the device costs more than it saves */
	LVSD_IPVS_CAUSE_NO_ROOM,
};

enum lvsd_ipvs_firewall {
	LVSD_IPVS_FIREWALL_HOOKS = 1,	/* there are hooks that need a permit */
	LVSD_IPVS_FIREWALL_TRACKED = 2,	/* net.ipv4.vs.conntrack */
	LVSD_IPVS_FIREWALL_LOOSE = 4,	/* net.netfilter.nf_conntrack_tcp_loose */
	LVSD_IPVS_FIREWALL_KNOWS_WHOLE = 8,	/* an older module must not get LVSD_IPVS_PERMIT_WHOLE */
	LVSD_IPVS_FIREWALL_SOURCES = 16,	/* the module knows PERMIT_PORTS */
};

enum lvsd_ipvs_permit_flags {
	LVSD_IPVS_PERMIT_FULLNAT = 1,	/* connections with full NAT, and no others */
	LVSD_IPVS_PERMIT_WHOLE = 2,	/* also the handshake and the end of TCP: the rules treat all segments alike */
};

struct lvsd_ipvs_permit {		/* the connections that it covers */
	__u16 least_port;		/* the client's, in host order; 0 withdraws the permit */
	__u8 method;			/* IP_VS_CONN_F_MASQ, _DROUTE or _TUNNEL */
	__u8 flags;			/* enum lvsd_ipvs_permit_flags */
};

/*
 * Flags of a service, in struct ip_vs_flags; the kernel's own module stores and ignores them.  The
 * first two override net.ipv4.vs.fast_path.
 */
#define LVSD_IPVS_SVC_F_FAST_NEVER 0x02000000
#define LVSD_IPVS_SVC_F_FAST_ALWAYS 0x04000000
/* Late binding.  The kernel's own module would use the scheduler instead, so give the service none. */
#define LVSD_IPVS_SVC_F_LATE 0x08000000
#define LVSD_IPVS_SVC_F_LATE_CLOSED 0x10000000
/*
 * Other directors can find the server of a new connection by its hash.  So a TCP connection
 * without NAT is synchronised only after it has lasted a second.  This has no effect without
 * net.ipv4.vs.sloppy_tcp.
 */
#define LVSD_IPVS_SVC_F_SYNC_LASTING 0x20000000
/* Full NAT: all peers have the virtual and the source addresses, and relay packets to each other.  It needs SHARES. */
#define LVSD_IPVS_SVC_F_ALL_ACTIVE 0x40000000
/*
 * A persistent service counts sessions.  A session is a template with its connections:
 *  - The schedulers that compare loads count templates in place of connections.
 *  - A template lasts for the persistence time after the last packet of its connections.
 *  - A connection from a peer with the key keeps its template alive on this director, too.
 */
#define LVSD_IPVS_SVC_F_SESSIONS 0x00800000
/* A UDP flow and its template are synchronised with the first datagram.  Without the flag, single queries are not. */
#define LVSD_IPVS_SVC_F_SYNC_FLOWS 0x00400000
/* With NAT and full NAT, a server may begin a flow of UDP or TCP from a port of the service.  It leaves from the virtual address. */
#define LVSD_IPVS_SVC_F_SERVER_FIRST 0x00200000

/* Further attributes in the nest of a service, behind IPVS_SVC_ATTR_*; the kernel's own module ignores them. */
enum lvsd_ipvs_svc_attr {
	LVSD_IPVS_SVC_ATTR_LAST_PORT = 32,	/* be16 */
	LVSD_IPVS_SVC_ATTR_SESSIONS,		/* nest: IPVS_SVC_ATTR_AF, _PROTOCOL, _ADDR and _PORT */
	LVSD_IPVS_SVC_ATTR_END,
};

/* Further attributes in the nest of a server, behind IPVS_DEST_ATTR_*; the kernel's own module ignores them. */
enum lvsd_ipvs_dest_attr {
	LVSD_IPVS_DEST_ATTR_SOURCES = 32,	/* binary: 1 to LVSD_IPVS_MAX_SOURCES addresses of 4 or 16 octets */
	LVSD_IPVS_DEST_ATTR_PROXY,		/* u32: the version of the PROXY protocol, 1 or 2 */
	LVSD_IPVS_DEST_ATTR_NO_PORT,		/* u64, only in dumps: connections refused for lack of a port */
	LVSD_IPVS_DEST_ATTR_IDLE_TIMEOUT,	/* u32: seconds */
	LVSD_IPVS_DEST_ATTR_IPSEC_DROPS,	/* u64, only in dumps and unless 0: packets to or from it that IPsec stopped */
	LVSD_IPVS_DEST_ATTR_END,
};

#define LVSD_IPVS_MAX_SOURCES 16

#define LVSD_IPVS_LATE_FAILED 3

struct lvsd_ipvs_end {
	__u32 addr[4];			/* in network order; IPv4 has the first word */
	__be16 port;
	__u16 reason;			/* why a server failed: enum lvsd_ipvs_reason */
};

struct lvsd_ipvs_question {
	__u32 serial;
	__u16 af;
	__u16 n_failed;
	struct lvsd_ipvs_end client, service, failed[LVSD_IPVS_LATE_FAILED];
};

struct lvsd_ipvs_verdict {		/* all fields but the server are copied from the question */
	__u32 serial;
	__u16 af;
	__u16 pad;
	struct lvsd_ipvs_end client, service, server;
};

enum lvsd_ipvs_event {
	LVSD_IPVS_EVENT_SERVICE_ADDED = 1,
	LVSD_IPVS_EVENT_SERVICE_CHANGED,
	LVSD_IPVS_EVENT_SERVICE_REMOVED,
	LVSD_IPVS_EVENT_SERVER_ADDED,
	LVSD_IPVS_EVENT_SERVER_CHANGED,
	LVSD_IPVS_EVENT_SERVER_REMOVED,
	LVSD_IPVS_EVENT_CONFIG_CHANGED,	/* timeouts; no nest */
	LVSD_IPVS_EVENT_ZEROED,		/* with SERVICE: that service; without: all counters */
};

enum lvsd_ipvs_reason {
	LVSD_IPVS_REASON_REFUSED = 1,	/* the server, or a router in front of it, refused */
	LVSD_IPVS_REASON_UNANSWERED,	/* a client repeated its SYN */
	LVSD_IPVS_REASON_UNREACHABLE,	/* the server's address is not resolved (ARP, ND) */
};

#endif
