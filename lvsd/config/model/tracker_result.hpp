// SPDX-License-Identifier: GPL-2.0-or-later
//
// The result of a tracker of a virtual router.
#pragma once

#include <string>

#include "lvsd/base/base.hpp"

namespace lvs::model {

// The state of a tracker's target, before `invert` and the delays are applied.
struct TrackerResult {
    bool good = false;
    std::string why{};     // "exited with status 7"; one clause, may be empty
    std::string output{};  // the tails of a script's stdout and stderr
    Duration took{};       // a script's run time
    friend bool operator==(const TrackerResult&, const TrackerResult&) = default;
};

}  // namespace lvs::model
