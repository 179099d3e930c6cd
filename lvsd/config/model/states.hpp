// SPDX-License-Identifier: GPL-2.0-or-later
//
// The states of servers, services and other directors. The engine and the channel decide them, the status shows them.
#pragma once

#include "lvsd/config/model/words.hpp"

namespace lvs::model {

enum class ServerState : std::uint8_t {
    starting,  // no verdict yet
    up,
    down,
    draining,  // takes no new connections, old ones run out
    drained,   // drained by the operator, and its connections have ended
    standby,   // the sorry server or one of a higher tier, not needed now
    sorry,     // the sorry server, serving because there is no quorum
};
inline constexpr std::array kServerStates{
    Word{ServerState::starting, "starting"}, Word{ServerState::up, "up"},
    Word{ServerState::down, "down"},         Word{ServerState::draining, "draining"},
    Word{ServerState::drained, "drained"},   Word{ServerState::standby, "standby"},
    Word{ServerState::sorry, "sorry"}};
constexpr auto& words(ServerState) {
    return kServerStates;
}

enum class ServiceState : std::uint8_t {
    up,        // all its servers are up
    degraded,  // some servers serve, but not all are up
    failing,   // only in the status: it has servers, but some or all of its clients fail
    sorry,     // no quorum: the sorry server serves
    down,      // nothing serves
};
inline constexpr std::array kServiceStates{Word{ServiceState::up, "up"}, Word{ServiceState::degraded, "degraded"},
                                           Word{ServiceState::failing, "failing"}, Word{ServiceState::sorry, "sorry"},
                                           Word{ServiceState::down, "down"}};
constexpr auto& words(ServiceState) {
    return kServiceStates;
}

enum class PeerState : std::uint8_t {
    present,
    gone,     // silent for too long
    stopped,  // its lvsd has said goodbye
    unknown,  // only in the status: a member without a report on the cluster link
};
inline constexpr std::array kPeerStates{Word{PeerState::present, "present"}, Word{PeerState::gone, "gone"},
                                        Word{PeerState::stopped, "stopped"}, Word{PeerState::unknown, "unknown"}};
constexpr auto& words(PeerState) {
    return kPeerStates;
}

// A director's state in an active-active cluster behind routers. `none`: it has no [announce].
enum class Membership : std::uint8_t { none, starting, joined, leaving, left };
inline constexpr std::array kMemberships{Word{Membership::none, ""}, Word{Membership::starting, "starting"},
                                         Word{Membership::joined, "joined"}, Word{Membership::leaving, "leaving"},
                                         Word{Membership::left, "left"}};
constexpr auto& words(Membership) {
    return kMemberships;
}

// The faults of a machine that both `lvsd --check` and the running lvsd notice.
enum class HostFault : std::uint8_t { none, missing_interface, unassigned_address, adverts_dropped, forwarding_off };
inline constexpr std::array kHostFaults{
    Word{HostFault::none, "none"}, Word{HostFault::missing_interface, "missing-interface"},
    Word{HostFault::unassigned_address, "unassigned-address"}, Word{HostFault::adverts_dropped, "adverts-dropped"},
    Word{HostFault::forwarding_off, "forwarding-off"}};
constexpr auto& words(HostFault) {
    return kHostFaults;
}

}  // namespace lvs::model
