// SPDX-License-Identifier: GPL-2.0-or-later
//
// The counts and limits that several workers share.
#include "lvsd/proxy/stats.hpp"

#include <gtest/gtest.h>

#include "lvsd/proxy/io/mapping.hpp"
#include "lvsd/proxy/limits.hpp"

namespace lvs::proxy {
namespace {

using namespace std::chrono_literals;

TEST(StatsTable, KeepsTheSumsOfALostWorkerButNotItsConnections) {
    StatsTable stats;
    stats.retain({}, {1});
    stats.add(Time(1s), 0, 1, {{.opened = 5, .closed = 2}});
    stats.add(Time(2s), 1, 1, {{.opened = 4}});
    stats.add(Time(2s), 1, 2, {{.opened = 9}});
    EXPECT_EQ(stats.total(Time(3s), 1).active, 7U);
    EXPECT_EQ(stats.total(Time(3s), 1).rate.opened, 4U);
    EXPECT_EQ(stats.total(Time(3s), 2).flow.opened, 0U) << "no such part";
    stats.on_lost(1);
    EXPECT_EQ(stats.total(Time(3s), 1).active, 3U);
    EXPECT_EQ(stats.total(Time(3s), 1).flow.opened, 9U);
}

TEST(StatsTable, CountsARemovedServerUntilItsLastRequestEnds) {
    StatsTable stats;
    stats.retain({}, {1});
    stats.retain(Time(1s), {});
    stats.add(Time(2s), 0, 1, {{.opened = 1}});
    stats.retain(Time(1h), {});
    EXPECT_EQ(stats.total(Time(1h), 1).active, 1U);
    stats.add(Time(1h), 0, 1, {{.closed = 1}});
    stats.retain(Time(1h), {});
    EXPECT_EQ(stats.total(Time(1h), 1).flow.opened, 0U) << "it is gone";
}

TEST(Limits, GiveAFreePlaceToTheOldestRequestOfAnyWorker) {
    const auto memory = map_memory();
    memory->used_rows = 2;
    Limits one(*memory, 0), two(*memory, 1);
    const Member server{.address = {}, .limit = 1, .slots = {7}};
    EXPECT_TRUE(one.take(server, Time(1s)));
    EXPECT_FALSE(two.take(server, Time(2s)));
    two.wait(server, Time(2s));
    one.give_back({7});
    EXPECT_FALSE(one.take(server, Time(3s)));
    EXPECT_TRUE(two.take(server, Time(2s)));
    two.forget_waiting();
    two.give_back({7});
    EXPECT_TRUE(one.take(server, Time(3s)));
}

TEST(Limits, HoldAPlaceOnlyForARequestThatCouldTakeIt) {
    const auto memory = map_memory();
    memory->used_rows = 2;
    Limits one(*memory, 0), two(*memory, 1);
    const Member low{.address = {}, .limit = 1, .slots = {1, 7}}, high{.address = {}, .limit = 2, .slots = {2, 7}};
    ASSERT_TRUE(one.take(low, Time(1s)));
    one.wait(low, Time(2s));
    ASSERT_TRUE(two.take(high, Time(3s)));
    one.wait({.address = {}, .limit = 2, .slots = {3, 7}}, Time(4s));
    two.give_back(high.slots);
    EXPECT_FALSE(two.take(high, Time(5s))) << "a third service waits for the second place";
    one.forget_waiting();
    one.wait(low, Time(2s));
    one.give_back(low.slots);
    EXPECT_FALSE(two.take(high, Time(5s))) << "the low limit allows the first place";
    one.forget_waiting();
    ASSERT_TRUE(one.take({.address = {}, .limit = 1, .slots = {1}}, Time(1s)));
    one.wait(low, Time(2s));
    EXPECT_TRUE(two.take(high, Time(5s))) << "it waits only for its own service";
}

}  // namespace
}  // namespace lvs::proxy
