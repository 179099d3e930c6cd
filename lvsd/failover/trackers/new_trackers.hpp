// SPDX-License-Identifier: GPL-2.0-or-later
//
// The trackers with which a new configuration could put a router into the FAULT state: those without a weight that the
// router or its sync group gains. A reload tries each of them once. Pure. Owner: a Reload.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "lvsd/balancing/engine/plan.hpp"
#include "lvsd/director/desired.hpp"
#include "lvsd/director/reload/dry_run_policy.hpp"

namespace lvs::director {

class NewTrackers {
public:
    NewTrackers() = default;

    // Finds the trackers to try, by comparing `next` with the engine's configuration. It runs nothing itself.
    NewTrackers(const engine::Engine& engine, const model::Config& next);

    // Leaves out the trackers that a dry run may not try. faults() names them, but they need no force.
    void restrict_to(const DryRunPolicy& policy);

    // Returns the checks that the caller must run once, for Desired::trials. on_trial() takes their results.
    [[nodiscard]] const std::vector<engine::CheckWanted>& checks() const { return checks_; }

    // Returns the trackers of interfaces that the caller must try, by the id of the trial. One without a name stands
    // for the interface and the source address of a router.
    [[nodiscard]] const InterfaceTrials& interfaces() const { return interfaces_; }

    // Records the result of a trial. Only the first one counts, and an unknown id is ignored.
    void on_trial(const TrialRun& run);

    // Returns whether every trial has a result. True if there is nothing to try.
    [[nodiscard]] bool has_all_results() const;

    // Returns a fault for each router that a tracker would keep from being master. A tracker without a result counts as
    // down. Only a master needs force: if it stays, the addresses have a director.
    [[nodiscard]] std::vector<engine::PlanFault> faults() const;

private:
    struct Tried {
        model::Tracker tracker;
        std::map<std::string, bool> routers{};  // by name: this director is its master now
        std::optional<model::TrackerResult> result{};
    };
    struct Member {  // a router of the new configuration
        const model::VirtualRouter* router = nullptr;
        const model::VirtualRouter* former = nullptr;  // null: the router is new
        std::string former_group{};                    // empty: the router is new
        bool is_master = false;
    };
    // The sync groups, each under the name of its first router. A router without a group is a group of its own.
    using Groups = std::map<std::string, std::vector<Member>>;

    [[nodiscard]] static Groups groups_of(const engine::Engine& engine, const model::Config& next);
    void try_trackers(const Groups& groups, const engine::Engine& engine, const model::Config& next);
    void try_members(const std::vector<Member>& group, const engine::Engine& engine);
    void begin(Tried tried, const engine::Engine& engine);
    [[nodiscard]] model::CheckId next_id() const;

    std::map<model::CheckId, Tried> tried_;
    std::vector<engine::CheckWanted> checks_;
    InterfaceTrials interfaces_;
    model::Global global_;              // the new one
    std::vector<std::string> untried_;  // the names of the trackers that restrict_to() has left out
};

}  // namespace lvs::director
