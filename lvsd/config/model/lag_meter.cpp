// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/config/model/lag_meter.hpp"

#include <algorithm>

namespace lvs::model {

void LagMeter::add(Time time, const Position& primary) {
    // The position of the replica can be older than that of the primary, so older samples must stay, too.
    const auto horizon = 2 * max_lag_ + std::chrono::seconds(30);
    constexpr int kSamples = 64;
    if (time <= last_seen_) return;

    const auto lineage = samples_.empty() ? Lineage::unknown : lineage_of(primary, samples_.back().position);
    if (lineage == Lineage::stale || lineage == Lineage::forked) return;
    if (lineage == Lineage::unknown || lineage >= Lineage::behind) samples_.clear();

    last_seen_ = time;
    if (samples_.empty() || time - samples_.back().time >= horizon / kSamples) samples_.push_back({time, primary});
    while (samples_.size() > 1 && time - samples_[1].time > horizon)
        samples_.erase(samples_.begin());
}

bool LagMeter::is_exceeded(Time time, const Position& replica) const {
    return std::ranges::any_of(samples_, [&](const Sample& sample) {
        return std::min(time, last_seen_) - sample.time > max_lag_ && lags_behind(replica, sample.position);
    });
}

}  // namespace lvs::model
