// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/reload/dry_run_policy.hpp"

#include <algorithm>
#include <string>
#include <tuple>
#include <variant>

#include "lvsd/failover/trackers/tracker_checks.hpp"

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

}  // namespace

DryRunPolicy::DryRunPolicy(const engine::Engine& running) : witness_(running.config().cluster.witness) {
    auto checks = running.checks();
    for (const auto& tracker : running.config().trackers)
        if (tracker.is_check()) checks.push_back(TrackerChecks::check_of(tracker, running.config().global, {}));

    for (const auto& wanted : checks)
        if (is_privileged(*wanted.check)) privileged_checks_.emplace(wanted.target, without_timing(*wanted.check));
}

// A tracker's check names its sandbox, and the trial of any other check uses that of the running configuration.
bool DryRunPolicy::allows(const engine::CheckWanted& wanted) const {
    return !is_privileged(*wanted.check) || privileged_checks_.contains({wanted.target, without_timing(*wanted.check)});
}

bool DryRunPolicy::allows(const model::Witness& witness) const {
    const auto use_of = [](const model::Witness& each) {
        return std::tie(each.etcd, each.ca, each.certificate.path, each.key.path, each.password_file.path);
    };
    const bool has_credentials = !witness.certificate.path.empty() || !witness.password_file.path.empty();
    return !has_credentials || (witness_ && use_of(*witness_) == use_of(witness));
}

bool DryRunPolicy::allows(const model::Provider& provider, const model::Config& running) {
    const auto has_same_use = [&provider](const model::Provider& each) {
        return each.url == provider.url && each.ca_file == provider.ca_file &&
               each.token_file.path == provider.token_file.path;
    };
    return provider.token_file.path.empty() || std::ranges::any_of(running.providers, has_same_use);
}

}  // namespace lvs::director
