// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads the interfaces and routes for lvsd/host/preflight/obstacles.hpp.
#pragma once

#include "lvsd/host/preflight/neighbor_table.hpp"
#include "lvsd/host/preflight/obstacles.hpp"

namespace lvs::preflight {

// A fact that cannot be read causes no obstacle. The call and Network::route can wait for a lock of the kernel.
[[nodiscard]] Network read_network();

// Returns the kernel's tables of neighbors. It lacks those that cannot be read.
[[nodiscard]] NeighborTables read_neighbor_tables();

}  // namespace lvs::preflight
