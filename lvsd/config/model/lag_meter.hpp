// SPDX-License-Identifier: GPL-2.0-or-later
//
// The lag of a replica: the time since lvsd has seen a position that the replica has not replayed.
#pragma once

#include <vector>

#include "lvsd/config/model/position.hpp"

namespace lvs::model {

// Remembers the recent positions of one primary, at most 66 of them.
class LagMeter {
public:
    explicit LagMeter(Duration max_lag) : max_lag_(max_lag) {}

    [[nodiscard]] Duration max_lag() const { return max_lag_; }

    // Notes that the primary had this position at `time`, or earlier. It ignores a stale primary, and a time that is not
    // later than the last one. A primary that does not continue the former positions replaces them.
    void add(Time time, const Position& primary);

    // Returns whether a replica that had this position at `time`, or later, is over `max_lag` behind. It errs by at most
    // 1/32 of `max_lag` and half a second, in favour of the replica. The lag does not grow while no primary is seen.
    [[nodiscard]] bool is_exceeded(Time time, const Position& replica) const;

private:
    struct Sample {
        Time time;
        Position position;
    };

    Duration max_lag_;
    std::vector<Sample> samples_;  // the oldest first
    Time last_seen_ = Time::min();
};

}  // namespace lvs::model
