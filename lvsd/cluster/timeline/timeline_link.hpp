// SPDX-License-Identifier: GPL-2.0-or-later
//
// Carries the messages of the timeline (lvsd/cluster/timeline) between its driver and the replication link. Pure.
// Owner: the director.
#pragma once

#include <map>

#include "lvsd/director/output.hpp"

namespace lvs::director {

class TimelineLink {
public:
    TimelineLink(cluster::Replica& replica, Output& out) : replica_(replica), out_(out) {}

    void update();  // reports the connections that have begun or ended; call it before on_message()

    // Passes a WantEvents or Events to the driver, as an effect. It ignores other messages.
    void on_message(const cluster::Envelope& envelope);

    // Sends a WantEvents or Events to its member. It silently drops other content, and a message whose connection has
    // ended.
    void send(timeline::PeerMessage message);

private:
    cluster::Replica& replica_;
    Output& out_;
    std::map<cluster::DirectorId, std::uint64_t> epochs_;  // as the driver knows them
};

}  // namespace lvs::director
