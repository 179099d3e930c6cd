// SPDX-License-Identifier: GPL-2.0-or-later
//
// The desired state of the virtual routers, and the effects that RouterDriver performs. VirtualRouters, Moves and
// Mastership derive them.
#pragma once

#include <variant>

#include "lvsd/base/gateway.hpp"
#include "lvsd/director/input.hpp"
#include "lvsd/director/versioned.hpp"

namespace lvs::director {

struct RouterSettings {
    model::Config config;        // routers, sync groups, trackers and [global]
    std::set<std::string> held;  // routers that start as held
};

// Where to find out which neighbors answer. ReachRead has the result.
struct NeighborProbes {
    std::set<std::string> watched;                        // on these interfaces only the gateway is asked
    std::map<std::string, std::set<IpAddress>> searched;  // these may be cut; each has the hints of other directors
    std::set<Gateway> gateways;     // in the routers' own routes, which only the master's kernel has
    std::set<IpAddress> directors;  // their own and their virtual addresses
    std::set<IpAddress> servers;    // only while an interface is searched
    friend bool operator==(const NeighborProbes&, const NeighborProbes&) = default;
};

struct DesiredRouters {
    Versioned<RouterSettings> routers;                    // from `serving` on
    Versioned<std::set<std::string>> masters;             // routers that are master of IPv4 here
    Versioned<std::map<std::string, vrrp::Veto>> vetoes;  // by router; they count from the step that has set them
    Versioned<NeighborProbes> probes;
    Versioned<std::vector<heartbeat::ElectionState>> election_states;  // for the cluster link
    Versioned<std::string> not_ready_reason;  // the same: why this backup would serve worse than a master
    Versioned<proxy::Moves> moves;            // for lvsd-proxy
};

// Gives one input to the state machines of a router.
struct RouterCommand {
    enum class Action : std::uint8_t { hold, release, failover, yield, take_over };
    std::string router;
    Action action = Action::hold;
};

// Sends gratuitous ARP and unsolicited neighbor advertisements. It does nothing on a backup.
struct SendGarp {
    std::string router;
};

using RouterEffect = std::variant<RouterCommand, SendGarp>;

}  // namespace lvs::director
