// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/health/tracker_checks.hpp"

#include <algorithm>
#include <utility>

#include "lvsd/config/model/wanted_role.hpp"

namespace lvs::director {

engine::CheckWanted TrackerChecks::check_of(const model::Tracker& tracker, model::CheckId id) {
    auto check = tracker.check;
    const Endpoint target{check.address.value_or(IpAddress::from_v4(0x7f000001)), check.port.value_or(0)};
    check.address.reset();
    check.port.reset();
    return {id, std::move(check), target};
}

void TrackerChecks::configure(const std::vector<model::Tracker>& trackers, std::vector<engine::CheckWanted>& checks) {
    auto before = std::exchange(checks_, {});
    for (const auto& tracker : trackers) {
        if (tracker.kind != model::TrackerKind::check || checks_.contains(tracker.check)) continue;
        checks_.insert(before.extract(tracker.check));
        auto& tracked = checks_[tracker.check];
        if (tracked.id == model::CheckId{}) tracked.id = model::CheckId{next_id_++};
        tracked.tracker = tracker.name;
        checks.push_back(check_of(tracker, tracked.id));
    }
    for (const auto& [check, removed] : before)
        skipped_.edit().erase(removed.id);
}

TrackerChecks::Checks::iterator TrackerChecks::find(model::CheckId id) {
    return std::ranges::find(checks_, id, [](const auto& entry) { return entry.second.id; });
}

// A database that refuses the check's login counts as up. That must not give a replica the address of the primary.
bool TrackerChecks::on_result(const CheckResult& result) {
    const auto found = find(result.id);
    if (found == checks_.end()) return false;
    const auto& verdict = result.verdict;
    const bool lacks_role = model::asks_for_primary(found->first) && model::is_obstacle(verdict.finding.condition) &&
                            verdict.finding.role != model::ReportedRole::primary;
    const bool good = verdict.up && !lacks_role;
    found->second.result = model::TrackerResult{.good = good, .why = std::string(good ? "" : verdict.reason)};
    return true;
}

bool TrackerChecks::on_run(model::CheckId id) {
    if (skipped_.value.contains(id)) skipped_.edit().erase(id);
    return find(id) != checks_.end();
}

bool TrackerChecks::on_skipped(const CheckSkipped& skipped) {
    const auto found = find(skipped.id);
    if (found == checks_.end()) return false;
    const bool is_wanted = found->first.kind == "file" && found->second.result;  // `missing = "unchecked"`
    if (!is_wanted && !skipped_.value.contains(skipped.id)) skipped_.edit().emplace(skipped.id, skipped.reason);
    return true;
}

std::optional<model::TrackerResult> TrackerChecks::result_of(const model::Tracker& tracker) const {
    const auto found = checks_.find(tracker.check);
    if (found == checks_.end()) return std::nullopt;
    return found->second.result;
}

void TrackerChecks::add_problems(status::Problems& out) const {
    for (const auto& [check, tracked] : checks_)
        if (const auto reason = skipped_.value.find(tracked.id); reason != skipped_.value.end())
            out.push_back({status::Cause::tracker_check, reason->second, tracked.tracker});
}

}  // namespace lvs::director
