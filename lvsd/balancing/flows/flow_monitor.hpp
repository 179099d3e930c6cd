// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds out from samples of real flows whether the clients of a service are served. Pure. Owner: the director.
//
// A service or a server *stalls* if three clients repeat a packet in vain for eight seconds, and no client gets such a
// packet through. Anybody can forge that, so it only raises an alert.
//
// A server is *doubted* if three of its clients complete no handshake, while those of another server do. It then gets a
// check through the service, and only that can take it out.
//
// The budget is fixed. One sample runs at a time, and has a bounded number of packets. But while it runs, every packet of
// the host passes its filter. So a busy director pauses between samples, unless clients are failing.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "lvsd/balancing/flows/evidence.hpp"
#include "lvsd/director/running_config.hpp"

namespace lvs::director {

class FlowMonitor final : public Part {
public:
    FlowMonitor(RunningConfig& config, Output& out) : config_(config), out_(out) {}

    // Adds a sample to the evidence, and derives the stalls and the doubted servers.
    void on_sampled(Time now, const FlowsSampled& sampled);

    // Follows the configuration, and begins a sample if one is due.
    void update(Time now);

    [[nodiscard]] Deadline deadline() const override;
    void describe(Readings& readings) const override { readings.stalls = &stalls_.value; }
    [[nodiscard]] std::uint64_t generation() const override { return stalls_.generation; }

private:
    struct ServerEvidence {
        flows::Failures stalled;
        flows::Failures unopened;  // also the lone SYNs
    };
    struct Watched {  // one target
        std::string service;
        std::uint8_t sparsity = 0;
        Time last_requested{};
        flows::Audience audience{};
        flows::AnswerRecord answers{};
        Time last_passed = Time::min();
        flows::Failures stalled{};
        std::optional<Endpoint> last_server{};  // the latest stalled flow went there
        std::map<Endpoint, ServerEvidence> servers{};

        [[nodiscard]] bool has_failing_clients() const;
    };

    void follow_config();
    [[nodiscard]] SampleFlows next_sample(Time now);
    void fit_to_budget(const flows::Request& request, const flows::Sample& sample);
    void add_failure(Time now, const flows::Target& target, const flows::Flow& flow, std::optional<Endpoint> server);
    void add_success(Time now, const flows::Target& target, const flows::Flow& flow, std::optional<Endpoint> server);
    void forget_outdated(Time now, Watched& watched) const;
    [[nodiscard]] static std::optional<status::Stall> stall_of(const flows::Target& target, const Watched& watched);
    [[nodiscard]] bool has_undoubted_sibling(const engine::ServerId& id) const;
    [[nodiscard]] bool is_doubt_over(Time now, const engine::ServerId& id) const;
    void update_doubts(Time now);

    RunningConfig& config_;
    Output& out_;
    const engine::Engine& engine_ = config_.engine();

    std::map<flows::Target, Watched> watched_;
    std::optional<flows::Request> running_;
    Time next_sample_{};
    std::uint16_t samples_ = 0;
    Versioned<std::map<std::string, status::Stall>> stalls_;  // by service
    std::map<engine::ServerId, Time> doubted_since_;
    Time next_doubt_{};
    LastSeen resolution_;
};

}  // namespace lvs::director
