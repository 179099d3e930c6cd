// SPDX-License-Identifier: GPL-2.0-or-later
//
// Builds the state snapshot from the parts.
#pragma once

#include <map>
#include <string>

#include "checkers/io/client.hpp"
#include "lvsd/director/io/drivers/proxied_services.hpp"
#include "lvsd/director/status/traffic.hpp"
#include "lvsd/engine/engine.hpp"
#include "lvsd/preflight/preflight.hpp"
#include "lvsd/proxy/io/manager.hpp"
#include "lvsd/state/state.hpp"
#include "vrrp/io/io.hpp"

namespace lvs::director {

// Further inputs of the snapshot, which the daemon itself keeps.
struct Observed {
    std::string hostname;
    std::int64_t started_ns = 0;
    std::int64_t wall_offset_ns = 0;  // wall clock minus monotonic, see steady_offset()
    state::ConfigStatus config;
    state::WorkerStatus worker;
    state::IpvsStatus ipvs;
    bool server_traffic = true;                    // as in state::Snapshot
    std::string unable;                            // as in state::Daemon
    std::map<std::string, std::string> faults;     // by tracker: the reason of its last result
    std::map<std::string, std::string> announced;  // by service: the state of its announcement
    state::Cluster cluster;
    preflight::UnheldAddresses unheld;
    FastShares fast_shares;
    MaglevChecksums maglev;
    LateBinding late_binding;
    state::Troubles troubles;
};

// Returns the previous clock offset, unless the wall clock was set. A newly measured offset differs slightly each time,
// and would change every timestamp in every snapshot.
[[nodiscard]] std::int64_t steady_offset(std::int64_t before_ns, std::int64_t measured_ns);

[[nodiscard]] state::Snapshot build_snapshot(const Observed& observed, const engine::Engine& engine,
                                             const checkers::WorkerClient* checkers, const ipvs::Table* kernel,
                                             const vrrp::VrrpService* vrrp, const proxy::ProxyManager* proxy = nullptr);

}  // namespace lvs::director
