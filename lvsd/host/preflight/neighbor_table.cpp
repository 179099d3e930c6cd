// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/host/preflight/neighbor_table.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <bit>
#include <set>

namespace lvs::preflight {
namespace {

std::size_t count_neighbors(const model::Config& config, const std::vector<Prefix>& networks, Family family) {
    std::set<IpAddress> servers;
    for (const auto& service : config.services)
        for (const auto& server : service.servers)
            if (server.address.address.family() == family) servers.insert(server.address.address);

    return static_cast<std::size_t>(std::ranges::count_if(servers, [&networks](const IpAddress& server) {
        const auto has_it = [&server](const Prefix& network) { return contains(network, server); };
        return !server.is_loopback() && std::ranges::any_of(networks, has_it);
    }));
}

}  // namespace

std::string larger_limit(Family family, std::size_t entries) {
    return fmt::format("net.{}.neigh.default.gc_thresh3={}", family == Family::ipv4 ? "ipv4" : "ipv6",
                       std::bit_ceil(2 * entries));
}

std::vector<config::Diagnostic> neighbor_warnings(const model::Config& config, const std::vector<Prefix>& networks,
                                                  const NeighborTables& tables, const std::string& path) {
    std::vector<config::Diagnostic> warnings;
    for (const auto& [family, table] : tables) {
        // Gateways, other directors and nearby clients need entries, too.
        const auto servers = count_neighbors(config, networks, family);
        if (servers <= table.limit - table.limit / 10) continue;

        warnings.push_back({.file = path,
                            .message = fmt::format("{} servers are on the networks of this director, but its table of "
                                                   "{} neighbors has only {} places, so healthy servers can be down",
                                                   servers, to_string(family), table.limit),
                            .command = "sysctl -w " + larger_limit(family, servers)});
    }
    return warnings;
}

}  // namespace lvs::preflight
