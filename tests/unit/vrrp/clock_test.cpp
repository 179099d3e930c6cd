// SPDX-License-Identifier: GPL-2.0-or-later
//
// VRRP's clock and everybody else's: see vrrp/io/clock.hpp.
#include "vrrp/io/clock.hpp"

#include <gtest/gtest.h>

#include <concepts>

namespace lvs::vrrp::io {
namespace {

template <class A, class B>
concept Mixes = requires(A a, B b) {
    a - b;
}
|| requires(A a, B b) {
    a < b;
}
|| requires(A a, B b) {
    a == b;
}
|| std::convertible_to<A, B> || std::constructible_from<B, A>;

static_assert(Mixes<Time, Time> && Mixes<lvs::Time, lvs::Time>);
static_assert(!Mixes<Time, lvs::Time> && !Mixes<lvs::Time, Time>);

TEST(Clock, AMomentIsTheSameByBothClocks) {
    const auto before = monotonic_now();
    const auto now = to_monotonic(boottime_now());
    const auto after = monotonic_now();
    const auto took = after - before;  // the conversion reads two clocks, and may be interrupted between them
    EXPECT_GE(now, before - took);
    EXPECT_LE(now, after + took);
}

TEST(Clock, NeverStaysNever) {
    EXPECT_EQ(to_monotonic(Time{}), lvs::Time{});
}

}  // namespace
}  // namespace lvs::vrrp::io
