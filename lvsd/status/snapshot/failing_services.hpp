// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds the services whose clients fail because of this director. lvsd/status/alerts.hpp finds those that fail because
// of their servers. The state `failing` is only shown: it moves no address and withdraws no route. Pure.
#pragma once

#include <map>
#include <string>

#include "lvsd/status/snapshot/snapshot.hpp"

namespace lvs::director {

// Gives the state `failing` to the services whose clients fail because of this director. It also adds a problem for
// each service that lacks a valid certificate, or whose packets IPsec drops.
void mark_failing_services(const Readings& readings, const engine::Engine& engine, status::Snapshot& snapshot,
                           status::Problems& problems);

// The engine does not know the state `failing`, so it cannot say since when a service has had it.
class FailingSince {
public:
    // Sets `since` of each failing service to the time of the first snapshot in which it failed. After a recovery,
    // `since` is at least the time of that snapshot. Call it for each new snapshot.
    void fill(status::Snapshot& snapshot);

private:
    struct Change {
        bool is_failing = false;
        status::WallTime time{};
    };
    std::map<std::string, Change> last_;  // only services that have ever failed
};

}  // namespace lvs::director
