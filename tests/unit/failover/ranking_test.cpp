// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/ranking/ranking.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "lvsd/failover/routers/neighbors.hpp"

namespace lvs::director {
namespace {

using heartbeat::Reach;
using heartbeat::Restraint;
using heartbeat::Stance;

Stance healthy(std::uint8_t priority) {
    return {.may_hold = true, .reach = Reach::gateway, .pools = 1, .priority = priority, .preempts = true};
}

Stance with_handicap(Stance stance, std::uint8_t handicap) {
    stance.priority = static_cast<std::uint8_t>(stance.priority - handicap);
    stance.handicap = handicap;
    return stance;
}

bool master_yields(Stance master, const Stance& backup) {
    master.is_master = true;
    return rank({{.id = 1, .stance = master}, {.id = 2, .stance = backup}}).front().id == 2;
}

// Gives the stance the fault that this element measures.
Stance with_fault(Stance stance, Element element) {
    if (element == Element::may_hold) stance.may_hold = false;
    if (element == Element::clients) stance.reach = Reach::insiders;
    if (element == Element::self_check) return with_handicap(stance, static_cast<std::uint8_t>(stance.priority - 4));
    if (element == Element::claim) stance.claim_fails = true;
    if (element == Element::servers) stance.unserved = "\1";
    if (element == Element::preference) return with_handicap(stance, 60);
    return stance;
}

TEST(Ranking, AFaultOutweighsAllFaultsOfLaterElements) {
    constexpr std::array kElements{Element::may_hold, Element::clients, Element::self_check,
                                   Element::claim,    Element::servers, Element::preference};
    for (const auto element : kElements) {
        auto backup = healthy(100);
        for (const auto later : kElements)
            if (later > element && (later != Element::preference || backup.handicap == 0))
                backup = with_fault(backup, later);

        const auto master = with_fault(healthy(150), element);
        EXPECT_TRUE(master_yields(master, backup)) << static_cast<int>(element);
        EXPECT_FALSE(master_yields(backup, master)) << static_cast<int>(element);
    }
}

TEST(Ranking, TheGatewayGivesNoLeadWithoutAnyServer) {
    auto without_servers = with_fault(healthy(150), Element::servers);
    auto without_gateway = healthy(100);
    without_gateway.reach = Reach::neighbors;
    EXPECT_FALSE(master_yields(without_servers, without_gateway)) << "it still serves its other pools";

    without_servers.has_no_server = true;
    EXPECT_TRUE(master_yields(without_servers, without_gateway));
    EXPECT_FALSE(master_yields(without_gateway, without_servers));
    EXPECT_FALSE(master_yields(without_servers, with_fault(without_gateway, Element::servers)));
    EXPECT_FALSE(master_yields(without_servers, with_fault(without_gateway, Element::clients)));
}

TEST(Ranking, ARestraintDelaysAReturnButNoEscape) {
    EXPECT_TRUE(master_yields(healthy(100), healthy(150)));

    for (auto value = static_cast<int>(Restraint::settling); value <= static_cast<int>(Restraint::no_witness);
         ++value) {
        auto backup = healthy(150);
        backup.restraint = static_cast<Restraint>(value);
        EXPECT_FALSE(master_yields(healthy(100), backup));
        EXPECT_FALSE(master_yields(with_handicap(healthy(100), 5), backup));
        EXPECT_TRUE(master_yields(with_handicap(healthy(100), 60), backup));
        EXPECT_TRUE(master_yields(with_fault(healthy(100), Element::servers), backup));
    }
}

TEST(Ranking, ASecondMasterLetsNoBackupPassTheBetterOne) {
    auto good = healthy(150);
    auto bad = with_fault(healthy(100), Element::self_check);
    good.is_master = true;
    bad.is_master = true;

    const auto ranking = rank({{.id = 1, .stance = good}, {.id = 2, .stance = bad}, {.id = 3, .stance = healthy(100)}});
    EXPECT_EQ(ranking.front().id, 1U);
}

TEST(Ranking, WithoutPreemptionNoPriorityMovesTheAddresses) {
    auto backup = healthy(150);
    backup.preempts = false;
    EXPECT_FALSE(master_yields(with_handicap(healthy(100), 60), backup));
    EXPECT_TRUE(master_yields(with_fault(healthy(100), Element::self_check), backup));
}

TEST(Ranking, OnlyTheSamePoolsAreCompared) {
    auto backup = healthy(100);
    backup.pools = 3;
    EXPECT_FALSE(master_yields(with_fault(healthy(150), Element::servers), backup));

    backup.priority = 200;
    EXPECT_TRUE(master_yields(healthy(150), backup));
    EXPECT_FALSE(master_yields(healthy(150), with_fault(backup, Element::servers)));
}

TEST(Ranking, AnInnerNetworkDoesNotHideTheLossOfTheGateway) {
    auto master = healthy(150);
    auto backup = healthy(100);
    master.reach = backup.reach = Reach::insiders;
    master.best_reach = Reach::neighbors;
    backup.best_reach = Reach::gateway;
    EXPECT_TRUE(master_yields(master, backup));
}

TEST(Ranking, AllDirectorsAgreeAndNoChainOfYieldsLeadsBack) {
    for (unsigned seed = 1; seed <= 20'000; ++seed) {
        std::minstd_rand random(seed);
        std::vector<Candidate> all;
        for (std::uint64_t id = 1; id <= 4; ++id) {
            auto stance = healthy(static_cast<std::uint8_t>(100 + 25 * (random() % 3)));
            stance = with_handicap(stance, static_cast<std::uint8_t>(random() % 3 * random() % 2 * (random() % 99)));
            stance.is_master = id == 1;
            stance.unserved = std::string(random() % 3 / 2, static_cast<char>(1 + random() % 3));
            stance.preempts = random() % 4 != 0;
            stance.restraint = random() % 2 == 0 ? Restraint::none : static_cast<Restraint>(random() % 8);
            all.push_back({.id = id, .stance = stance});
        }

        std::set<std::uint64_t> former_masters;
        for (auto first = rank(all).front(); !first.stance.is_master; first = rank(all).front()) {
            std::ranges::shuffle(all, random);
            ASSERT_EQ(rank(all).front().id, first.id) << "seed " << seed;

            for (auto& each : all) {
                if (each.stance.is_master) former_masters.insert(each.id);
                each.stance.is_master = each.id == first.id;
            }
            ASSERT_FALSE(former_masters.contains(first.id)) << "seed " << seed;
        }
    }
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
        return neighbors.reach();
    };
    neighbors.add(partner, Reach::insiders);
    EXPECT_EQ(neighbors.reach(), Reach::unknown);
    EXPECT_EQ(reach_with({}, 4), Reach::nobody);
    EXPECT_EQ(reach_with({partner}, 4), Reach::insiders);
    neighbors.add(gateway, Reach::gateway);
    for (std::uint32_t gone = 10; gone < 30; ++gone)
        neighbors.add(IpAddress::from_v4(gone));
    neighbors.add(client);
    EXPECT_EQ(reach_with({partner, gateway, client}, 4), Reach::gateway);
    EXPECT_EQ(reach_with({partner, client}, 200), Reach::neighbors);
    EXPECT_EQ(neighbors.hints(), std::vector{client});
    EXPECT_EQ(reach_with({}, 5), Reach::nobody);  // the last round asks the partner again
}

TEST(Neighbors, EachFamilyNeedsItsGateway) {
    const auto gateway4 = IpAddress::from_v4(1), gateway6 = *IpAddress::parse("fe80::1");
    for (const auto& alive : {std::set{gateway4}, std::set{gateway6}, std::set{gateway4, gateway6}}) {
        Neighbors neighbors;
        neighbors.add(gateway4, Reach::gateway);
        neighbors.add(gateway6, Reach::gateway);
        for (int round = 0; round < 8; ++round)
            run_round(neighbors, alive);
        EXPECT_EQ(neighbors.reach(), alive.size() == 2 ? Reach::gateway : Reach::neighbors);
    }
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
                director->add(IpAddress::from_v4(gateway), Reach::gateway);
            for (auto count = 1 + random() % 150; count > 0; --count)
                director->add(any_host());
        }

