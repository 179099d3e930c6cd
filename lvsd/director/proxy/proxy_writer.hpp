// SPDX-License-Identifier: GPL-2.0-or-later
//
// Derives Desired::proxy and Outbox::pools. A verdict changes only the pools of its server. Pure. Owner: the director.
#pragma once

#include "lvsd/director/config/running_config.hpp"
#include "lvsd/director/proxy/outliers.hpp"

namespace lvs::director {

class ProxyWriter final : public Part {
public:
    ProxyWriter(RunningConfig& config, const Tls& tls, const Outliers& outliers, Output& out)
        : config_(config), tls_(tls), outliers_(outliers), out_(out) {}

    void on_phase(Time now, Phase phase) override;
    void update();

private:
    RunningConfig& config_;
    const Tls& tls_;
    const Outliers& outliers_;
    Output& out_;
    engine::Engine& engine_ = config_.engine();
    LastSeen services_, weights_;
};

}  // namespace lvs::director
