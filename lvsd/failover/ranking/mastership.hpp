// SPDX-License-Identifier: GPL-2.0-or-later
//
// Lets the virtual routers follow the ranking of the directors. It gives each Succession its facts, and turns the
// results into desired values and commands. It needs the cluster's key and the cluster link. Pure. Owner: the director.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lvsd/cluster/cluster_agent.hpp"
#include "lvsd/director/lifecycle.hpp"
#include "lvsd/director/running_config.hpp"
#include "lvsd/failover/claims/claims.hpp"
#include "lvsd/failover/ranking/succession.hpp"
#include "lvsd/failover/witness/witness_agent.hpp"

namespace lvs::director {

class Mastership final : public Part {
public:
    Mastership(RunningConfig& config, ClusterAgent& cluster, const WitnessAgent& witness, const Claims& claims,
               const Lifecycle& lifecycle, HandoffWriter& handoff, Output& out, DesiredRouters& own)
        : config_(config),
          cluster_(cluster),
          witness_(witness),
          claims_(claims),
          lifecycle_(lifecycle),
          handoff_(handoff),
          out_(out),
          own_(own) {}

    // These functions only record facts. The next derive() acts on them.
    void on_routers(RoutersRead read) { routers_.set(std::move(read.routers)); }
    void on_reach(ReachRead read) { reach_.set(std::move(read)); }
    void on_peers(heartbeat::Peers peers);

    // Returns why a switchover would harm clients. Empty: it would not, or no other director sends states.
    [[nodiscard]] std::string objection_to_switchover() const;

    // Returns the routers of a planned move. Each stays master until let_go().
    [[nodiscard]] const std::set<std::string>& leaving() const { return leaving_.value; }

    // Makes the router and its group yield to the planned successor. Does nothing until the reason is certain. Call
    // derive() after it.
    void let_go(Time now, const std::string& router);

    // Updates the desired states, vetoes and probes, and adds the commands to yield or to take over.
    void derive(Time now);

    // Returns when derive() is due: at once after new facts. Absent: all is calm.
    [[nodiscard]] Deadline deadline() const override;

    // Adds the rankings, problems for lost networks, gateways and adverts, and notes on routers that do not preempt.
    void describe(Readings& readings) const override;

    [[nodiscard]] std::uint64_t generation() const override {
        return shown_.generation + leaving_.generation + own_.not_ready_reason.generation;
    }

private:
    struct Group {
        RouterGroup config;
        Succession succession;
        PoolHealth health{};
        std::optional<Time> missed_since{};  // when adverts began to get lost
        std::optional<Time> gateway_silent_since{};
    };
    struct Shown {
        std::map<std::string, std::vector<status::RankedDirector>> rankings;  // by router
        status::Problems problems;
        std::vector<std::string> notes;
        friend bool operator==(const Shown&, const Shown&) = default;
    };

    [[nodiscard]] bool is_on() const;
    [[nodiscard]] std::uint64_t sources() const;
    void configure(Time now);
    [[nodiscard]] std::vector<Succession::Other> others_in(const Group& group) const;
    [[nodiscard]] Succession::Facts facts_of(Time now, const Group& group) const;
    void decide(Time now, Group& group);
    void yield(Time now, Group& group);
    void desire();
    void save_election_states();
    [[nodiscard]] NeighborProbes probes() const;
    void add_silent_gateways(Time now, Group& group, status::Problems& problems);
    void show(Time now);

    RunningConfig& config_;
    ClusterAgent& cluster_;
    const WitnessAgent& witness_;
    const Claims& claims_;
    const Lifecycle& lifecycle_;
    HandoffWriter& handoff_;
    Output& out_;
    DesiredRouters& own_;
    engine::Engine& engine_ = config_.engine();
    const Desired& desired_ = out_.desired();

    Versioned<std::map<std::pair<std::string, Family>, RouterSituation>> routers_;
    Versioned<ReachRead> reach_;
    Versioned<std::vector<heartbeat::Peer>> peers_;
    std::map<cluster::DirectorId, Time> last_seen_;

    std::vector<Group> groups_;
    LastSeen configured_, judged_, decided_, applied_;
    Time next_judgement_{};
    Deadline next_decision_;  // absent: all is calm, and repeated states need no step
    Versioned<std::set<std::string>> leaving_;
    Versioned<Shown> shown_;
};

}  // namespace lvs::director
