// SPDX-License-Identifier: GPL-2.0-or-later
//
// A tracker is a check. Only those of interfaces, routers and services are not, because lvsd knows these facts already.
#pragma once

#include <optional>
#include <string_view>

#include "lvsd/config/model/model.hpp"

namespace lvs::model {

// Entries of Check::params that no file can have.
// A tracker's script has its own places in the runner, and fails if it cannot be started. The first run of a new
// tracker decides, because it takes over no health from a former check.
inline constexpr std::string_view kIsTracker = "is tracker";
// A tracker's script runs in or outside the sandbox as its own configuration says, also in a trial.
inline constexpr std::string_view kIsSandboxed = "is sandboxed";

// Returns the check that decides the tracker, or nothing if it has none.
[[nodiscard]] std::optional<Check> check_of(const Tracker& tracker, const Global& global);

}  // namespace lvs::model
