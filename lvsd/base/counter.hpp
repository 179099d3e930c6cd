// SPDX-License-Identifier: GPL-2.0-or-later
//
// Differences between two readings of a counter.
#pragma once

#include <algorithm>

namespace lvs {

// Returns by how much a counter has grown between two readings. Returns 0 if the later one is lower, as after a reset.
template <class Count>
[[nodiscard]] constexpr Count growth(Count earlier, Count later) {
    return later - std::min(earlier, later);
}

}  // namespace lvs
