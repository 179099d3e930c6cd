// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/timer_queue.hpp"

#include <gtest/gtest.h>

#include <map>

namespace lvs {
namespace {

using namespace std::chrono_literals;

TEST(TimerQueue, GivesOwnersInTheOrderOfTheirTimes) {
    TimerQueue<Time> queue;
    queue.reserve(100);  // the other owners make it grow
    std::multimap<Time, TimerQueue<Time>::Owner> expected;
    for (TimerQueue<Time>::Owner owner = 0; owner < 500; ++owner)
        queue.set(owner, Time(1h));
    for (TimerQueue<Time>::Owner owner = 0; owner < 500; ++owner) {
        const auto due = Time(std::chrono::milliseconds(owner * 7919 % 1009));
        queue.set(owner, due);  // moved
        if (owner % 3 == 0) {
            queue.clear(owner);
            queue.clear(owner);  // harmless
        } else {
            expected.emplace(due, owner);
        }
    }
    EXPECT_EQ(queue.size(), expected.size());
    EXPECT_FALSE(queue.pop(Time(-1s)));
    for (const auto& entry : expected) {
        ASSERT_EQ(queue.next(), entry.first);
        const auto owner = queue.pop(Time(2s));
        ASSERT_TRUE(owner);
        EXPECT_EQ(*owner * 7919 % 1009, entry.first.time_since_epoch() / 1ms);
    }
    EXPECT_EQ(queue.next(), std::nullopt);
    EXPECT_EQ(queue.pop(Time(2s)), std::nullopt);
}

}  // namespace
}  // namespace lvs
