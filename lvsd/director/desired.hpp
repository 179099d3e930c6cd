// SPDX-License-Identifier: GPL-2.0-or-later
//
// The output of the director (director.hpp). Desired is a state: a driver compares it with the system, and applies the
// difference. An Effect happens once. Each subject declares its share of both in its own folder, and this file only
// joins them.
#pragma once

#include <boost/mp11/list.hpp>
#include <variant>
#include "lvsd/api/effects.hpp"
#include "lvsd/balancing/clients/desired.hpp"
#include "lvsd/balancing/flows/desired.hpp"
#include "lvsd/balancing/health/desired.hpp"
#include "lvsd/balancing/lists/desired.hpp"
#include "lvsd/balancing/table/desired.hpp"
#include "lvsd/certificates/desired.hpp"
#include "lvsd/cluster/desired.hpp"
#include "lvsd/director/phase.hpp"
#include "lvsd/director/reload/desired.hpp"
#include "lvsd/failover/announce/desired.hpp"
#include "lvsd/failover/claims/desired.hpp"
#include "lvsd/failover/routers/desired.hpp"
#include "lvsd/failover/witness/desired.hpp"
#include "lvsd/proxy/services/desired.hpp"

namespace lvs::director {

// Everybody may read all of it. A part can write only the share that the Director gives to its constructor.
struct Desired : DesiredPhase,
                 DesiredConfig,
                 DesiredReload,
                 DesiredCluster,
                 DesiredCertificates,
                 DesiredLists,
                 DesiredHealth,
                 DesiredTable,
                 DesiredClients,
                 DesiredProxy,
                 DesiredRouters,
                 DesiredClaims,
                 DesiredWitness,
                 DesiredRoutes {
    const Handoff* handoff = nullptr;  // never null; for the state directory, and from `taking_over` on for the warden

    // Returns true while our warden must have the handoff. It also gets the last one before a restart, because the
    // state directory may not take that.
    [[nodiscard]] bool gives_handoff() const {
        return is_ending() ? ending.detaches && routers.generation != 0 : phase >= Phase::taking_over;
    }

    // Returns true if a handoff or a store that the state directory refuses goes to the runtime directory. A stop
    // leaves nothing there.
    [[nodiscard]] bool allows_spare() const { return !is_ending() || ending.is_restart; }

    // Returns true while the service manager should know lvsd as ready.
    [[nodiscard]] bool is_ready() const { return is_serving() && !is_reloading; }
};

// Reads the facts of this machine that nobody reports. HostFacts answers. It comes every second.
struct ReadHost {
    const model::Config* config = nullptr;  // valid until the next step
    bool binds_late = false;
};

// Reads how this machine reaches these servers. PathsRead answers.
struct ReadPaths {
    std::set<IpAddress> servers;
};

using ProcessEffect = std::variant<ReadHost, ReadPaths>;

// One variant with the alternatives of all these.
using Effect =
    boost::mp11::mp_append<OperatorEffect, ConfigEffect, ClusterEffect, CheckEffect, TableEffect, ClientEffect,
                           FlowEffect, ProxyEffect, RouterEffect, WitnessEffect, ProcessEffect>;

// The results of one step, apart from Desired.
struct Outbox {
    std::optional<engine::Patch> patch;  // absent: IPVS is not concerned
    proxy::PoolChanges pools;            // empty if Desired::proxy has a new generation
    std::vector<Effect> effects;         // in order
    bool has_changed = false;            // the status may be different now
};

}  // namespace lvs::director
