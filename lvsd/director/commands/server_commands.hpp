// SPDX-License-Identifier: GPL-2.0-or-later
//
// The operator's commands to servers (lvsd/dbus/api.md). Pure. Owner: Commands.
#pragma once

#include <vector>

#include "lvsd/director/cluster/cluster_requests.hpp"
#include "lvsd/director/config/running_config.hpp"

namespace lvs::director {

class ServerCommands {
public:
    ServerCommands(RunningConfig& config, ClusterAgent& cluster, ClusterRequests& cluster_requests,
                   HandoffWriter& handoff, Output& out)
        : config_(config), cluster_(cluster), cluster_requests_(cluster_requests), handoff_(handoff), out_(out) {}

    void run(Time now, const Call& call, const dbus::OverrideServer& command);
    void run(Time now, const Call& call, const dbus::AddServer& command);
    void run(Time now, const Call& call, const dbus::RemoveServer& command);
    void run(Time now, const Call& call, const dbus::CountConnections& command);
    void on_message(Time now, const cluster::Envelope& envelope);

private:
    [[nodiscard]] cluster::Counted count_connections(const cluster::CountConnections& question) const;
    void reply_when_arrived(Time now, RequestId id, const std::vector<engine::ServerId>& servers,
                            bool is_local = false);

    RunningConfig& config_;
    ClusterAgent& cluster_;
    ClusterRequests& cluster_requests_;
    HandoffWriter& handoff_;
    Output& out_;
    const engine::Engine& engine_ = config_.engine();
};

}  // namespace lvs::director
