// SPDX-License-Identifier: GPL-2.0-or-later
//
// The kernel's tables of neighbors: ARP, and Neighbor Discovery. Each has one limit for the whole host, 1,024 by default.
// While it is full, no packet goes to a host that it lacks, so a healthy server fails its checks. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "lvsd/config/config.hpp"

namespace lvs::preflight {

struct NeighborTable {
    std::uint32_t limit = 0;      // gc_thresh3
    std::uint64_t overflows = 0;  // entries that the kernel has refused since it started
    friend bool operator==(const NeighborTable&, const NeighborTable&) = default;
};
using NeighborTables = std::map<Family, NeighborTable>;

// Returns an argument for `sysctl -w` that makes room for at least twice these `entries`.
[[nodiscard]] std::string larger_limit(Family family, std::size_t entries);

// Returns a warning, with `path` as its file, for each table that the servers on the director's own `networks` would
// nearly fill.
[[nodiscard]] std::vector<config::Diagnostic> neighbor_warnings(const model::Config& config,
                                                                const std::vector<Prefix>& networks,
                                                                const NeighborTables& tables, const std::string& path);

}  // namespace lvs::preflight
