// SPDX-License-Identifier: GPL-2.0-or-later
//
// Asks the kernel whether lvsd-proxy could have the ports of a configuration. It needs no running daemon, and changes
// nothing.
#pragma once

#include "lvsd/director/reload/new_ports.hpp"

namespace lvs::director {

// Tries the addresses of each service that lvsd-proxy serves, or would serve on a host without IPVS.
// It never fails: the result has the error of each address that cannot be bound.
[[nodiscard]] PortProbe probe_ports(const model::Config& config);

}  // namespace lvs::director
