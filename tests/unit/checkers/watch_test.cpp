// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/watch.hpp"

#include <gtest/gtest.h>

namespace lvs::checkers {
namespace {

TEST(Watches, ConnectOnlyAFewTimesToAServerThatClosesAtOnce) {
    Watch watch;
    EXPECT_EQ(watch.on_run(Time{}, Outcome::ok, Health::up), Watch::Action::connect);
    for (int i = 0; i < Watch::kReconnects; ++i)
        EXPECT_EQ(watch.on_end(Time{}, false), Watch::Action::connect);
    EXPECT_EQ(watch.on_end(Time{}, false), Watch::Action::none);
    EXPECT_FALSE(watch.is_refused());
    EXPECT_EQ(watch.on_run(Time{}, Outcome::ok, Health::up), Watch::Action::connect);
    EXPECT_EQ(watch.on_run(Time{}, Outcome::ok, Health::up), Watch::Action::none);
    EXPECT_EQ(watch.on_run(Time{} + Watch::kRenewal, Outcome::ok, Health::up), Watch::Action::connect);
}

TEST(Watches, HurryACheckOnceAndBelieveIt) {
    Watch watch;
    EXPECT_EQ(watch.on_end(Time{}, true), Watch::Action::run_check);
    EXPECT_EQ(watch.on_run(Time{}, Outcome::failed, Health::up), Watch::Action::none);
    EXPECT_TRUE(watch.is_refused());
    EXPECT_EQ(watch.on_run(Time{}, Outcome::ok, Health::up), Watch::Action::connect);
    EXPECT_FALSE(watch.is_refused());
    EXPECT_EQ(watch.on_end(Time{}, true), Watch::Action::none);
}

}  // namespace
}  // namespace lvs::checkers
