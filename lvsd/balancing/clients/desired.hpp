// SPDX-License-Identifier: GPL-2.0-or-later
//
// The clients that Blocks wants to keep out, and the effect that ClientDriver performs.
#pragma once

#include <variant>
#include "ipvs/client_filter.hpp"
#include "lvsd/balancing/clients/client_counter.hpp"
#include "lvsd/director/versioned.hpp"

namespace lvs::director {

struct DesiredClients {
    Versioned<ipvs::BlockedClients> blocked;  // for both IPVS and lvsd-proxy
};

using ClientEffect = std::variant<CountClients>;

}  // namespace lvs::director
