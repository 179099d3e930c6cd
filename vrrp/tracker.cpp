// SPDX-License-Identifier: GPL-2.0-or-later
#include <algorithm>

#include "vrrp/vrrp.hpp"

namespace lvs::vrrp {

bool Tracker::update(Time now, bool good) {
    const auto said = good != config_.invert ? Health::up : Health::down;
    if (said == health_) {
        due_.reset();
        return false;
    }

    const auto delay = said == Health::up ? config_.up_delay : config_.down_delay;
    if (health_ != Health::unknown && delay > Duration(0)) {
        if (!due_) due_ = now + delay;
        return false;
    }

    due_.reset();
    health_ = said;
    return true;
}

bool Tracker::advance(Time now) {
    if (!due_ || now < *due_) return false;
    due_.reset();
    health_ = health_ == Health::up ? Health::down : Health::up;
    return true;
}

Verdict evaluate(std::span<const WeightedHealth> trackers) {
    Verdict verdict;
    for (const auto& tracker : trackers) {
        const bool up = tracker.health == Health::up;
        if (tracker.weight == 0 && !up) verdict.fault = true;
        if ((tracker.weight > 0) == up) verdict.adjust += tracker.weight;
    }
    return verdict;
}

Verdict with_penalty(Verdict verdict, Priority priority) {
    return {.adjust = std::min(verdict.adjust, 0) + priority_penalty(priority),
            .fault = verdict.fault || priority.value() == kOwner || priority.value() <= kMaxPenalizedPriority};
}

Verdict with_refused(Verdict verdict, Priority priority, Refused refused) {
    if (refused == Refused::some) return with_penalty(verdict, priority);
    return {.adjust = verdict.adjust, .fault = verdict.fault || refused == Refused::all};
}

}  // namespace lvs::vrrp
