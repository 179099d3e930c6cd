// SPDX-License-Identifier: GPL-2.0-or-later
//
// The operator's commands to servers (lvsd/api/dbus/api.md). Pure. Owner: Commands.
//
//   rights ─► plan and guard ─► votes of the connected members ─► rights and guard again ─► orders and events
//   ─► the checks of servers that return (check_waits.hpp)
//
// A vote lists the voter's own changes that still wait. If two directors take the last two servers at the same time,
// at least one therefore knows of the other. A member that is silent for kVoteTimeout has no say.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "lvsd/api/commands/replies.hpp"
#include "lvsd/balancing/servers/check_waits.hpp"
#include "lvsd/cluster/cluster_requests.hpp"
#include "lvsd/cluster/replication/poll.hpp"
#include "lvsd/director/running_config.hpp"

namespace lvs::director {

class ServerCommands {
public:
    static constexpr Duration kVoteTimeout = std::chrono::seconds(2);

    ServerCommands(RunningConfig& config, ClusterAgent& cluster, ClusterRequests& cluster_requests,
                   HandoffWriter& handoff, Output& out)
        : config_(config), cluster_(cluster), cluster_requests_(cluster_requests), handoff_(handoff), out_(out) {}

    // Drains, enables or reinstates the servers of the target, or changes their weight. A Reply effect answers, perhaps
    // only after the votes and the checks. Its errors are NotAuthorized, NoSuchServer, InvalidArgument, LimitsExceeded,
    // Guarded and CheckFailed. After CheckFailed the command stays in force.
    void run(Time now, const Call& call, const dbus::OverrideServer& command);

    // Adds a server to a service or a route on all members, without a vote. A Reply effect answers. It refuses an
    // unknown service with NoSuchServer. It refuses with InvalidArgument if the target or the weight is bad, or if the
    // server does not fit or is in the file already.
    void run(Time now, const Call& call, const dbus::AddServer& command);

    // Replaces the own list of a service or a route on all members, without a vote. A Reply effect answers. It has the
    // errors of AddServer, and refuses an empty list with Guarded unless it is forced.
    void run(Time now, const Call& call, const dbus::SetServers& command);

    // Removes a server that AddServer has added, with the guard and the votes of a drain. A Reply effect answers. It
    // refuses a server of the file with InvalidArgument, and an unknown one with NoSuchServer.
    void run(Time now, const Call& call, const dbus::RemoveServer& command);

    // Counts the connections that are left to the draining servers of the target, here and on the members. A Reply
    // effect answers. A limited caller gets NotAuthorized unless it may drain them, and NoSuchServer for an unknown
    // target.
    void run(Time now, const Call& call, const dbus::CountConnections& command);

    // Answers a member's request for a vote, a count or checks, or records its answer. It ignores other messages.
    void on_message(Time now, const cluster::Envelope& envelope);

    // Ends the changes that have their votes, in their order, and those whose wait for checks is over.
    void update(Time now);

    // Refuses all commands that wait, because lvsd stops.
    void answer_all();

    // Returns when update() is due for a vote or a wait for checks, or nothing if nothing waits.
    [[nodiscard]] Deadline deadline() const;

private:
    struct Proposal {
        RequestId id{};
        dbus::Caller caller{};
        dbus::OverrideServer command{};
        bool removes = false;  // it stands for a dbus::RemoveServer
        cluster::Poll<cluster::ChangeVote> votes{};
        [[nodiscard]] cluster::ServerChange change() const;
    };
    void propose(Time now, Proposal proposal);
    [[nodiscard]] std::optional<dbus::Answer> error_in(Time now, const Proposal& proposal) const;
    [[nodiscard]] cluster::ChangeVote vote_on(Time now, const cluster::ProposeChange& proposed) const;
    [[nodiscard]] std::vector<Refusal> refusals_of(Time now, const Proposal& proposal, std::string guard) const;
    void conclude_voted(Time now);
    void conclude(Time now, const Proposal& proposal);
    void give_orders(Time now, const Proposal& proposal, const std::vector<engine::ServerId>& servers);
    void remove(Time now, const Proposal& proposal, const engine::ServerId& server);
    [[nodiscard]] bool accept_additions(RequestId id, const std::string& service, const std::string& route,
                                        const model::ListedServers& servers);
    void replace_own_list(Time now, const dbus::Caller& caller, const std::string& route, const ListChanges& changes);
    void follow_own_lists(Time now);
    void end_overrides(Time now, const engine::ServerId& server, const dbus::Caller& caller);
    [[nodiscard]] cluster::Counted count_connections(const cluster::CountConnections& question) const;
    void reply_when_arrived(Time now, RequestId id, const std::vector<engine::ServerId>& servers,
                            bool is_local = false);

    RunningConfig& config_;
    ClusterAgent& cluster_;
    ClusterRequests& cluster_requests_;
    HandoffWriter& handoff_;
    Output& out_;
    const engine::Engine& engine_ = config_.engine();
    std::deque<Proposal> proposals_;  // they wait for votes
    CheckWaits check_waits_{config_.engine(), cluster_.replica()};
};

}  // namespace lvs::director
