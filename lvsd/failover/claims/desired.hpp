// SPDX-License-Identifier: GPL-2.0-or-later
//
// The `claim` programs that Claims wants to run.
#pragma once

#include "lvsd/director/input.hpp"
#include "lvsd/director/versioned.hpp"

namespace lvs::director {

using ClaimRuns = std::map<ClaimId, runner::Command>;  // each runs once, and is killed if it leaves the map

struct DesiredClaims {
    Versioned<ClaimRuns> claims;
    Versioned<std::uint32_t> claimed;  // the value of heartbeat::Report::claimed
};

}  // namespace lvs::director
