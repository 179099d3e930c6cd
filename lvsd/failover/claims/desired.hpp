// SPDX-License-Identifier: GPL-2.0-or-later
//
// The `claim` programs that Claims wants to run.
#pragma once

#include "lvsd/director/input.hpp"
#include "lvsd/director/versioned.hpp"

namespace lvs::director {

using ClaimRuns = std::map<ClaimId, runner::Command>;  // each runs once, and is killed if it leaves the map

// The state of a router's claim. In a sync group the greatest value counts.
enum class ClaimResult : std::uint8_t {
    none,       // it has no program, or is no master
    succeeded,  // after the last sign of another master
    pending,
    failed,
    lost,  // it has failed, and the adverts of a second master have arrived since its last success
};

struct DesiredClaims {
    Versioned<ClaimRuns> claims;
    Versioned<std::uint32_t> claimed;  // the value of heartbeat::Report::claimed
};

}  // namespace lvs::director
