// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/reload/dry_run_policy.hpp"

#include <algorithm>
#include <string>
#include <variant>

#include "lvsd/director/health/tracker_checks.hpp"

namespace lvs::director {
namespace {

// Every file of a check counts as a credential, except the authorities that it trusts: those never reach the server.
bool is_credential(const Params::value_type& setting) {
    const auto& [key, value] = setting;
    return std::holds_alternative<FileText>(value) && key != "ca";
}

bool is_privileged(const model::Check& check) {
    return check.kind == "script" || std::ranges::any_of(check.params, is_credential);
}

model::Check without_timing(model::Check check) {
    check.interval = {};
    check.fast_interval = {};
    check.jitter = {};
    check.timeout = {};
    check.rise = 0;
    check.fall = 0;
    check.start = model::Health::unknown;
    return check;
}

const std::string& script_user(const model::Tracker& tracker, const model::Global& global) {
    return tracker.user.empty() ? global.checker_user : tracker.user;
}

}  // namespace

DryRunPolicy::DryRunPolicy(const engine::Engine& running) : running_(running.config()) {
    auto checks = running.checks();
    for (const auto& tracker : running_.trackers)
        if (tracker.kind == model::TrackerKind::check) checks.push_back(TrackerChecks::check_of(tracker, {}));

    for (const auto& wanted : checks)
        if (is_privileged(wanted.check)) privileged_checks_.emplace(wanted.target, without_timing(wanted.check));
}

// The sandbox needs no comparison here, because the trial of a check uses that of the running configuration.
bool DryRunPolicy::allows(const engine::CheckWanted& wanted) const {
    return !is_privileged(wanted.check) || privileged_checks_.contains({wanted.target, without_timing(wanted.check)});
}

bool DryRunPolicy::allows(const model::Tracker& tracker, const model::Global& global) const {
    if (tracker.kind == model::TrackerKind::check) return allows(TrackerChecks::check_of(tracker, {}));
    if (tracker.kind != model::TrackerKind::script) return true;
    if (global.script_sandbox != running_.global.script_sandbox) return false;

    return std::ranges::any_of(running_.trackers, [&](const model::Tracker& known) {
        return known.script == tracker.script && script_user(known, running_.global) == script_user(tracker, global);
    });
}

}  // namespace lvs::director
