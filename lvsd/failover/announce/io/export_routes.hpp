// SPDX-License-Identifier: GPL-2.0-or-later
//
// Routes that tell a routing daemon which addresses to announce. They are in a table of their own, which no rule of the
// kernel uses, and have a protocol number of their own. Routes of others are never touched.
#pragma once

#include <compare>
#include <cstdint>
#include <set>

#include "lvsd/base/base.hpp"

namespace lvs::announce {

inline constexpr std::uint8_t kExportProtocol = 0x6d;  // 109; the routes of virtual routers have 108

// Routing daemons prefer the lower one.
inline constexpr std::uint32_t kFullMetric = 100, kLowPreferenceMetric = 1000;

struct ExportRoute {  // to one address; a blackhole, because it leads nowhere
    IpAddress address;
    std::uint32_t metric = 0;
    friend auto operator<=>(const ExportRoute&, const ExportRoute&) = default;
};

// Returns our routes of both families in `table`; none if the table does not exist. Fails if netlink does. It needs no
// privileges.
[[nodiscard]] Result<std::set<ExportRoute>> read_export_routes(std::uint32_t table);

// Makes our routes in `table` equal to `desired`, and reads them back to verify. Returns an error if they still differ.
//
// If the metric of an address changes, the old route is removed before the new one is added: FRR 8.4 would drop both in
// the other order. The kernel gets both in one message, so a routing daemon learns of both at once and withdraws
// nothing.
[[nodiscard]] Result<void> reconcile_export_routes(std::uint32_t table, const std::set<ExportRoute>& desired);

}  // namespace lvs::announce
