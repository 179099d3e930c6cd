// SPDX-License-Identifier: GPL-2.0-or-later
//
// The wall clock, for the times that the status and the events show.
#pragma once

#include "lvsd/base/io/runtime.hpp"
#include "lvsd/status/status.hpp"

namespace lvs::director {

[[nodiscard]] inline status::WallTime wall_now() {
    return status::WallTime(Duration(wall_clock_ns()));
}

}  // namespace lvs::director
