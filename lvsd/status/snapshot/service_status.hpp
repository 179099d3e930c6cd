// SPDX-License-Identifier: GPL-2.0-or-later
//
// Builds the status of one service. Pure.
#pragma once

#include <optional>
#include <string>

#include "lvsd/status/snapshot/snapshot.hpp"

namespace lvs::director {

struct KernelCounts {  // the sums over the entries of a service in IPVS, and over their servers
    status::Traffic traffic{};
    std::uint64_t active_connections = 0, inactive_connections = 0;
    std::uint64_t checksum = 0;  // changes with the connections, the thresholds or the refusals of any server
    friend bool operator==(const KernelCounts&, const KernelCounts&) = default;
};

// While these stay equal, the status of a service changes only in the counters of its checks and of lvsd-proxy.
struct ServiceFacts {
    std::uint64_t resolution = 0;  // Readings::resolutions
    std::uint64_t generation = 0;  // that of the engine's service
    std::uint64_t outliers = 0;    // Outliers::generation(); 0 outside lvsd-proxy
    KernelCounts kernel{};

    std::optional<status::Stall> stall{};
    std::optional<IpAddress> unassigned_address{};
    std::optional<status::FastPath> fast_path{};
    std::optional<std::uint32_t> maglev{};
    std::optional<status::LateBindingStatus> late_binding{};
    std::optional<std::string> announced{};
    std::optional<std::string> failure{};  // see find_failure()

    std::int64_t wall_offset_ns = 0;
    bool has_members = false;
    bool has_former_proxy = false;
    bool has_stock_module = false;
    friend bool operator==(const ServiceFacts&, const ServiceFacts&) = default;
};

// Returns the facts of the service. It appends the problems that find_failure() finds.
[[nodiscard]] ServiceFacts facts_of(const engine::ServiceStatus& status, const Readings& readings,
                                    status::Problems& problems);

// Returns the status of the service, with its alerts and the present counters. `facts` must come from facts_of().
[[nodiscard]] status::Service build_service(const engine::ServiceStatus& status, const ServiceFacts& facts,
                                            const Readings& readings, const engine::Engine& engine);

}  // namespace lvs::director
