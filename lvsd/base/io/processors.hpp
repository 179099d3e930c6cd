// SPDX-License-Identifier: GPL-2.0-or-later
//
// How many processors this process can use.
#pragma once

#include <string>

namespace lvs {

// At least 1. The CPU affinity limits it, and so does `cpu.max` of the cgroup and of each cgroup above it, rounded up.
// Tests give another `root` for /proc and /sys.
[[nodiscard]] unsigned usable_processors(const std::string& root = "");

}  // namespace lvs
