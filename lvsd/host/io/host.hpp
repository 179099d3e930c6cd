// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads the facts of this machine that the kernel does not report by itself.
#pragma once

#include <sys/types.h>
#include <functional>
#include <vector>

#include "ipvs/io/sysctls.hpp"
#include "lvsd/director/input.hpp"

namespace lvs::director {

// Updates `facts`, and reports no error. Returns true if it has newly found our module with late binding, so that the
// proxy's workers need new sockets.
// It never loads the module, but keeps net.ipv4.tcp_early_demux at 0 if a service may use late binding. `has_entries`:
// the engine uses late binding now.
bool read_host(HostFacts& facts, const model::Config& config, bool has_entries, ipvs::Sysctls& sysctls);

// Returns how this machine reaches each of the servers. A server without a route has no entry.
[[nodiscard]] Paths read_paths(const std::set<IpAddress>& servers);

}  // namespace lvs::director
