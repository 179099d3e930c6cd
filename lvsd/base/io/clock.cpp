// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/io/clock.hpp"

#include "lvsd/base/io/runtime.hpp"

namespace lvs {

std::int64_t wall_clock_ns() {
    return read_clock_ns(CLOCK_REALTIME);
}

std::int64_t wall_clock_ns_of(Time then) {
    return wall_clock_ns() - (monotonic_now() - then).count();
}

std::int64_t wall_offset_ns() {
    return wall_clock_ns() - monotonic_now().time_since_epoch().count();
}

}  // namespace lvs
