// SPDX-License-Identifier: GPL-2.0-or-later
//
// Converts between IPVS netlink messages and values, without sockets or clocks. The encoders append requests to a
// buffer, so that many go out in one write. The parsers accept any input.
//
// The kernel mixes byte orders. Addresses, ports and the IPv4 netmask are in network order. The protocol, the firewall
// mark and the IPv6 prefix length are in host order.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "ipvs/ipvs.hpp"
#include "ipvs/sync.hpp"

namespace lvs::ipvs::codec {

using Bytes = std::vector<std::uint8_t>;

struct Header {
    std::uint16_t family = 0;  // the number the kernel gave to the family "IPVS"
    std::uint32_t sequence = 0;
};

// Appends the request that adds, changes or deletes one service or server.
void encode_command(const Header& header, const Command& command, Bytes& out);

// Each encode_get_*() appends one request that reads from the kernel, and cannot fail.
void encode_get_services(const Header& header, Bytes& out);  // answered by a dump
void encode_get_service(const Header& header, const ServiceKey& key, Bytes& out);
void encode_get_dests(const Header& header, const ServiceKey& key, Bytes& out);  // answered by a dump
void encode_get_info(const Header& header, Bytes& out);
void encode_get_timeouts(const Header& header, Bytes& out);
void encode_get_sync(const Header& header, Bytes& out);  // answered by a dump

// Appends the request that starts or stops one synchronisation daemon.
void encode_sync(const Header& header, const SyncStep& step, Bytes& out);

// Appends the request that asks nlctrl for a family of generic netlink. parse_family() reads the answer.
void encode_resolve(std::uint32_t sequence, std::string_view family_name, Bytes& out);

// One netlink message. `attributes` points into the received bytes.
struct Message {
    enum class Kind : std::uint8_t { data, done, status };
    Kind kind = Kind::data;
    std::uint32_t sequence = 0;
    std::uint16_t family = 0;
    int error = 0;             // status, done: errno, 0 = success
    bool interrupted = false;  // the kernel says that the dump is not consistent
    std::string text;          // the kernel's error text (extended ACK), if any
    std::uint8_t command = 0;  // data only
    std::span<const std::uint8_t> attributes;
};

// Takes the first message off `rest`. If `rest` has no complete message, empties it and returns nothing.
// The bytes must be aligned like a netlink header (4).
[[nodiscard]] std::optional<Message> next_message(std::span<const std::uint8_t>& rest);

struct Info {
    std::uint32_t version = 0;  // 0x010201 = 1.2.1
    std::uint32_t connection_table_size = 0;
};
struct Timeouts {
    std::uint32_t tcp_seconds = 0, tcp_fin_seconds = 0, udp_seconds = 0;
};

// Returns a service without its servers. Fails with bad_message if the message has no key.
[[nodiscard]] Result<std::pair<ServiceKey, Service>> parse_service(const Message& message);

// Returns a server. It has `service_family` unless the message names a family. Fails with bad_message if the message
// has no address or no port.
[[nodiscard]] Result<std::pair<DestKey, Dest>> parse_dest(const Message& message, Family service_family);

// Parses the answer to encode_get_info(). Fails with bad_message if it has no version.
[[nodiscard]] Result<Info> parse_info(const Message& message);

// Parses the answer to encode_get_timeouts(). It never fails: a missing timeout is 0.
[[nodiscard]] Result<Timeouts> parse_timeouts(const Message& message);

// Returns a running synchronisation daemon, or nothing for a message of another type.
[[nodiscard]] std::optional<std::pair<SyncRole, SyncDaemon>> parse_sync(const Message& message);

// A family of generic netlink, as nlctrl describes it.
struct GenericFamily {
    std::uint16_t id = 0;
    // The numbers of its multicast groups "events" and "health"; 0: it has none.
    std::uint32_t events = 0;
    std::uint32_t health = 0;
    std::uint32_t version = 0;
};

// Parses the answer to encode_resolve(). Fails with bad_message if it lacks the number of the family.
[[nodiscard]] Result<GenericFamily> parse_family(const Message& message);

// Parses a message of nlctrl's group. Returns the number of an IPVS family that was registered, or nothing.
[[nodiscard]] std::optional<std::uint16_t> parse_new_family(const Message& message);

// ---- LVSD_IPVS, which only our module has (ipvs/kmod/uapi/lvsd_ipvs.h); extension.cpp ---------------------

inline constexpr std::string_view kExtension = "LVSD_IPVS";
inline constexpr std::uint32_t kFamilyNews = 0x10;  // the multicast group of nlctrl

// These append a request for the table's generation (parse_extension()), and one for the connection limit.
void encode_get_generation(const Header& header, Bytes& out);
void encode_get_limits(const Header& header, Bytes& out);

// Parses the answer to encode_get_limits(). Returns nothing if it lacks the number of connections or the limit.
[[nodiscard]] std::optional<Limits> parse_limits(const Message& message);

void encode_get_fast(const Header& header, Bytes& out);  // answered by a dump

// Returns the fast path of one service, or nothing if the message names no service.
[[nodiscard]] std::optional<FastPaths> parse_fast(const Message& message);

// Appends the request for the peers of the synchronisation daemons. parse_peers() reads the answer.
void encode_get_peers(const Header& header, Bytes& out);

// Parses the answer to encode_get_peers(). Returns nothing if the module cannot synchronise by unicast.
[[nodiscard]] std::optional<PeersState> parse_peers(const Message& message);

// Appends the request that replaces the peers. Without `settings.own` it has no other setting, and turns unicast off.
void encode_set_peers(const Header& header, const PeerSettings& settings, Bytes& out);

// Appends the step of a batch that creates or replaces a service with all its servers. The module applies a step
// completely or not at all.
void append_service(const ServiceKey& key, const Service& service, Bytes& steps);

// Appends the step that creates a service. `commands` must be one add_service, followed by its add_dests.
void append_addition(std::span<const Command> commands, Bytes& steps);

// Appends the step that deletes a service with its servers.
void append_removal(const ServiceKey& key, Bytes& steps);

// Appends a request with these steps. With `expect`, it fails with ESTALE if the table has another generation.
void encode_batch(const Header& header, std::optional<Generation> expect, std::span<const std::uint8_t> steps,
                  Bytes& out);

struct ExtensionAnswer {
    std::optional<Generation> generation;
    std::optional<std::uint32_t> step;  // the step that made the batch fail
};

// Parses the answer to encode_get_generation() or encode_batch(). A member that the message lacks is absent.
[[nodiscard]] ExtensionAnswer parse_extension(const Message& message);

// Parses a report of a table change by any program, including lvsd. Returns nothing for other messages.
[[nodiscard]] std::optional<Change> parse_change(const Message& message);

// Parses a report that a connection to a server failed. Returns nothing for other messages.
[[nodiscard]] std::optional<FailureReport> parse_failure(const Message& message);

}  // namespace lvs::ipvs::codec
