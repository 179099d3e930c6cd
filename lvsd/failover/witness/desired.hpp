// SPDX-License-Identifier: GPL-2.0-or-later
//
// The values that WitnessAgent derives, and the effect that WitnessDriver performs.
#pragma once

#include <variant>
#include "lvsd/director/input.hpp"
#include "lvsd/director/versioned.hpp"
#include "lvsd/failover/witness/witness.hpp"

namespace lvs::director {

struct DesiredWitness {
    Versioned<std::optional<witness::Settings>> arbiter;  // absent: there is no witness
    Versioned<std::optional<model::Grants>> grants;       // the Arbiter's, for a former warden
    Versioned<ListsWanted> witness_lists;                 // the host names of the members of etcd
    Versioned<witness::HostAddresses> witness_hosts;      // the addresses of the members of etcd that have host names
    Versioned<std::optional<model::Witness>> routine_trial;  // witness::Tried answers each value
    Versioned<bool> can_get_grants{true};                    // also true if this director needs none
};

struct ReceivedBallot {  // for the Arbiter
    heartbeat::Ballot ballot;
};
using WitnessEffect = std::variant<ReceivedBallot>;

}  // namespace lvs::director
