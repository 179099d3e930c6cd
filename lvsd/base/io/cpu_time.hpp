// SPDX-License-Identifier: GPL-2.0-or-later
//
// Measures the cost of work. Unlike the time on a clock, it does not grow while the machine is busy or paused.
#pragma once

#include "lvsd/base/io/clock.hpp"

namespace lvs {

// Returns the processor time that the calling thread has used so far, in user space and in the kernel.
[[nodiscard]] inline Duration thread_cpu_time() {
    return Duration(read_clock_ns(CLOCK_THREAD_CPUTIME_ID));
}

}  // namespace lvs
