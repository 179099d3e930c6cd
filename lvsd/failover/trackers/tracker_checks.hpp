// SPDX-License-Identifier: GPL-2.0-or-later
//
// The checks of trackers. They run beside those of the servers, but the engine does not know them. Pure. Owner:
// HealthMonitor.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "lvsd/director/part.hpp"

namespace lvs::director {

class TrackerChecks {
public:
    static constexpr std::uint32_t kFirstId = 1U << 31U;  // between the ids of the engine and those of SideChecks

    // Returns the check of a tracker whose is_check() is true.
    // It throws for any other tracker. Without an address the target is 127.0.0.1.
    [[nodiscard]] static engine::CheckWanted check_of(const model::Tracker& tracker, const model::Global& global,
                                                      model::CheckId id);

    // Appends its checks to `checks`. An unchanged check keeps its id and its result, also under another name.
    void configure(const model::Config& config, std::vector<engine::CheckWanted>& checks);

    // Stores the result for result_of(). Returns false, and does nothing, if the check is not one of a tracker.
    bool on_result(const CheckResult& result);

    // Clears the problem of a skipped check, and updates the reason of a tracker that stays down. Returns false if the
    // check is not one of a tracker.
    bool on_run(const CheckRun& run);

    // Records a problem, unless the check has a result and `missing = "unchecked"`. The last result stays. Returns
    // false if the check is not one of a tracker.
    bool on_skipped(const CheckSkipped& skipped);

    // Returns the last result of the tracker's check, before `invert` and the delays apply. Absent: there is none yet,
    // or no tracker of this name has a check.
    [[nodiscard]] std::optional<model::TrackerResult> result_of(const std::string& tracker) const;

    // Adds a problem for each check that this machine cannot run.
    void add_problems(status::Problems& out) const;

    [[nodiscard]] std::uint64_t generation() const { return skipped_.generation; }

private:
    struct Tracked {
        model::CheckId id{};
        std::string tracker{};  // one of those that have this check
        std::optional<model::TrackerResult> result{};
    };
    using Checks = std::map<model::Check, Tracked>;
    [[nodiscard]] Checks::iterator find(model::CheckId id);

    Checks checks_;
    std::map<std::string, const Tracked*> by_tracker_;
    std::uint32_t next_id_ = kFirstId;
    Versioned<std::map<model::CheckId, std::string>> skipped_;  // with the reason
};

}  // namespace lvs::director
