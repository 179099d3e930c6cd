// SPDX-License-Identifier: GPL-2.0-or-later
//
// The process of the warden; see lvsd/failover/warden/warden.hpp.
#pragma once

#include <string>
#include <vector>

#include "lvsd/failover/warden/warden.hpp"

namespace lvs::warden {

// Runs the warden until lvsd has ended and nothing is left to guard. `words`: --parent PID --warden LEASE_MS TABLE.
// Returns the exit status: 0, or 1 if the routes could not be withdrawn, or 2 for wrong words.
[[nodiscard]] int run_warden(const std::vector<std::string>& words);

// Withdraws the routes of an lvsd that has died together with its warden. Does nothing while an lvsd uses the table.
// Returns false, and logs why, if that fails.
[[nodiscard]] bool clear_routes(const WardenConfig& config);

// Returns the name of the table lock: the abstract socket that a running lvsd reserves while it uses the routing table.
[[nodiscard]] std::string table_lock_name(const WardenConfig& config);

}  // namespace lvs::warden
