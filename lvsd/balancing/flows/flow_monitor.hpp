// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds out from samples of real flows whether the clients of a service are served. Pure. Owner: the director.
//
// Anybody can forge the packets in a sample. So a stall only raises an alert, and a server whose clients open no
// connections only gets a path check.
//
// The budget is fixed. One sample runs at a time, and has a bounded number of packets. But while it runs, every packet of
// the host passes its filter. So a busy director pauses between samples, unless clients are failing.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "lvsd/balancing/flows/answering_targets.hpp"
#include "lvsd/balancing/flows/evidence.hpp"
#include "lvsd/balancing/health/path_checks.hpp"

namespace lvs::director {

class FlowMonitor final : public Part {
public:
    FlowMonitor(const RunningConfig& config, PathChecks& paths, cluster::Reports& reports, HandoffWriter& handoff,
                Output& out)
        : config_(config), paths_(paths), out_(out), answering_(reports, handoff) {}

    // Adds a sample to the evidence, derives the stalls, and asks for path checks.
    void on_sampled(Time now, const FlowsSampled& sampled);

    // Follows the configuration, and begins a sample if one is due.
    void update(Time now);

    [[nodiscard]] Deadline deadline() const override;
    void describe(Readings& readings) const override { readings.stalls = &stalls_.value; }
    [[nodiscard]] std::uint64_t generation() const override { return stalls_.generation; }

private:
    struct Watched {  // one target
        std::uint8_t sparsity = 0;
        Time last_requested{};
        std::map<std::string, flows::Evidence> services{};  // services with a firewall mark can share a target

        [[nodiscard]] bool may_stall() const;
    };

    struct ServiceFlow {  // a sampled flow, and whose it is
        const flows::Flow& flow;
        const model::VirtualService& service;
        std::optional<Endpoint> server;
        flows::Evidence& evidence;
    };

    void follow_config();
    [[nodiscard]] bool watches(const flows::ServiceTarget& target) const;
    [[nodiscard]] bool has_stalled_clients() const;
    [[nodiscard]] SampleFlows next_sample(Time now);
    void fit_to_budget(const flows::Request& request, const flows::Sample& sample);
    void forget_foreign_targets(const flows::Request& requested, const flows::Request& sampled);
    [[nodiscard]] std::vector<ServiceFlow> attribute(const FlowsSampled& sampled);
    void add_evidence(Time now, const std::vector<ServiceFlow>& flows);
    void judge(Time now);

    const RunningConfig& config_;
    PathChecks& paths_;
    Output& out_;
    const engine::Engine& engine_ = config_.engine();

    AnsweringTargets answering_;
    std::map<flows::Target, Watched> watched_;
    std::optional<flows::Request> running_;
    Time next_sample_{};
    std::uint16_t samples_ = 0;
    Versioned<std::map<std::string, status::Stall>> stalls_;  // by service
    Time next_suspicion_{};
    LastSeen resolution_;
};

}  // namespace lvs::director
