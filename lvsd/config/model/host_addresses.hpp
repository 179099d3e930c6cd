// SPDX-License-Identifier: GPL-2.0-or-later
//
// The servers that the configuration names by host names or by SRV records.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "lvsd/config/model/model.hpp"

namespace lvs::model {

struct HostKey {
    std::string name;
    Family family = Family::ipv4;
    bool is_srv = false;
    std::string name_servers{};  // "192.0.2.1:53,[::1]:8600"; empty: those of /etc/resolv.conf
    friend auto operator<=>(const HostKey&, const HostKey&) = default;
};

// Returns the lookup that a server with a host name or with `srv` needs.
[[nodiscard]] HostKey host_key_of(const RealServer& server);

// Parses an IP address with an optional port, which is 53 by default. Returns nothing for any other text, for port 0,
// and for an unspecified or multicast address.
[[nodiscard]] std::optional<Endpoint> parse_name_server(std::string_view text);

struct HostRecord {
    IpAddress address;
    std::uint16_t port = 0, priority = 0, weight = 0;  // these and the target come from an SRV record (RFC 2782)
    std::string target{};
    friend auto operator<=>(const HostRecord&, const HostRecord&) = default;
};
using HostAddresses = std::map<HostKey, std::vector<HostRecord>>;  // each list is sorted and not empty

// Returns the configuration with one server for each address of a name. A name that `known` lacks gives none. If two
// entries have the same address and port, the one without a name counts, or else the first. A sorry server takes the
// lowest address, and is dropped if it has none or another server has it.
// `conflicts` gets a sentence for each server that a route wants with another weight or tier.
[[nodiscard]] Config with_addresses(Config config, const HostAddresses& known,
                                    std::vector<std::string>* conflicts = nullptr);

// Returns the lookups that the servers and sorry servers need. Each has Resolve::follow if any of its servers has.
[[nodiscard]] std::map<HostKey, Resolve> host_names_in(const Config& config);

// Returns PoolServer::tier for an address of the name that a pool has as `written`. `rank`: the tiers that the priority
// of its SRV record adds.
[[nodiscard]] std::optional<std::uint8_t> resolved_tier(const PoolServer& written, std::ptrdiff_t rank);

}  // namespace lvs::model
