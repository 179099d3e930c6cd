// SPDX-License-Identifier: GPL-2.0-or-later
//
// A health check goes to the server's own address. A *path check* goes through the service, as a client does. lvsd adds
// it by itself, and ends it when it has passed. Pure. Owner: the director.
//
// A server gets one if its clients open no connections, and if it is new and uses direct routing or a tunnel. With UDP
// such a server has one permanently, because no sample shows its answers.
//
// The check itself may be at fault: a stateful firewall of the director drops its responses. So a failure takes a server
// out only if a *control* passes: another server with the same forwarding method. If all fail, they all go on serving.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "lvsd/director/running_config.hpp"

namespace lvs::director {

class PathChecks final : public Part {
public:
    // `own_addresses`: those of this host. A server on it gets no path check, because its responses take another way.
    PathChecks(RunningConfig& config, HandoffWriter& handoff, cluster::InterfaceAddresses own_addresses, Output& out)
        : config_(config), handoff_(handoff), own_addresses_(std::move(own_addresses)), out_(out) {}

    // Gives the server a path check, if it can have one.
    void suspect(const engine::ServerId& server);

    // Notes that a real client of the service has got through. That disproves a failure of all its servers.
    void on_served(const std::string& service);

    // Notes that it has got through to this server. That ends the server's path check, whatever that has found.
    void on_served(const engine::ServerId& server);

    // Returns whether the service has a path check that a real client could disprove.
    [[nodiscard]] bool is_checking(const std::string& service) const;

    // Records a verdict. Returns false if it is not that of a running path check.
    bool on_result(const CheckResult& result);

    // Follows the configuration and the verdicts, and tells the engine which servers are out. A server that the former
    // lvsd had taken out stays out until its check passes.
    void update(Time now);

    [[nodiscard]] const Versioned<std::vector<engine::CheckWanted>>& checks() const { return checks_; }

    [[nodiscard]] Deadline deadline() const override;

    // Adds a problem for each service whose servers all fail. It is only a note if the check itself may be at fault.
    void describe(Readings& readings) const override;

    [[nodiscard]] std::uint64_t generation() const override { return failures_.generation; }

private:
    static constexpr std::uint32_t kFirstId = 3U << 30U;  // between the ids of TrackerChecks and those of SideChecks

    struct Probe {  // the path check of one server
        model::CheckId id{};
        Time begun{};
        model::Health health = model::Health::unknown;
        std::string reason{};
        bool is_refused = false;  // it has failed by a response, and not by its timeout

        [[nodiscard]] bool passes() const { return health == model::Health::up; }
        [[nodiscard]] bool fails() const { return health == model::Health::down; }
        [[nodiscard]] bool is_pending() const { return health == model::Health::unknown; }
    };

    struct Comparison {                // among the servers of one service that have the same forwarding method
        std::set<Endpoint> waiting{};  // for their own checks to pass, or for a place
        std::map<Endpoint, Probe> probes{};
        bool has_control = false;  // so the servers that fail are out
        bool has_passed = false;   // a probe has, at some time
        std::optional<Time> all_fail_since{};

        [[nodiscard]] bool is_settled() const;
    };
    using Key = std::pair<std::string, model::Forward>;

    struct Candidate {  // a server that can have a path check
        model::Check check{};
        bool could_serve = false;  // by its own checks and its weight
        bool is_starting = false;
    };
    using Candidates = std::map<Endpoint, Candidate>;

    struct Failure {  // all servers of a service fail
        std::string detail;
        bool is_certain = false;
        friend bool operator==(const Failure&, const Failure&) = default;
    };

    struct Round {               // the results of one update
        std::size_t places = 0;  // so many further probes may begin
        std::map<engine::ServerId, engine::PathCheck> checks{};
        std::map<std::string, Failure> failures{};
    };

    // A server whose clients take another way than its checks. It counts as new if any of these changes.
    using DirectPath = std::tuple<Endpoint, Endpoint, model::Forward>;  // with the address of its service

    [[nodiscard]] bool follow_config(Time now);
    void follow_service(const model::VirtualService& service, const std::set<DirectPath>& known);
    void restore(Time now);
    [[nodiscard]] Comparison* comparison_of(const engine::ServerId& server);
    [[nodiscard]] Candidates candidates_of(const Key& key) const;
    Probe& add_probe(Time now, Comparison& comparison, const Endpoint& server);
    void admit(Time now, Comparison& comparison, const Candidates& candidates, std::size_t& places);
    void compare(Time now, Comparison& comparison, const Candidates& candidates);
    [[nodiscard]] static std::optional<Endpoint> control_of(const Comparison& comparison, const Candidates& candidates);
    [[nodiscard]] static std::optional<Failure> failure_of(const Comparison& comparison, const Candidates& candidates);
    static void end_passed_probes(Comparison& comparison, const Candidates& candidates);
    void advance(Time now, const Key& key, Comparison& comparison, Round& round);
    void publish(Time now, Round round, bool has_new_config);

    RunningConfig& config_;
    HandoffWriter& handoff_;
    const cluster::InterfaceAddresses own_addresses_;
    Output& out_;
    engine::Engine& engine_ = config_.engine();

    std::map<Key, Comparison> comparisons_;
    std::map<std::string, std::set<DirectPath>> direct_paths_;  // by service
    std::map<engine::ServerId, engine::PathCheck> published_;
    Versioned<std::vector<engine::CheckWanted>> checks_;
    Versioned<std::map<std::string, Failure>> failures_;  // by service
    std::uint32_t next_id_ = kFirstId;
    bool is_settled_ = true;  // only permanent probes are left, and they all pass
    Time next_update_{};
    LastSeen resolution_, servers_;
};

}  // namespace lvs::director
