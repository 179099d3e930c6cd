// SPDX-License-Identifier: GPL-2.0-or-later
//
// Judges a change of servers on this director: the rights of a limited caller, and the plan with its guard. Pure.
#pragma once

#include <string>
#include <vector>

#include "lvsd/balancing/engine/plan.hpp"
#include "lvsd/director/running_config.hpp"

namespace lvs::director {

inline constexpr const char* kRemoveAction = "remove";  // in a cluster::ServerChange

// Returns why the caller may not give this command. The text is empty if it may.
[[nodiscard]] std::string missing_right(const engine::Engine& engine, const dbus::Caller& caller,
                                        const dbus::OverrideServer& command);

// Returns why a limited caller may not change the servers of `target`: it may neither end nor replace the drain of an
// admin. The text is empty if it may.
[[nodiscard]] std::string protected_override(const engine::Engine& engine, const std::string& target);

// The plan of `change`. `pending` are changes that may take effect at the same time, so they count where they take
// traffic from a server.
// It changes nothing. The plan is empty if the target names no server.
[[nodiscard]] engine::OverridePlan plan_change(Time now, const RunningConfig& config,
                                               const cluster::ServerChange& change,
                                               const std::vector<cluster::ServerChange>& pending = {});

}  // namespace lvs::director
