// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/trackers/tracker_checks.hpp"

#include <algorithm>
#include <utility>

#include "lvsd/config/model/tracker_check.hpp"
#include "lvsd/config/model/wanted_role.hpp"

namespace lvs::director {

engine::CheckWanted TrackerChecks::check_of(const model::Tracker& tracker, const model::Global& global,
                                            model::CheckId id) {
    auto check = model::check_of(tracker, global).value();
    const auto target = target_of(check, {IpAddress::from_v4(0x7f000001), 0});
    check.address.reset();
    check.port.reset();
    return {id, std::move(check), target};
}

void TrackerChecks::configure(const model::Config& config, std::vector<engine::CheckWanted>& checks) {
    auto before = std::exchange(checks_, {});
    by_tracker_.clear();

    for (const auto& tracker : config.trackers) {
        const auto check = model::check_of(tracker, config.global);
        if (!check) continue;

        const bool is_shared = checks_.contains(*check);
        checks_.insert(before.extract(*check));
        auto& tracked = checks_[*check];
        by_tracker_[tracker.name] = &tracked;
        if (is_shared) continue;

        if (tracked.id == model::CheckId{}) tracked.id = model::CheckId{next_id_++};
        tracked.tracker = tracker.name;
        checks.push_back(check_of(tracker, config.global, tracked.id));
    }

    for (const auto& [check, removed] : before)
        skipped_.edit().erase(removed.id);
}

TrackerChecks::Checks::iterator TrackerChecks::find(model::CheckId id) {
    if (id < model::CheckId{kFirstId}) return checks_.end();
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
    if (found->first.kind == "script") {
        found->second.result->output = result.output;
        found->second.result->took = result.took;
    }
    return true;
}

bool TrackerChecks::on_run(const CheckRun& run) {
    const auto found = find(run.id);
    if (found == checks_.end()) return false;

    if (skipped_.value.contains(run.id)) skipped_.edit().erase(run.id);

    auto& result = found->second.result;
    const bool stays_down = result && !result->good && run.confirmed && !run.confirmed->up;
    if (stays_down) result->why = run.confirmed->reason;
    return true;
}

bool TrackerChecks::on_skipped(const CheckSkipped& skipped) {
    const auto found = find(skipped.id);
    if (found == checks_.end()) return false;

    const auto* if_missing = param<std::string>(found->first.params, "missing");
    const bool is_wanted = if_missing != nullptr && *if_missing == "unchecked" && found->second.result;
    if (!is_wanted && !skipped_.value.contains(skipped.id)) skipped_.edit().emplace(skipped.id, skipped.reason);
    return true;
}

std::optional<model::TrackerResult> TrackerChecks::result_of(const std::string& tracker) const {
    const auto found = by_tracker_.find(tracker);
    if (found == by_tracker_.end()) return std::nullopt;
    return found->second->result;
}

void TrackerChecks::add_problems(status::Problems& out) const {
    for (const auto& [check, tracked] : checks_)
        if (const auto reason = skipped_.value.find(tracked.id); reason != skipped_.value.end())
            out.push_back({status::Cause::tracker_check, reason->second, tracked.tracker});
}

}  // namespace lvs::director
