// SPDX-License-Identifier: GPL-2.0-or-later
//
// The grants that WitnessAgent derives, and the effect that WitnessDriver performs.
#pragma once

#include <variant>
#include "lvsd/director/input.hpp"
#include "lvsd/director/versioned.hpp"

namespace lvs::director {

struct DesiredWitness {
    Versioned<std::optional<model::Grants>> grants;   // absent: there is no witness
    Versioned<witness::HostAddresses> witness_hosts;  // the addresses of the members of etcd that have host names
    Versioned<bool> can_get_grants{true};             // also true if this director needs none
};

using WitnessEffect = std::variant<witness::Request>;

}  // namespace lvs::director
