// SPDX-License-Identifier: GPL-2.0-or-later
//
// A drain lasts on all directors as long as it lasts on the one that has the clients. So a backup that has booted, or
// has lost a server for a while, still takes the connections of that server, and can serve them after a failover.
//
// The master of a service reports its drains to the members. The others follow the reports of the connected members.
// Pure. Owner: RunningConfig.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "lvsd/balancing/engine/engine.hpp"
#include "lvsd/cluster/replication/replica.hpp"
#include "lvsd/director/versioned.hpp"
#include "lvsd/failover/routers/router_groups.hpp"

namespace lvs::director {

struct ReportedDrain {
    std::string service;
    Endpoint server;
    model::Forward forward = model::Forward::nat;
    bool follows_port = false;
    std::optional<Duration> timeout;  // it counts from the time of the report; absent: the drain has none
};

struct DrainReport {
    static constexpr cluster::Subject kSubject = cluster::Subject::drains;
    std::vector<ReportedDrain> drains;
};

class SharedDrains {
public:
    SharedDrains(cluster::Replica& replica, engine::Engine& engine, const ServedServices& served,
                 engine::Changes& changes)
        : replica_(replica), engine_(engine), served_(served), changes_(changes) {}

    // Lets the engine follow the masters' drains, and reports the own ones. Call it in every step. `serves`: this
    // director has finished its start.
    void update(Time now, bool serves);

private:
    [[nodiscard]] bool is_master_of(const std::string& service) const {
        return has_served_ && served_.contains(service);
    }
    void read_reports();
    void publish(Time now);

    cluster::Replica& replica_;
    engine::Engine& engine_;
    const ServedServices& served_;
    engine::Changes& changes_;
    bool has_served_ = false;
    engine::Drains reported_;  // by the connected members
    engine::Drains published_;
    LastSeen read_, followed_;
};

}  // namespace lvs::director
