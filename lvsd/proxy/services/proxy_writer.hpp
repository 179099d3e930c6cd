// SPDX-License-Identifier: GPL-2.0-or-later
//
// Derives Desired::proxy and Outbox::pools. A verdict changes only the pools of its server. Pure. Owner: the director.
#pragma once

#include "lvsd/director/running_config.hpp"
#include "lvsd/proxy/services/outliers.hpp"

namespace lvs::director {

class ProxyWriter final : public Part {
public:
    ProxyWriter(RunningConfig& config, const Tls& tls, const Outliers& outliers, Output& out, DesiredProxy& own)
        : config_(config), tls_(tls), outliers_(outliers), out_(out), own_(own) {}

    // Emits KillOrphanedProxies in Phase::taking_over, if a service of lvsd-proxy has Select::one.
    void on_phase(Time now, Phase phase) override;

    // Emits the changed pools and services if only servers have changed, and otherwise replaces Desired::proxy. It does nothing if
    // the configuration, the certificates, the outliers and the engine are as before.
    void update();

private:
    RunningConfig& config_;
    const Tls& tls_;
    const Outliers& outliers_;
    Output& out_;
    DesiredProxy& own_;
    engine::Engine& engine_ = config_.engine();
    LastSeen services_, servers_, weights_;
};

}  // namespace lvs::director
