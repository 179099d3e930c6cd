// SPDX-License-Identifier: GPL-2.0-or-later
//
// The effects that face the operator. OperatorDriver performs them.
#pragma once

#include <variant>
#include "lvsd/director/input.hpp"

namespace lvs::director {

// Shows an event in the log, on D-Bus and in the timeline, and runs its notify programs.
struct Emit {
    events::Event event;
    Time when{};
};

// Does the same for changes of servers. There can be thousands, so they need not become events at once.
struct EmitChanges {
    engine::Changes changes;
};

// Writes a warning about the configuration to the log.
struct LogWarning {
    config::Diagnostic warning;
};

// Answers the Request with this id.
struct Reply {
    RequestId id{};
    dbus::Answer answer;
};

// Adds the report of a member to the view of the cluster.
struct ReportArrived {
    cluster::DirectorId member = 0;
    Time made{};
    status::MemberReport report;
};

using OperatorEffect = std::variant<Emit, EmitChanges, LogWarning, Reply, timeline::PeerMessage, ReportArrived>;

}  // namespace lvs::director
