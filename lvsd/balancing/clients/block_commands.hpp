// SPDX-License-Identifier: GPL-2.0-or-later
//
// The commands that block and unblock a client, with their guard. Pure. Owner: Commands.
#pragma once

#include <string>

#include "lvsd/balancing/clients/blocks.hpp"
#include "lvsd/cluster/cluster_requests.hpp"

namespace lvs::director {

class BlockCommands {
public:
    BlockCommands(const engine::Engine& engine, Blocks& blocks, const cluster::Replica& replica,
                  ClusterRequests& requests, Output& out)
        : engine_(engine), blocks_(blocks), replica_(replica), requests_(requests), out_(out) {}

    // Blocks the network on all members. The Reply waits a limited time for them, except in a dry run. It
    // refuses with InvalidArgument for a bad network, and with LimitsExceeded beyond kMaxBlocks. Without `force` it
    // refuses with Guarded if the network is very wide, or has a server, a trusted proxy or all allowed clients.
    void run(Time now, const Call& call, const dbus::BlockClient& command);

    // Ends the block of exactly this network, and replies as above. A network without a block is no error. It refuses
    // with InvalidArgument if the network is bad, or only overlaps a blocked one.
    void run(Time now, const Call& call, const dbus::UnblockClient& command);

private:
    // Returns why the guard refuses to block `network`, such as "is wider than a /16". Empty: it does not.
    [[nodiscard]] std::string danger_of(const Prefix& network) const;

    // Answers a dry run. `line` is empty if nothing would change, and `refusal` if the guard would not refuse.
    void reply_with_plan(RequestId id, const std::string& line, const std::string& refusal);

    void reply_when_arrived(Time now, RequestId id, const Prefix& network, bool has_changed);

    const engine::Engine& engine_;
    Blocks& blocks_;
    const cluster::Replica& replica_;
    ClusterRequests& requests_;
    Output& out_;
};

}  // namespace lvs::director
