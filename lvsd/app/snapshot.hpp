// SPDX-License-Identifier: GPL-2.0-or-later
//
// The state as one value, from what the parts know. Private to lvs_app.
#pragma once

#include <map>
#include <string>

#include "checkers/client.hpp"
#include "lvsd/app/proxied.hpp"
#include "lvsd/app/surroundings.hpp"
#include "lvsd/app/traffic.hpp"
#include "lvsd/engine/engine.hpp"
#include "lvsd/proxy/proxy.hpp"
#include "lvsd/state/state.hpp"
#include "vrrp/io/io.hpp"

namespace lvs::app {

// The snapshot shows these as well; no part has them.
struct Facts {
    std::string hostname;
    std::int64_t started_ns = 0;
    std::int64_t wall_offset_ns = 0;  // wall clock minus monotonic, see steady_offset()
    state::ConfigStatus config;
    state::WorkerStatus worker;
    state::IpvsStatus ipvs;
    bool server_traffic = true;                    // as in state::Snapshot
    std::string unable;                            // as in state::Daemon
    std::map<std::string, std::string> faults;     // by tracker: why it is bad, or what its last run said
    std::map<std::string, std::string> announced;  // by service: how
    state::Cluster cluster;
    UnheldAddresses unheld;
    FastShares fast_shares;
    MaglevChecksums maglev;
    LateBinding late_binding;
    state::Troubles troubles;
};

// The offset to show times by: the one used before, unless the wall clock was set. Measured anew for each snapshot it
// would differ a little each time, and every time of every object with it.
[[nodiscard]] std::int64_t steady_offset(std::int64_t before_ns, std::int64_t measured_ns);

[[nodiscard]] state::Snapshot build_snapshot(const Facts& facts, const engine::Engine& engine,
                                             const checkers::WorkerClient* checkers, const ipvs::Table* kernel,
                                             const vrrp::VrrpService* vrrp, const proxy::Proxy* proxy = nullptr);

}  // namespace lvs::app
