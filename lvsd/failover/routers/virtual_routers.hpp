// SPDX-License-Identifier: GPL-2.0-or-later
//
// The virtual routers: their configuration, their roles, and the operator's holds and failovers. Pure. Owner: the
// director.
#pragma once

#include <deque>
#include <map>
#include <string>
#include <vector>

#include "lvsd/director/running_config.hpp"
#include "lvsd/failover/ranking/mastership.hpp"
#include "lvsd/failover/routers/moves.hpp"

namespace lvs::director {

class VirtualRouters final : public Part {
public:
    VirtualRouters(RunningConfig& config, cluster::Replica& replica, Mastership& mastership, HandoffWriter& handoff,
                   Output& out, DesiredRouters& own)
        : config_(config), replica_(replica), mastership_(mastership), handoff_(handoff), out_(out), own_(own) {}

    // Emits the event of the VRRP service for the log. A change of state also updates the moves, and calls on_role().
    void on_event(Time now, const vrrp::Event& event);

    // Gives the router's role to the engine, unless lvsd is ending, and emits the transitions that follow from it.
    void on_role(Time now, const RoleRead& role);

    // Lets lvsd-proxy reset the connections to these addresses. The end of a grant alone does not.
    void end_sessions(Time now, const std::set<IpAddress>& lost);

    // Queues the result of a SendConnections for finish_failovers().
    void on_sent(ConnectionsSent sent) { sent_.push_back(std::move(sent)); }

    // Emits an event for each held router when the director begins to serve. Refuses all waiting commands at a stop.
    void on_phase(Time now, Phase phase) override;

    // Holds, releases or fails over a router with its sync group. The reply may come later: a master first sends its
    // connections for a failover, and lvsd-proxy drains. Refuses an unknown router, any command before the routers run,
    // and a switchover that Mastership objects to or whose connections could not be sent.
    void run(Time now, const Call& call, const dbus::OverrideRouter& command);

    // Continues the failovers whose results on_sent() has queued, and refuses those with an error.
    void finish_failovers(Time now, const Observed& observed);

    // Drains the routers that are about to give up their role, and then carries out their commands and yields.
    // The connections of the `silent` addresses wait for the next grant.
    void update_moves(Time now, const Observed& observed, const std::set<IpAddress>& silent, bool is_stopping);

    // Returns whether lvsd-proxy has drained every virtual address that this director holds. True if it listens on
    // none.
    [[nodiscard]] bool are_all_drained() const;

    // Updates Desired::masters and the holds in the handoff, and Desired::routers while the director serves. The
    // routers of a stale director do not preempt.
    void derive(const Versioned<bool>& is_stale);

    // Copies the states that were last notified to the handoff, if they have changed.
    void record_transitions();

    [[nodiscard]] Deadline deadline() const override { return moves_.deadline(); }
    [[nodiscard]] std::uint64_t generation() const override { return moves_.generation(); }

    // Adds a problem for each hold of a router that the configuration does not have.
    void describe(Readings& readings) const override;

private:
    struct Waiting {
        RequestId id{};
        dbus::OverrideRouter command;
        std::string user;
    };
    void on_loss(Time now, const vrrp::Event& event);
    void steer_drained(Time now, const Observed& observed);
    void steer(Time now, const Waiting& request, const Observed& observed);
    void record_holds();

    RunningConfig& config_;
    cluster::Replica& replica_;
    Mastership& mastership_;
    HandoffWriter& handoff_;
    Output& out_;
    DesiredRouters& own_;
    engine::Engine& engine_ = config_.engine();
    const Desired& desired_ = out_.desired();

    Versioned<RoleRead> last_role_;
    std::map<RequestId, Waiting> sending_;  // the failovers that wait for SendConnections
    std::vector<ConnectionsSent> sent_;
    std::deque<Waiting> waiting_;  // in order, so that a release does not overtake a hold
    Moves::Names lost_;            // since they were master, their group has lost its role for more than a moment
    Moves moves_{engine_, out_, own_};
    LastSeen holds_, notified_, masters_, routers_;  // the sources of each
};

}  // namespace lvs::director
