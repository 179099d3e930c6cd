// SPDX-License-Identifier: GPL-2.0-or-later
//
// The facts that a check has found about a server, beside up and down. Checks report them, and the engine decides what
// follows from them.
#pragma once

#include <cstdint>

namespace lvs::model {

// The next lvsd reads these numbers, so a new value goes last.
enum class ServerCondition : std::uint8_t {
    fine,  // the check passes, or fails only because of the role
    // These make a check down after `fall` runs.
    gone,             // the target refuses connections or is unreachable, `fall` times in a row
    silent,           // its host takes the connection, but the answer does not come in time
    unfit,            // it answers, but not as expected; also a script or a file that reports a failure
    donor,            // a Galera node that is a donor or desynced; it can serve if no node is synced
    lagging,          // a replica that is further behind than `max_lag`
    not_replicating,  // a replica that gets no changes from a primary; it can serve if no other replica does
    outside_group,    // a member of Galera or Group Replication that is not online in a majority
    // These are obstacles; see is_obstacle().
    full,           // it has no connection left for the check
    login_refused,  // it refuses the account or the address of the check, or the account lacks a right
    busy,           // it says that it cannot answer now
    no_majority,    // no majority of the Sentinels names a primary
    blocked,        // MariaDB or MySQL blocks the address of the check (`max_connect_errors`)
};

// True if the server lives, but the check cannot get its answer. The check keeps its health and the last known role,
// and an operator must act. A check without an earlier result is down.
[[nodiscard]] constexpr bool is_obstacle(ServerCondition condition) {
    return condition >= ServerCondition::full && condition <= ServerCondition::blocked;
}

enum class ReportedRole : std::uint8_t {
    unknown,      // the check asks for no role, or got no answer
    primary,      // the only server that takes writes
    replica,      // it runs, and takes no writes
    not_primary,  // the role is denied, but the server may still believe that it has it
};

enum class RoleSource : std::uint8_t {
    server,   // its own word
    manager,  // an agent such as Patroni, the majority of the Sentinels, or the majority of a replication group
};

struct Finding {
    // While the check is up, this is `fine` or an obstacle.
    ServerCondition condition = ServerCondition::fine;
    // From the last run, without waiting for `rise` or `fall`.
    ReportedRole role = ReportedRole::unknown;
    RoleSource source = RoleSource::server;
    friend bool operator==(const Finding&, const Finding&) = default;
};

}  // namespace lvs::model
