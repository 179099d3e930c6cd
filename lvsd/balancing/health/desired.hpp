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
    Versioned<std::map<model::CheckId, engine::CheckWanted>> checks;  // it also rises whenever a server comes or goes
    std::set<model::CheckId> changed_checks;  // they have come, changed or gone with the last generation of `checks`
    Versioned<TrackerResults> trackers;       // without interface trackers, which the VRRP thread watches itself
};

// Runs these checks now, out of their turn.
struct RunChecks {
    std::vector<model::CheckId> ids;
};

using CheckEffect = std::variant<RunChecks>;

}  // namespace lvs::director
