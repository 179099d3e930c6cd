// SPDX-License-Identifier: GPL-2.0-or-later
//
// A plan lists the changes that a new configuration would make. It compares the engine's preview with the kernel's
// current IPVS table, so it also shows changes that other programs have made to the table. notice.cpp derives what
// clients would notice.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "lvsd/balancing/engine/engine.hpp"
#include "lvsd/config/config.hpp"

namespace lvs::engine {

struct ObjectPlan {   // a virtual router or a virtual service
    char sign = '~';  // '+' added, '-' removed, '~' changed
    std::string name;
    std::vector<config::KeyChange> keys{};
};
// A plan has the keys of this many changed services, and of this many new services or routers.
inline constexpr std::size_t kMaxDetailed = 100, kMaxDetailedNew = 20;

struct AddressLoss {  // a virtual address that this director has as master, and would lose
    std::string router;
    IpAddress address;
    std::string needed;  // why it is still needed: "interface eht0 does not exist"; empty: it is not
};

struct TrialSummary {  // the servers of one service that have new or changed checks
    std::string service;
    std::size_t servers = 0, passed = 0, untried = 0;
    std::string reason{};  // why the first server failed
};

struct PlanFault {  // a part of the new configuration that would not work on this machine
    std::string sentence;
    bool needs_force = true;
};

struct Plan {
    std::vector<ipvs::Command> kernel;                     // in the order in which they would be carried out
    std::map<ipvs::ServiceKey, std::string> vias;          // the names of the via entries in `kernel`
    std::vector<config::KeyChange> settings;               // outside of routers and services
    std::vector<ObjectPlan> routers, services;             // with changes that the kernel does not see: checks, quorum
    std::vector<ServerId> servers_added, servers_removed;  // only in services that stay
    OverrideMap revived;                                   // overrides of absent servers that the reload brings back
    std::size_t removed = 0, before = 0;                   // numbers of servers, including removed services
    std::vector<AddressLoss> addresses_removed;
    std::size_t addresses_before = 0;      // virtual addresses that this director has as master
    std::vector<std::string> unresolved;   // host names without an address
    std::vector<std::string> uncertified;  // host names that lose their certificate; sorted
    std::string self_check_error;          // why this director could not serve the new configuration
    std::vector<CheckWanted> new_checks;   // the checks that a trial can run
    std::vector<TrialSummary> trials;
    std::vector<PlanFault> faults;
    bool depends_on_trials = false;     // a working service or route has only servers with new checks afterwards
    std::vector<std::string> unserved;  // sentences: a working service or route loses its last server or TLS
    std::string guard;                  // why the reload has to be forced; empty: it need not be
    bool advises_force = true;          // lines() ends with the guard
    std::string notice;                 // a sentence: what clients would notice
    bool is_noticed = false;            // clients would or may notice something
    [[nodiscard]] bool needs_force() const { return !guard.empty(); }

    // Returns whether the reload would change nothing. Faults and warnings do not count.
    [[nodiscard]] bool empty() const {
        return kernel.empty() && routers.empty() && services.empty() && settings.empty() && uncertified.empty();
    }
};

// The facts about this machine and the caller that make_plan() needs.
struct PlanFacts {
    const ipvs::Table& kernel;               // as last read
    const ipvs::Owned& owned;                // lvsd's entries in it
    std::set<std::string> interfaces{};      // on this machine; empty: not known
    std::vector<Trial> trials{};             // the results of Plan::new_checks
    std::vector<std::string> unresolved{};   // host names of the new configuration without an address
    std::vector<std::string> uncertified{};  // host names that lose their certificate; sorted
    std::string self_check_error{};          // why this director could not serve the new configuration
    std::span<const KindSpec> kinds{};       // the defaults of the checks
    bool is_stock = false;                   // the kernel's own IPVS module is loaded
    Audience reader = Audience::everybody;   // the plan hides the values that it may not see
    bool is_rollback = false;
    std::vector<PlanFault> faults{};
};

// Returns the changes that a reload to `next` would make. `next` has addresses in place of host names.
[[nodiscard]] Plan make_plan(Time now, const Engine& engine, const model::Config& next, const PlanFacts& facts);

// A step of make_plan(): fills in the notice, and the members about checks and unserved services.
// It does nothing if the plan is empty.
void add_notice(Plan& plan, const Engine& engine, const model::Config& next, const Preview& preview,
                const std::vector<Trial>& trials);

struct OverridePlan {
    std::vector<std::string> lines{};  // "~ server 10.0.0.1:80 of web: up -> draining"
    std::string guard{};               // why the change has to be forced; empty: it need not be
};

// Adds one service to `plan`. `after` comes from Engine::preview_overrides(). It has to be forced if the service or a
// route loses its last server or its quorum.
void plan_overrides(OverridePlan& plan, const ServiceStatus& before, const ServiceStatus& after);

inline constexpr std::size_t kFreeRemovals = 3;  // removing up to this many never needs force

// Returns whether a reload that removes `removed` of `before` servers or addresses has to be forced. It has to if they
// are more than kFreeRemovals, and more than `percent` (`max_removed_percent`) of `before`.
[[nodiscard]] bool exceeds_removal_limit(std::uint8_t percent, std::size_t removed, std::size_t before);

// Returns one line for each change, such as "+ server 10.0.0.1:80 of web". Warnings begin with "!".
[[nodiscard]] std::vector<std::string> lines(const Plan& plan);

// Returns the notice if there is something to notice, the faults, and the lines about servers that would not be used.
[[nodiscard]] std::vector<std::string> warnings(const Plan& plan);

// Returns a line such as "web: with the new checks 0 of 3 servers pass (tcp: connection refused)".
[[nodiscard]] std::string to_string(const TrialSummary& summary);

}  // namespace lvs::engine
