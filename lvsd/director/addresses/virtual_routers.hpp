// SPDX-License-Identifier: GPL-2.0-or-later
//
// The virtual routers: their configuration, their roles, and the operator's holds and failovers. Pure. Owner: the director.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "lvsd/director/config/running_config.hpp"

namespace lvs::director {

class VirtualRouters final : public Part {
public:
    VirtualRouters(RunningConfig& config, cluster::Replica& replica, HandoffWriter& handoff, Output& out)
        : config_(config), replica_(replica), handoff_(handoff), out_(out) {}

    void on_event(Time now, const vrrp::Event& event);
    void on_role(Time now, const RoleRead& role);
    void on_sent(ConnectionsSent sent) { sent_.push_back(std::move(sent)); }
    void on_phase(Time now, Phase phase) override;
    void run(Time now, const Call& call, const dbus::OverrideRouter& command);
    void finish_failovers(Time now, const Observed& observed);
    void derive();

    void describe(Readings& readings) const override;

private:
    void steer(Time now, RequestId id, const dbus::OverrideRouter& command, const Observed& observed);
    void record_holds();

    RunningConfig& config_;
    cluster::Replica& replica_;
    HandoffWriter& handoff_;
    Output& out_;
    engine::Engine& engine_ = config_.engine();
    Desired& desired_ = out_.desired();

    Versioned<RoleRead> last_role_;
    std::map<RequestId, std::string> sending_;  // the routers whose failovers wait for SendConnections
    std::vector<ConnectionsSent> sent_;
    LastSeen holds_, masters_, routers_;  // the sources of each
};

}  // namespace lvs::director
