// SPDX-License-Identifier: GPL-2.0-or-later
//
// Queues the operator's commands until the next step, and gives each to the part that has a run() for it. A command
// without one does not compile. The events of a run() get the user. Pure. Owner: the director.
#pragma once

#include <vector>

#include "lvsd/balancing/clients/block_commands.hpp"
#include "lvsd/balancing/clients/client_lists.hpp"
#include "lvsd/balancing/servers/server_commands.hpp"
#include "lvsd/certificates/tls_agent.hpp"
#include "lvsd/director/reload/reloader.hpp"
#include "lvsd/failover/announce/announced_routes.hpp"
#include "lvsd/failover/routers/virtual_routers.hpp"
#include "lvsd/failover/witness/witness_agent.hpp"

namespace lvs::director {

class Commands final : public Part {
public:
    Commands(RunningConfig& config, ClusterAgent& cluster, HandoffWriter& handoff, Reloader& reloader,
             VirtualRouters& routers, AnnouncedRoutes& routes, WitnessAgent& witness, TlsAgent& tls, Blocks& blocks,
             Output& out);

    // Queues the command for the next update(), or gives it to the Reloader if it belongs in the queue of reloads.
    // While lvsd starts or stops, it answers NotReady at once. Every answer is a Reply effect.
    void on_request(Request request);

    // Takes a member's question or answer about servers or clients, and ignores other messages.
    void on_message(Time now, const cluster::Envelope& envelope) {
        servers_.on_message(now, envelope);
        client_lists_.on_message(envelope);
    }

    // Takes the count for which callers of ListClients and members wait.
    void on_counted(const ClientsCounted& counted) { client_lists_.on_counted(counted); }

    // Answers all commands that still wait when the phase becomes `stopping`. Other phases have no effect.
    void on_phase(Time now, Phase phase) override;

    // Runs the queued commands in their order, and ends the commands to servers whose wait is over.
    void update(Time now, const Observed& observed);
    // Sends the replies that have waited for other members.
    void send_replies(Time now, const Observed& observed) {
        cluster_requests_.update(now, observed.is_writing_blocks, out_.effects());
    }

    [[nodiscard]] Deadline deadline() const override {
        return if_after(out_.last_step().time,
                        earliest({cluster_requests_.deadline(), servers_.deadline(), client_lists_.deadline()}));
    }

private:
    template <class C>
    void run(Time now, const Call& call, const C& command);

    const engine::Engine& engine_;
    Reloader& reloader_;
    VirtualRouters& routers_;
    AnnouncedRoutes& routes_;
    WitnessAgent& witness_;
    TlsAgent& tls_;
    Output& out_;
    ClusterRequests cluster_requests_;
    ServerCommands servers_;
    BlockCommands blocks_;
    ClientLists client_lists_;
    std::vector<Request> requests_;
};

}  // namespace lvs::director
