// SPDX-License-Identifier: GPL-2.0-or-later
//
// The only place where lvs::Time comes from. Header-only, as fd.hpp is.
#pragma once

#include <time.h>

#include "lvsd/base/base.hpp"

namespace lvs {

// Returns the time of a clock of clock_gettime(2) in nanoseconds, or 0 if the clock cannot be read.
[[nodiscard]] inline std::int64_t read_clock_ns(clockid_t id) {
    timespec now{};
    clock_gettime(id, &now);
    return std::int64_t{now.tv_sec} * 1'000'000'000 + now.tv_nsec;
}

// CLOCK_MONOTONIC: the same in every process, and it stands still while the computer sleeps.
[[nodiscard]] inline Time monotonic_now() {
    return Time(Duration(read_clock_ns(CLOCK_MONOTONIC)));
}

}  // namespace lvs
