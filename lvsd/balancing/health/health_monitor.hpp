// SPDX-License-Identifier: GPL-2.0-or-later
//
// The health of the servers and of this director. It gives the results of checks to the engine, and derives
// Desired::checks and Desired::trackers. Pure. Owner: the director.
#pragma once

#include <string>

#include "lvsd/balancing/health/side_checks.hpp"
#include "lvsd/director/running_config.hpp"
#include "lvsd/failover/trackers/self_check.hpp"
#include "lvsd/failover/trackers/tracker_checks.hpp"

namespace lvs::director {

class HealthMonitor final : public Part {
public:
    HealthMonitor(RunningConfig& config, const HostMonitor& host, const Tls& tls, Output& out, DesiredHealth& own)
        : config_(config), host_(host), tls_(tls), out_(out), own_(own) {}

    void on_result(Time now, const CheckResult& result);
    void on_run(Time now, const CheckRun& run);
    void on_skipped(const CheckSkipped& check);
    void on_failures(Time now, const ConnectionsFailed& failed);
    void derive(Time now, const Observed& observed);

    [[nodiscard]] const SelfCheck& self_check() const { return self_check_; }

    void describe(Readings& readings) const override;
    [[nodiscard]] std::uint64_t generation() const override {
        return skipped_.generation() + side_.generation() + tracked_.generation() + own_.trackers.generation;
    }

private:
    void update_self_check(Time now, const Observed& observed);
    [[nodiscard]] std::string fault_before(const std::string& service) const;  // its obstacle; empty: none
    [[nodiscard]] std::string fault_before_all() const;
    void derive_trackers();

    RunningConfig& config_;
    const HostMonitor& host_;
    const Tls& tls_;
    Output& out_;
    DesiredHealth& own_;
    engine::Engine& engine_ = config_.engine();
    const Desired& desired_ = out_.desired();

    SelfCheck self_check_;
    SkippedChecks skipped_;
    SideChecks side_;
    TrackerChecks tracked_;
    std::string certificate_error_;
    LastSeen resolution_, certificates_;
};

}  // namespace lvs::director
