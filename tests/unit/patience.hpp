// SPDX-License-Identifier: GPL-2.0-or-later
#pragma once

#include "lvsd/base/base.hpp"

namespace lvs {

// The machine may be busy; what is waited for comes much sooner.
inline constexpr Duration kPatience = std::chrono::seconds(30);

// For a timeout that a test waits for, but that must not expire at other steps: the machine may stand still for 2 s.
inline constexpr Duration kBeyondAPause = std::chrono::seconds(3);

}  // namespace lvs
