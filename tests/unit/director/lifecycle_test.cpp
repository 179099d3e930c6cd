// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/lifecycle.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <set>
#include <utility>
#include <vector>

namespace lvs::director {
namespace {

constexpr std::array kAll{Phase::reading, Phase::preparing, Phase::serving, Phase::stopping, Phase::finishing};

Lifecycle lifecycle_in(Phase phase) {
    Lifecycle lifecycle;
    for (const auto next : {Phase::preparing, Phase::serving, Phase::stopping, Phase::finishing})
        if (lifecycle.phase() != phase) {
            EXPECT_TRUE(lifecycle.enter(next));
        }
    EXPECT_EQ(lifecycle.phase(), phase);
    return lifecycle;
}

TEST(Lifecycle, HasTheseTransitionsAndNoOthers) {
    const std::set<std::pair<Phase, Phase>> allowed{
        {Phase::reading, Phase::preparing},  {Phase::preparing, Phase::serving}, {Phase::reading, Phase::stopping},
        {Phase::preparing, Phase::stopping}, {Phase::serving, Phase::stopping},  {Phase::stopping, Phase::finishing},
    };
    for (const auto from : kAll)
        for (const auto to : kAll) {
            auto lifecycle = lifecycle_in(from);
            const bool is_allowed = allowed.contains({from, to});
            EXPECT_EQ(lifecycle.enter(to), is_allowed) << static_cast<int>(from) << " to " << static_cast<int>(to);
            EXPECT_EQ(lifecycle.phase(), is_allowed ? to : from);
        }
}

TEST(Lifecycle, CallersAreAnsweredBetweenStartAndStop) {
    const auto running = [](Phase phase) { return lifecycle_in(phase).is_running(); };
    EXPECT_FALSE(running(Phase::reading));
    EXPECT_TRUE(running(Phase::preparing));
    EXPECT_TRUE(running(Phase::serving));
    EXPECT_FALSE(running(Phase::stopping));
    EXPECT_FALSE(running(Phase::finishing));
}

TEST(Lifecycle, RemembersWhetherTheRoutersWereStarted) {
    Lifecycle early;
    ASSERT_TRUE(early.enter(Phase::preparing));
    ASSERT_TRUE(early.enter(Phase::stopping));
    EXPECT_FALSE(early.has_served());
    EXPECT_TRUE(lifecycle_in(Phase::stopping).has_served());
    EXPECT_TRUE(lifecycle_in(Phase::stopping).is_ending());
}

}  // namespace
}  // namespace lvs::director