        const auto master_reaches_less = [&](const std::set<IpAddress>& of_master,
                                             const std::set<IpAddress>& of_backup) {
            run_round(master, of_master);
            run_round(backup, of_backup);
            for (const auto& [from, to] : {std::pair(&master, &backup), std::pair(&backup, &master)}) {
                const auto hints = from->hints();
                to->set_peer_hints({hints.begin(), hints.end()});
            }
            return master.reach() != Reach::unknown && master.reach() < backup.reach();
        };

        std::set<IpAddress> alive;
        int rounds_behind = 0;
        for (int round = 0; round < 200; ++round) {
            if (round % 25 == 0) alive = {any_host(), any_host(), IpAddress::from_v4(random() % 4)};
            rounds_behind = master_reaches_less(alive, alive) ? rounds_behind + 1 : 0;
            ASSERT_LT(rounds_behind, 2) << "the master would yield; seed " << seed << ", round " << round;
        }

        if (backup.reach() < Reach::neighbors) continue;
        // Two dead gateways take longest: the backup asks each three times, in every second round.
        for (int round = 0; round < 16; ++round)
            master_reaches_less({}, alive);
        EXPECT_TRUE(master_reaches_less({}, alive)) << "seed " << seed;
    }
}

}  // namespace
}  // namespace lvs::director
