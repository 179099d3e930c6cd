// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_vrrp_io: the only place where vrrp::Time comes from, and where it becomes lvs::Time.
#pragma once

#include "lvsd/base/io/clock.hpp"
#include "vrrp/vrrp.hpp"

namespace lvs::vrrp::io {

[[nodiscard]] inline Time boottime_now() {
    return Time(Duration(read_clock_ns(CLOCK_BOOTTIME)));
}

// Converts a time to CLOCK_MONOTONIC, for use outside the VRRP thread. Time{} means never and is not changed.
[[nodiscard]] inline lvs::Time to_monotonic(Time time) {
    if (time == Time{}) return {};
    return monotonic_now() - (boottime_now() - time);
}

// Converts a time of CLOCK_MONOTONIC to CLOCK_BOOTTIME. Time{} and Time::max() are not changed.
[[nodiscard]] inline Time to_boottime(lvs::Time time) {
    if (time == lvs::Time{} || time == lvs::Time::max()) return Time(time.time_since_epoch());
    const auto now = boottime_now();  // first, so that a pause between the two calls makes the result earlier
    return now + (time - monotonic_now());
}

}  // namespace lvs::vrrp::io
