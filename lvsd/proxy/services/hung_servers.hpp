// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds the servers of one service that take requests and answer none. Such requests count as errors only after their
// `timeout`, which is too late for an alert. Pure.
#pragma once

#include <functional>
#include <map>

#include "lvsd/balancing/engine/engine.hpp"
#include "lvsd/proxy/stats.hpp"

namespace lvs::director {

class HungServers {
public:
    using Totals = std::function<proxy::StatsTable::Total(std::uint64_t part)>;

    // Reads the counters, and notes since when each server has owed a response. It forgets all servers while the
    // service uses late binding or has no client.
    void update(Time now, const engine::ServiceStatus& status, const Totals& total_of);

    // Returns true if at least ten requests wait for the servers in use of this pool, and each of these servers has
    // owed a response at least since `time`.
    [[nodiscard]] bool has_hung_since(Time time, const engine::ServiceStatus& status, std::size_t pool) const;

private:
    struct Server {
        // These count the requests in all pools. `ended`: they await no head any more.
        std::uint64_t opened = 0, answered = 0, ended = 0;
        std::uint64_t earlier = 0;  // open at its last response; perhaps their worker has died, or their pool is gone
        std::uint64_t waiting = 0;  // the other open ones
        Time since{};               // the first of those
    };
    std::map<Endpoint, Server> servers_;  // only those with active requests
};

}  // namespace lvs::director
