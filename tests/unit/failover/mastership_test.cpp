// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/routers/mastership.hpp"

#include <gtest/gtest.h>

#include <random>

#include "lvsd/failover/routers/neighbors.hpp"

namespace lvs::director {
namespace {

using heartbeat::Reach;

TEST(Mastership, NoChainOfYieldsLeadsBack) {
    std::vector<heartbeat::Stance> left;
    for (const auto reach : {Reach::unknown, Reach::isolated, Reach::alone, Reach::neighbors, Reach::gateway})
        for (const auto* unserved : {"", "\1", "\2", "\3"})
            for (const int handicap : {0, 20, 96})
                left.push_back({.is_ready = true,
                                .priority = static_cast<std::uint8_t>(100 - handicap),
                                .handicap = static_cast<std::uint8_t>(handicap),
                                .reach = reach,
                                .pools = 1,
                                .unserved = unserved});
    const auto stays = [&left](const heartbeat::Stance& own) {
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
    const heartbeat::Stance master{.is_master = true, .is_ready = true, .pools = 1, .unserved = "\1"};
    EXPECT_EQ(motive_to_yield(master, {.is_ready = true, .pools = 1}, false), Motive::no_server);
    EXPECT_EQ(motive_to_yield(master, {.is_ready = false, .pools = 1}, false), Motive::none);
    EXPECT_EQ(motive_to_yield(master, {.is_ready = true, .is_behind = true, .pools = 1}, false), Motive::none);
    EXPECT_EQ(motive_to_yield(master, {.is_ready = true, .handicap = 1, .pools = 1}, false), Motive::none);
    EXPECT_EQ(motive_to_yield(master, {.is_ready = true, .pools = 3}, false), Motive::none);
    EXPECT_EQ(motive_to_yield(master, {.is_ready = true, .pools = 1, .unserved = "\2"}, false), Motive::none);
}

void run_round(Neighbors& neighbors, const std::set<IpAddress>& alive) {
    const auto asked = neighbors.next_round();
    if (asked && alive.contains(*asked)) neighbors.on_answer(*asked);
}

TEST(Neighbors, TheBestOneThatAnswersCounts) {
    const auto partner = IpAddress::from_v4(1), gateway = IpAddress::from_v4(2), client = IpAddress::from_v4(3);
    Neighbors neighbors;
    const auto reach_with = [&](const std::set<IpAddress>& alive, int rounds) {
        for (int round = 0; round < rounds; ++round)
            run_round(neighbors, alive);
        return neighbors.reach({partner});
    };
    neighbors.add(partner);
    EXPECT_EQ(neighbors.reach({}), Reach::unknown);
    EXPECT_EQ(reach_with({}, 4), Reach::alone);
    neighbors.add(gateway, true);
    for (std::uint32_t gone = 10; gone < 30; ++gone)
        neighbors.add(IpAddress::from_v4(gone));
    neighbors.add(client);
    EXPECT_EQ(reach_with({gateway, client}, 4), Reach::gateway);
    EXPECT_EQ(reach_with({client}, 50), Reach::neighbors);
    EXPECT_EQ(neighbors.hints({partner}), std::vector{client});
    EXPECT_EQ(reach_with({}, 4), Reach::isolated);
}

// The directors know different hosts, most of which are gone. Hosts and gateways come and go for both alike.
TEST(Neighbors, OnlyADirectorThatIsCutOffReachesLessThanItsPeer) {
    for (unsigned seed = 0; seed < 90; ++seed) {
        std::minstd_rand random(seed + 1);
        const auto any_host = [&] { return IpAddress::from_v4(static_cast<std::uint32_t>(10 + random() % 80)); };
        Neighbors master;
        Neighbors backup;
        for (auto* director : {&master, &backup}) {
            for (std::uint32_t gateway = 1; gateway <= seed % 3; ++gateway)
                director->add(IpAddress::from_v4(gateway), true);
            for (auto count = 1 + random() % 150; count > 0; --count)
                director->add(any_host());
        }

        const auto master_reaches_less = [&](const std::set<IpAddress>& of_master,
                                             const std::set<IpAddress>& of_backup) {
            run_round(master, of_master);
            run_round(backup, of_backup);
            for (const auto& [from, to] : {std::pair(&master, &backup), std::pair(&backup, &master)}) {
                const auto hints = from->hints({});
                to->set_peer_hints({hints.begin(), hints.end()});
            }
            return master.reach({}) != Reach::unknown && master.reach({}) < backup.reach({});
        };

        std::set<IpAddress> alive;
        int rounds_behind = 0;
        for (int round = 0; round < 200; ++round) {
            if (round % 25 == 0) alive = {any_host(), any_host(), IpAddress::from_v4(random() % 4)};
            rounds_behind = master_reaches_less(alive, alive) ? rounds_behind + 1 : 0;
            ASSERT_LT(rounds_behind, 2) << "the master would yield; seed " << seed << ", round " << round;
        }

        if (backup.reach({}) < Reach::neighbors) continue;
        // Two dead gateways take longest: the backup asks each three times, in every second round.
        for (int round = 0; round < 16; ++round)
            master_reaches_less({}, alive);
        EXPECT_TRUE(master_reaches_less({}, alive)) << "seed " << seed;
    }
}

}  // namespace
}  // namespace lvs::director
