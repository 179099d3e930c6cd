// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_ipvs: the IPVS table as values, and the difference between two of them.
//
//   Table        virtual services by key, each with its real servers by key. The desired table and the kernel's
//                table have this type.
//   diff()       (desired, actual, owned) -> the shortest ordered list of commands that turns the entries we
//                own into the desired ones. Foreign services are never touched.
//
// The engine makes the desired table. netlink.hpp (lvs_ipvs_io) reads the kernel's table and sends commands. Nothing
// here does I/O. The cost is O(n log n) in the number of entries.
//
// Terms are those of ipvsadm(8). The kernel interface is described in ipvs/kmod/ctl/README.md.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <system_error>
#include <variant>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/config/model/model.hpp"

namespace lvs::ipvs {

using model::Forward;
using model::OnStop;
using model::Protocol;

struct AddressKey {
    Protocol protocol = Protocol::tcp;
    Endpoint address;  // port 0: every port (persistent services only)
    friend auto operator<=>(const AddressKey&, const AddressKey&) = default;
};
struct FwmarkKey {
    Family family = Family::ipv4;
    std::uint32_t mark = 0;
    friend auto operator<=>(const FwmarkKey&, const FwmarkKey&) = default;
};
using ServiceKey = std::variant<AddressKey, FwmarkKey>;

// Returns a text such as "TCP 192.0.2.10:80" or "FWM 7 IPv4".
[[nodiscard]] std::string to_string(const ServiceKey& key);

// Parses the output of to_string(). Returns nothing for any other text.
[[nodiscard]] std::optional<ServiceKey> parse_service_key(std::string_view text);

[[nodiscard]] Family family_of(const ServiceKey& key);

[[nodiscard]] inline AddressKey key_of(const model::VirtualPorts& ports) {
    return {ports.protocol, ports.first};
}

// The packets that a service takes. Its key has only the first port of a range.
struct ServiceMatch {
    ServiceKey key;
    std::uint16_t last_port = 0;  // 0: it has no range
    friend bool operator==(const ServiceMatch&, const ServiceMatch&) = default;
};

// Service flags, the uapi bits.
inline constexpr std::uint32_t kPersistent = 0x1;
inline constexpr std::uint32_t kOnePacket = 0x4;
inline constexpr std::uint32_t kSched1 = 0x8;
inline constexpr std::uint32_t kSched2 = 0x10;
inline constexpr std::uint32_t kSched3 = 0x20;
// A flag of our module: never retry a failed connection on another server. The kernel's own module ignores it.
inline constexpr std::uint32_t kNoRetry = 0x01000000;
// Flags of our module for the fast path. With neither flag, the sysctl net.ipv4.vs.fast_path decides.
inline constexpr std::uint32_t kFastNever = 0x02000000;
inline constexpr std::uint32_t kFastAlways = 0x04000000;
// Flags of our module for late binding: lvsd-proxy chooses the server by the client's first bytes. With both flags, the
// service keeps its connections and passes all new ones to lvsd-proxy.
inline constexpr std::uint32_t kLate = 0x08000000;
inline constexpr std::uint32_t kLateClosed = 0x10000000;
// A flag of our module: a connection is synchronised only after it has lasted a second.
inline constexpr std::uint32_t kSyncLasting = 0x20000000;
// A flag of our module for full NAT: a packet of either direction may reach any director.
inline constexpr std::uint32_t kAllActive = 0x40000000;
// A flag of our module: a persistence template and its connections are one session, and schedulers count these.
inline constexpr std::uint32_t kSessions = 0x00800000;
// A flag of our module: a UDP flow is synchronised with its first datagram.
inline constexpr std::uint32_t kSyncFlows = 0x00400000;
// A flag of our module: with NAT, a UDP flow that a server begins from a port of the service leaves from its address.
inline constexpr std::uint32_t kServerFirst = 0x00200000;
inline constexpr std::uint32_t kSettableFlags = kPersistent | kOnePacket | kSched1 | kSched2 | kSched3 | kNoRetry |
                                                kFastNever | kFastAlways | kLate | kLateClosed | kSyncLasting |
                                                kAllActive | kSessions | kSyncFlows | kServerFirst;

struct Counters {  // cumulative, and current rates per second
    std::uint64_t connections = 0, in_packets = 0, out_packets = 0, in_bytes = 0, out_bytes = 0;
    std::uint64_t connection_rate = 0, in_packet_rate = 0, out_packet_rate = 0, in_byte_rate = 0, out_byte_rate = 0;
};

struct DestKey {
    Endpoint address;
    friend auto operator<=>(const DestKey&, const DestKey&) = default;
};

struct DestSettings {  // compared by diff()
    Forward forward = Forward::nat;
    std::int32_t weight = 1;
    std::uint32_t upper_threshold = 0;
    std::uint32_t lower_threshold = 0;
    model::Tunnel tunnel;
    std::vector<IpAddress> sources{};  // our module, with NAT: these replace the client's address; at most 16
    model::ProxyProtocol proxy_protocol = model::ProxyProtocol::off;  // only with `sources`
    std::uint32_t idle_seconds = 0;  // our module: the timeout of UDP and of established flows; 0: the namespace's
    friend bool operator==(const DestSettings&, const DestSettings&) = default;
};

struct Dest {
    DestSettings settings;
    // Read from the kernel, ignored by diff():
    std::uint32_t active_connections = 0, inactive_connections = 0, persistent_connections = 0;
    std::uint64_t source_port_exhausted = 0;  // connections refused for lack of a port of `sources`
    std::uint64_t ipsec_drops = 0;            // our module: packets to or from it that an IPsec policy has stopped
    Counters counters;
};

struct ServiceSettings {  // compared by diff()
    std::string scheduler = "wlc";
    std::uint32_t flags = 0;
    std::uint32_t persistence_seconds = 0;
    std::uint32_t netmask = 0xffffffff;  // IPv4: mask in host order; IPv6: prefix length
    std::string persistence_engine;
    std::uint16_t last_port = 0;           // our module: it takes the range from the port of its key to this one
    std::optional<AddressKey> sessions{};  // our module: this other service has its sessions
    friend bool operator==(const ServiceSettings&, const ServiceSettings&) = default;
};

struct Service {
    ServiceSettings settings;
    std::map<DestKey, Dest> dests;
    Counters counters;  // read from the kernel, ignored by diff()
};

using Table = std::map<ServiceKey, Service>;
using Scope = std::optional<std::set<ServiceKey>>;  // some services; absent: the whole table

// Our kernel module numbers all changes of a table, also those by other programs, and reports each one.
using Generation = std::uint64_t;
struct Change {
    Generation generation = 0;      // the table's generation after this change
    std::optional<ServiceKey> key;  // absent: no service changed, only timeouts or counters
};

// Our kernel module's statistics on the connection limit, net.ipv4.vs.conn_max. The last three are totals since the
// network namespace was created.
struct Limits {
    std::uint32_t connections = 0;  // now, persistence templates included
    std::uint32_t max = 0;
    std::uint64_t refused = 0;    // new connections dropped at the limit or for lack of memory
    std::uint64_t displaced = 0;  // old connections removed to make room for new ones
    std::uint64_t delayed = 0;    // SYNs dropped during a flood; the clients must retransmit them
};

// The fast path of our module, for one service.
struct FastPath {
    bool is_off = false;         // by the service's flag or by net.ipv4.vs.fast_path
    std::uint32_t packets = 0;   // packets that took the fast path; wraps at 2^32
    std::string blocker;         // the netfilter hook that blocks the fast path: "nft_do_chain_inet in FORWARD: CHAIN"
    std::uint32_t checksum = 0;  // the checksum of the mh scheduler's lookup table; 0: none
    // Why recent packets took the whole stack. The numbers are those of enum lvsd_ipvs_cause.
    enum class Cause : std::uint32_t {
        none,
        firewall,
        rules,
        ipsec,
        rp_filter,
        client_route,
        changed,
        indirect,
        service,
        resting,
        no_room
    };
    Cause cause = Cause::none;
};
using FastPaths = std::map<ServiceKey, FastPath>;

// Our module reports failed connections, at most once a second for each server.
enum class Failure : std::uint8_t {
    refused = 1,  // the server, or a router in front of it, refused a connection
    unanswered,   // a client retransmitted its SYN; this does not prove that the server failed
    unreachable,  // the server's address is not resolved (ARP, neighbour discovery)
};
[[nodiscard]] std::string_view to_string(Failure failure);
struct FailureReport {
    ServiceKey service;
    DestKey server;
    Failure failure = Failure::refused;
    std::uint32_t streak = 1;  // connections that failed since the server last answered one
};

// ---- commands -------------------------------------------------------------------------------------------

enum class Verb : std::uint8_t { add_service, set_service, delete_service, add_dest, set_dest, delete_dest };

struct Command {
    Verb verb = Verb::add_service;
    ServiceKey service;
    ServiceSettings service_settings;  // for add_service, set_service
    DestKey dest;                      // for *_dest
    DestSettings dest_settings;        // for add_dest, set_dest
    friend bool operator==(const Command&, const Command&) = default;
};

// Returns true if the command concerns a server, and false if it concerns a service.
[[nodiscard]] bool is_dest_verb(Verb verb);

// Returns a text such as "add server 10.0.0.7:80 to TCP 192.0.2.10:80 (nat, weight 1)".
[[nodiscard]] std::string to_string(const Command& command);

// The services that this lvsd or an earlier one has put into the kernel.
using Owned = std::set<ServiceKey>;

// Returns the commands that turn `actual` into `desired`. They delete only services in `owned`.
//
// The commands come in this order: a service is added before its servers. Within a service, additions come before
// removals, so the service is never empty in between. Deletions of services come last and include their servers. lvsd
// owns every service in `desired` from then on, even if the kernel already had it.
[[nodiscard]] std::vector<Command> diff(const Table& desired, const Table& actual, const Owned& owned);

// ---- the kernel in memory -------------------------------------------------------------------------------

// Applies a command to a table in memory as the kernel would. Returns std::errc{}, or the kernel's error number: EEXIST
// if the entry to add exists, ESRCH without the service, ENOENT without the server. Tests check plans against it.
[[nodiscard]] std::errc execute(const Command& command, Table& table);

// Executes the commands in sequence. Any order works; the order of diff() is the fastest. It silently skips a command
// that fails.
void execute_all(const std::vector<Command>& commands, Table& table);

// Returns true if both tables have the same services and servers with equal settings. Counters do not matter.
[[nodiscard]] bool same_settings(const Table& a, const Table& b);

}  // namespace lvs::ipvs
