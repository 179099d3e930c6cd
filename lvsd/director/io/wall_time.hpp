// SPDX-License-Identifier: GPL-2.0-or-later
//
// The wall clock, for the times that the status and the events show.
#pragma once

#include "lvsd/runtime/runtime.hpp"
#include "lvsd/state/state.hpp"

namespace lvs::director {

[[nodiscard]] inline state::WallTime wall_now() {
    return state::WallTime(Duration(wall_clock_ns()));
}

}  // namespace lvs::director
