// SPDX-License-Identifier: GPL-2.0-or-later
//
// Builds the status of one service. Pure.
#pragma once

#include <optional>
#include <string>

#include "lvsd/status/snapshot/snapshot.hpp"

namespace lvs::director {

// While these stay equal, the status of a service changes only in its counters: those of its checks, of IPVS and of
// lvsd-proxy.
struct ServiceFacts {
    std::uint64_t resolution = 0;   // Readings::resolutions
    std::uint64_t generation = 0;   // that of the engine's service
    std::uint64_t outliers = 0;     // Outliers::generation(); 0 outside lvsd-proxy
    std::uint64_t exhaustions = 0;  // FailedClients::exhaustions(); an alert must not wait for the counters

    std::optional<status::Stall> stall{};
    std::optional<IpAddress> unassigned_address{};
    std::optional<std::uint32_t> maglev{};
    std::optional<status::LateBindingStatus> late_binding{};
    std::optional<std::string> announced{};
    std::optional<std::string> failure{};  // see find_failure()

    std::int64_t wall_offset_ns = 0;
    bool has_clients = false;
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
