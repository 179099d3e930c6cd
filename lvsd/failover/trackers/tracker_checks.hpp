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
    [[nodiscard]] static engine::CheckWanted check_of(const model::Tracker& tracker, const model::Global& global,
                                                      model::CheckId id);

    // Appends its checks to `checks`. An unchanged check keeps its id and its result, also under another name.
    void configure(const model::Config& config, std::vector<engine::CheckWanted>& checks);
    // These return false if the check is not one of a tracker.
    bool on_result(const CheckResult& result);
    bool on_run(model::CheckId id);
    bool on_skipped(const CheckSkipped& skipped);

    // Absent: there is none yet, or the tracker is of another kind.
    [[nodiscard]] std::optional<model::TrackerResult> result_of(const std::string& tracker) const;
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
