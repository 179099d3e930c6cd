// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/ranking/ranking.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "lvsd/failover/routers/neighbors.hpp"

namespace lvs::director {
namespace {

using heartbeat::ElectionState;
using heartbeat::Reachability;
using heartbeat::Restraint;

ElectionState healthy(std::uint8_t priority) {
    return {.may_hold = true, .reach = Reachability::gateway, .pools = 1, .priority = priority, .preempts = true};
}

ElectionState with_priority_loss(ElectionState state, std::uint8_t priority_loss) {
    state.priority = static_cast<std::uint8_t>(state.priority - priority_loss);
    state.priority_loss = priority_loss;
    return state;
}

bool master_yields(ElectionState master, const ElectionState& backup) {
    master.is_master = true;
    return rank({{.id = 1, .state = master}, {.id = 2, .state = backup}}).front().id == 2;
}

// Gives the election state the fault that this element measures.
ElectionState with_fault(ElectionState state, Element element) {
    if (element == Element::may_hold) state.may_hold = false;
    if (element == Element::clients) state.reach = Reachability::insiders;
    if (element == Element::self_check) return with_priority_loss(state, static_cast<std::uint8_t>(state.priority - 4));
    if (element == Element::claim) state.claim_fails = true;
    if (element == Element::servers) state.unserved = "\1";
    if (element == Element::preference) return with_priority_loss(state, 60);
    return state;
}

TEST(Ranking, AFaultOutweighsAllFaultsOfLaterElements) {
    constexpr std::array kElements{Element::may_hold, Element::clients, Element::self_check,
                                   Element::claim,    Element::servers, Element::preference};
    for (const auto element : kElements) {
        auto backup = healthy(100);
        for (const auto later : kElements)
            if (later > element && (later != Element::preference || backup.priority_loss == 0))
                backup = with_fault(backup, later);

        const auto master = with_fault(healthy(150), element);
        EXPECT_TRUE(master_yields(master, backup)) << static_cast<int>(element);
        EXPECT_FALSE(master_yields(backup, master)) << static_cast<int>(element);
    }
}

TEST(Ranking, TheGatewayGivesNoLeadWithoutAnyServer) {
    auto without_servers = with_fault(healthy(150), Element::servers);
    auto without_gateway = healthy(100);
    without_gateway.reach = Reachability::neighbors;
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
        EXPECT_FALSE(master_yields(with_priority_loss(healthy(100), 5), backup));
        EXPECT_TRUE(master_yields(with_priority_loss(healthy(100), 60), backup));
        EXPECT_TRUE(master_yields(with_fault(healthy(100), Element::servers), backup));
    }
}

TEST(Ranking, ASecondMasterLetsNoBackupPassTheBetterOne) {
    auto good = healthy(150);
    auto bad = with_fault(healthy(100), Element::self_check);
    good.is_master = true;
    bad.is_master = true;

    const auto ranking = rank({{.id = 1, .state = good}, {.id = 2, .state = bad}, {.id = 3, .state = healthy(100)}});
    EXPECT_EQ(ranking.front().id, 1U);
}

TEST(Ranking, WithoutPreemptionNoPriorityMovesTheAddresses) {
    auto backup = healthy(150);
    backup.preempts = false;
    EXPECT_FALSE(master_yields(with_priority_loss(healthy(100), 60), backup));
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
    master.reach = backup.reach = Reachability::insiders;
    master.best_reach = Reachability::neighbors;
    backup.best_reach = Reachability::gateway;
    EXPECT_TRUE(master_yields(master, backup));

    master.reach = Reachability::neighbors;
    EXPECT_TRUE(master_yields(master, backup));
    backup.reach = Reachability::nobody;
    EXPECT_FALSE(master_yields(master, backup));
}

TEST(Ranking, AllDirectorsAgreeAndNoChainOfYieldsLeadsBack) {
    for (unsigned seed = 1; seed <= 20'000; ++seed) {
        std::minstd_rand random(seed);
        std::vector<Candidate> all;
        for (std::uint64_t id = 1; id <= 4; ++id) {
            auto state = healthy(static_cast<std::uint8_t>(100 + 25 * (random() % 3)));
            state = with_priority_loss(state, static_cast<std::uint8_t>(random() % 3 * random() % 2 * (random() % 99)));
            state.is_master = id == 1;
            state.unserved = std::string(random() % 3 / 2, static_cast<char>(1 + random() % 3));
            state.preempts = random() % 4 != 0;
            state.restraint = random() % 2 == 0 ? Restraint::none : static_cast<Restraint>(random() % 9);
            all.push_back({.id = id, .state = state});
        }

        std::set<std::uint64_t> former_masters;
        for (auto first = rank(all).front(); !first.state.is_master; first = rank(all).front()) {
            std::ranges::shuffle(all, random);
            ASSERT_EQ(rank(all).front().id, first.id) << "seed " << seed;

            for (auto& each : all) {
                if (each.state.is_master) former_masters.insert(each.id);
                each.state.is_master = each.id == first.id;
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
    const auto peer = IpAddress::from_v4(1), gateway = IpAddress::from_v4(2), client = IpAddress::from_v4(3);
    Neighbors neighbors;
    const auto reach_with = [&](const std::set<IpAddress>& alive, int rounds) {
        for (int round = 0; round < rounds; ++round)
            run_round(neighbors, alive);
        return neighbors.reach();
    };
    neighbors.add(peer, Reachability::insiders);
    EXPECT_EQ(neighbors.reach(), Reachability::unknown);
    EXPECT_EQ(reach_with({}, 4), Reachability::nobody);
    EXPECT_EQ(reach_with({peer}, 4), Reachability::insiders);
    neighbors.add(gateway, Reachability::gateway);
    for (std::uint32_t gone = 10; gone < 30; ++gone)
        neighbors.add(IpAddress::from_v4(gone));
    neighbors.add(client);
    EXPECT_EQ(reach_with({peer, gateway, client}, 4), Reachability::gateway);
    EXPECT_EQ(reach_with({peer, client}, 200), Reachability::neighbors);
    EXPECT_EQ(neighbors.hints(), std::vector{client});
    EXPECT_EQ(reach_with({}, 5), Reachability::nobody);  // the last round asks the peer again
}

TEST(Neighbors, OneGatewayOfItsFamilyIsEnough) {
    using enum Reachability;
    const auto first = IpAddress::from_v4(1), second = IpAddress::from_v4(2), gateway6 = *IpAddress::parse("fe80::1");
    const auto reach_with = [&](const std::set<IpAddress>& alive) {
        Neighbors ipv4;
        Neighbors ipv6;
        ipv4.add(first, gateway);
        ipv4.add(second, gateway);
        ipv6.add(gateway6, gateway);
        for (int round = 0; round < 8; ++round) {
            run_round(ipv4, alive);
            run_round(ipv6, alive);
        }
        const auto reach = reach_of(ipv4, ipv6);
        return std::pair(reach.at(Family::ipv4), reach.at(Family::ipv6));
    };
    EXPECT_EQ(reach_with({first, gateway6}), std::pair(gateway, gateway));
    EXPECT_EQ(reach_with({second}), std::pair(gateway, neighbors));
    EXPECT_EQ(reach_with({gateway6}), std::pair(neighbors, gateway));
    EXPECT_EQ(reach_with({}), std::pair(nobody, nobody));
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
                director->add(IpAddress::from_v4(gateway), Reachability::gateway);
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
            return master.reach() != Reachability::unknown && master.reach() < backup.reach();
        };

        std::set<IpAddress> alive;
        int rounds_behind = 0;
        for (int round = 0; round < 200; ++round) {
            if (round % 25 == 0) alive = {any_host(), any_host(), IpAddress::from_v4(random() % 4)};
            rounds_behind = master_reaches_less(alive, alive) ? rounds_behind + 1 : 0;
            ASSERT_LT(rounds_behind, 2) << "the master would yield; seed " << seed << ", round " << round;
        }

        if (backup.reach() < Reachability::neighbors) continue;
        // Two dead gateways take longest: the backup asks each three times, in every second round.
        for (int round = 0; round < 16; ++round)
            master_reaches_less({}, alive);
        EXPECT_TRUE(master_reaches_less({}, alive)) << "seed " << seed;
    }
}

}  // namespace
}  // namespace lvs::director
