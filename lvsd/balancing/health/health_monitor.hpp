// SPDX-License-Identifier: GPL-2.0-or-later
//
// The health of the servers and of this director. It gives the results of checks to the engine, and derives
// Desired::checks and Desired::trackers. Pure. Owner: the director.
#pragma once

#include <string>

#include "lvsd/balancing/health/path_checks.hpp"
#include "lvsd/balancing/health/side_checks.hpp"
#include "lvsd/director/running_config.hpp"
#include "lvsd/failover/trackers/self_check.hpp"
#include "lvsd/failover/trackers/tracker_checks.hpp"

namespace lvs::director {

class HealthMonitor final : public Part {
public:
    HealthMonitor(RunningConfig& config, const HostMonitor& host, const Tls& tls, PathChecks& paths, Output& out,
                  DesiredHealth& own)
        : config_(config), host_(host), tls_(tls), paths_(paths), out_(out), own_(own) {}

    // Gives a check's verdict to its tracker, its path check or the engine. If a check with `via` has failed, it also asks for a
    // read of the check's IPVS entry. An unknown id is ignored.
    void on_result(Time now, const CheckResult& result);

    // Gives one run of a check to its tracker, its side check or the engine, whether it changed the health or not.
    void on_run(Time now, const CheckRun& run);

    // Records that this host could not run a check. The server's health stays, but the self-check can fail.
    void on_skipped(const CheckSkipped& check);

    // Gives the module's reports of failed connections to the engine, and adds a RunChecks effect for the urgent
    // checks.
    void on_failures(Time now, const ConnectionsFailed& failed);

    // Updates the desired checks after a change of the servers, and adds a RunChecks effect for the urgent ones. While
    // the director serves, it also updates the self-check and the results of the trackers.
    void derive(Time now, const Observed& observed);

    [[nodiscard]] const SelfCheck& self_check() const { return self_check_; }

    // Adds the result of the self-check, the reasons of the trackers, and the problems of checks.
    void describe(Readings& readings) const override;

    [[nodiscard]] std::uint64_t generation() const override {
        return skipped_.generation() + side_.generation() + tracked_.generation() + own_.trackers.generation;
    }

private:
    void update_self_check(Time now, const Observed& observed);
    void derive_checks();
    void derive_trackers();

    RunningConfig& config_;
    const HostMonitor& host_;
    const Tls& tls_;
    PathChecks& paths_;
    Output& out_;
    DesiredHealth& own_;
    engine::Engine& engine_ = config_.engine();
    const Desired& desired_ = out_.desired();

    SelfCheck self_check_;
    SkippedChecks skipped_;
    SideChecks side_;
    TrackerChecks tracked_;
    std::string certificate_error_;
    std::vector<engine::CheckWanted> side_and_tracker_checks_;
    std::set<model::CheckId> other_checks_;  // the desired ones that the engine does not have
    LastSeen resolution_, servers_, checks_, certificates_;
};

}  // namespace lvs::director
