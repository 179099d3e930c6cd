// SPDX-License-Identifier: GPL-2.0-or-later
//
// The checks that HealthMonitor wants to run, and the effects that CheckDriver performs.
#pragma once

#include <variant>
#include "lvsd/config/model/tracker_result.hpp"
#include "lvsd/director/input.hpp"
#include "lvsd/director/versioned.hpp"

namespace lvs::director {

using TrackerResults = std::map<std::string, model::TrackerResult>;  // by the tracker's name

struct DesiredHealth {
    Versioned<std::vector<engine::CheckWanted>> checks;
    Versioned<TrackerResults> trackers;  // without interface trackers, which the VRRP thread watches itself
};

// Looks up a host name, in place of a lookup of this name that still runs. Resolved answers.
struct LookUp {
    model::HostKey key;
};

// Runs these checks now, out of their turn.
struct RunChecks {
    std::vector<model::CheckId> ids;
};

using CheckEffect = std::variant<LookUp, RunChecks>;

}  // namespace lvs::director
