// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/addresses/mastership.hpp"

#include <gtest/gtest.h>

#include "lvsd/director/addresses/neighbors.hpp"

namespace lvs::director {
namespace {

using peers::Reach;

TEST(Mastership, NoChainOfYieldsLeadsBack) {
    std::vector<peers::Stance> left;
    for (const auto reach : {Reach::unknown, Reach::isolated, Reach::alone, Reach::neighbors, Reach::gateway})
        for (const auto* unserved : {"", "\1", "\2", "\3"})
            for (const int handicap : {0, 20, 96})
                left.push_back({.is_ready = true,
                                .priority = static_cast<std::uint8_t>(100 - handicap),
                                .handicap = static_cast<std::uint8_t>(handicap),
                                .reach = reach,
                                .pools = 1,
                                .unserved = unserved});
    const auto stays = [&left](const peers::Stance& own) {
        return std::ranges::all_of(
            left, [&own](const auto& other) { return motive_to_yield(own, other, true) == Motive::none; });
    };
    while (!left.empty()) {
        const auto last = std::ranges::find_if(left, stays);
        ASSERT_NE(last, left.end());
        left.erase(last);
    }
}

TEST(Mastership, AMasterWithoutServersYieldsOnlyToOneThatIsNoWorse) {
    const peers::Stance master{.is_master = true, .is_ready = true, .pools = 1, .unserved = "\1"};
    EXPECT_EQ(motive_to_yield(master, {.is_ready = true, .pools = 1}, false), Motive::no_server);
    EXPECT_EQ(motive_to_yield(master, {.is_ready = false, .pools = 1}, false), Motive::none);
    EXPECT_EQ(motive_to_yield(master, {.is_ready = true, .is_behind = true, .pools = 1}, false), Motive::none);
    EXPECT_EQ(motive_to_yield(master, {.is_ready = true, .handicap = 1, .pools = 1}, false), Motive::none);
    EXPECT_EQ(motive_to_yield(master, {.is_ready = true, .pools = 3}, false), Motive::none);
    EXPECT_EQ(motive_to_yield(master, {.is_ready = true, .pools = 1, .unserved = "\2"}, false), Motive::none);
}

TEST(Neighbors, TheBestOneThatAnswersCounts) {
    const auto partner = IpAddress::from_v4(1), gateway = IpAddress::from_v4(2), client = IpAddress::from_v4(3);
    Neighbors neighbors;
    const auto reach_with = [&](const std::set<IpAddress>& alive) {
        for (std::uint64_t round = 0; round < Neighbors::kSilentRounds; ++round)
            for (const auto& asked : neighbors.next_round())
                if (alive.contains(asked)) neighbors.on_answer(asked);
        return neighbors.reach({partner});
    };
    neighbors.add(partner);
    EXPECT_EQ(neighbors.reach({}), Reach::unknown);
    EXPECT_EQ(reach_with({}), Reach::alone);
    neighbors.add(gateway, true);
    for (std::uint32_t gone = 10; gone < 30; ++gone)
        neighbors.add(IpAddress::from_v4(gone));
    neighbors.add(client);
    EXPECT_EQ(reach_with({gateway, client}), Reach::gateway);
    EXPECT_EQ(reach_with({client}), Reach::neighbors);
    EXPECT_EQ(neighbors.next_round(), (std::vector{gateway, client}));
    EXPECT_EQ(reach_with({}), Reach::isolated);
}

}  // namespace
}  // namespace lvs::director
