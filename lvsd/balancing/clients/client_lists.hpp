// SPDX-License-Identifier: GPL-2.0-or-later
//
// Answers ListClients. Callers that ask while a count runs share its result. Pure. Owner: Commands.
#pragma once

#include <utility>
#include <vector>

#include "lvsd/balancing/clients/blocks.hpp"

namespace lvs::director {

class ClientLists {
public:
    ClientLists(const engine::Engine& engine, const Blocks& blocks, cluster::Replica& replica, Output& out)
        : engine_(engine), blocks_(blocks), replica_(replica), out_(out) {}

    // Adds a CountClients effect unless a count runs already, and on_counted() replies. With a `count` of 0 it replies
    // at once, with only the blocks. It refuses an unknown service with NoSuchServer.
    void run(Time now, const Call& call, const dbus::ListClients& command);

    // Replies to all callers that wait, each with the lists that it has asked for.
    void on_counted(Time now, const ClientsCounted& counted);

    // Refuses the callers that wait for a count, because lvsd stops.
    void refuse_all();

private:
    [[nodiscard]] dbus::Answer answer(Time now, const dbus::ListClients& command, const ClientsCounted& counted) const;

    const engine::Engine& engine_;
    const Blocks& blocks_;
    cluster::Replica& replica_;
    Output& out_;
    std::vector<std::pair<RequestId, dbus::ListClients>> waiting_;
};

}  // namespace lvs::director
