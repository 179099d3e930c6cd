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
    SharedDrains(cluster::Replica& replica, engine::Engine& engine, engine::Changes& changes)
        : replica_(replica), engine_(engine), changes_(changes) {}

    // Call it after Engine::configure().
    void after_configure() { routers_.emplace(engine_.config()); }

    // Lets the engine follow the masters' drains, and reports the own ones. Call it in every step. `serves`: this
    // director has finished its start.
    void update(Time now, bool serves);

private:
    [[nodiscard]] bool has_clients(const std::string& service) const;
    void read_reports();
    void publish(Time now);

    cluster::Replica& replica_;
    engine::Engine& engine_;
    engine::Changes& changes_;
    std::optional<ServiceRouters> routers_;
    bool serves_ = false;
    Versioned<std::vector<cluster::DirectorId>> connected_;
    engine::Drains reported_;  // by the connected members
    engine::Drains published_;
    LastSeen read_, followed_;
};

}  // namespace lvs::director
