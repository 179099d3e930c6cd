// SPDX-License-Identifier: GPL-2.0-or-later
//
// The settings and restarts that tests/sim/availability does not have.
#include "lvsd/failover/ranking/succession.hpp"

#include <gtest/gtest.h>

namespace lvs::director {
namespace {

using namespace std::chrono_literals;

// This director has the id 1 and the priority 150. The other one is master with 100.
struct Pair {
    Pair() {
        group.elections = {{.vrid = 51, .id = 7, .router = "r", .interface = "eth0", .priority = 150}};
        group.best_priority = 150;
    }

    void pass(Duration time) {
        for (const auto end = now + time; now <= end; now += 100ms) {
            Succession::Facts facts{
                .group = group, .health = health, .reach = reach, .peers = {}, .claim = claim, .restart_lease = 10s};
            if (is_heard) facts.others.push_back({peer, other, now});
            facts.routers.assign(group.elections.size(), {machine});
            succession.update(now, facts);
        }
    }

    void exchange_roles() {
        machine.state = vrrp::State::master;
        other.is_master = false;
        other.master = 1;
    }

    [[nodiscard]] bool is_first() const { return succession.ranking().front().id == 1; }

    Time now{1h};
    RouterGroup group;
    PoolHealth health{.pools = 1};
    ReachRead reach;
    ClaimResult claim = ClaimResult::none;
    vrrp::Situation machine{.state = vrrp::State::backup,
                            .adverts = vrrp::Adverts::arrive,
                            .priority = 150,
                            .interval = 1s,
                            .is_running = true};
    heartbeat::Peer peer{.id = 2, .name = "other"};
    heartbeat::ElectionState other{.is_master = true, .may_hold = true, .pools = 1, .priority = 100, .preempts = true};
    bool is_heard = true;
    Succession succession{now, 1};
};

TEST(Succession, ThePreemptDelayBeginsAtTheEndOfAFault) {
    Pair pair;
    pair.group.preempt_delay = 20s;
    pair.machine.is_running = false;
    pair.pass(1min);

    pair.machine.is_running = true;
    pair.pass(19s);
    EXPECT_FALSE(pair.is_first());
    pair.pass(2s);
    EXPECT_TRUE(pair.is_first());
}

TEST(Succession, ABackupWithoutServersDoesNotPreemptWhenTheMastersStatesCease) {
    Pair pair;
    pair.health.not_up = "\1";
    pair.pass(5s);

    pair.is_heard = false;
    pair.pass(1min);
    EXPECT_GT(pair.succession.veto()->preemption, 1h);

    pair.health.not_up.clear();
    pair.pass(1s);
    EXPECT_EQ(pair.succession.veto()->preemption, 0s);
}

TEST(Succession, AFailedClaimAfterARestartMovesNothing) {
    for (const bool has_restarted : {true, false}) {
        Pair pair;
        pair.group.has_claim = true;
        if (!has_restarted) pair.pass(1s);

        pair.exchange_roles();
        pair.claim = ClaimResult::failed;
        pair.pass(1s);
        EXPECT_EQ(pair.succession.handover().has_value(), !has_restarted);
    }
}

TEST(Succession, ARestartDoesNotHideAClaimThatHasNeverSucceeded) {
    Pair pair;
    pair.group.has_claim = true;
    pair.succession = Succession(pair.now, 1, {.claim_fails = true});
    pair.exchange_roles();
    pair.claim = ClaimResult::failed;
    pair.pass(1s);
    EXPECT_TRUE(pair.succession.handover());
}

TEST(Succession, AFailedClaimAfterTwoMastersMovesTheAddresses) {
    Pair pair;
    pair.group.has_claim = true;
    pair.exchange_roles();
    pair.claim = ClaimResult::succeeded;
    pair.pass(1s);

    pair.claim = ClaimResult::lost;
    pair.pass(1s);
    EXPECT_TRUE(pair.succession.handover());
}

// It may be cut off, and not know that yet.
TEST(Succession, ANewBackupWaitsEvenIfTheMasterHasAFailedTracker) {
    Pair pair;
    pair.other.priority = 40;
    pair.other.priority_loss = 60;
    pair.pass(2s);
    EXPECT_FALSE(pair.is_first());
    pair.pass(2s);
    EXPECT_TRUE(pair.is_first());
}

TEST(Succession, OneFailedClaimDelaysAnEscapeOnlyBriefly) {
    Pair pair;
    pair.group.has_claim = true;
    pair.pass(1s);
    pair.machine.state = vrrp::State::master;
    pair.claim = ClaimResult::failed;
    pair.pass(1s);

    pair.machine.state = vrrp::State::backup;
    pair.claim = ClaimResult::none;
    pair.other.unserved = "\1";
    pair.pass(5s);
    EXPECT_FALSE(pair.is_first());
    pair.pass(6s);
    EXPECT_TRUE(pair.is_first());
}

TEST(Succession, VrrpMovesTheFamilyThatWorksIfTheOtherDoesNot) {
    Pair pair;
    pair.group.may_split = true;
    pair.pass(5s);
    EXPECT_TRUE(pair.succession.veto()->is_strict);

    pair.other.may_hold = false;
    pair.pass(1s);
    EXPECT_EQ(pair.succession.veto()->preemption, 0s);
}

TEST(Succession, APreemptionDuringASearchNeedsAConfirmation) {
    using enum heartbeat::Reachability;
    Pair pair;
    pair.exchange_roles();
    pair.other.priority = 200;
    pair.other.cuts = 1;
    pair.other.reach = neighbors;
    pair.other.best_reach = neighbors;
    pair.reach.interfaces["eth0"].reach[Family::ipv4] = gateway;
    pair.pass(5s);
    ASSERT_FALSE(pair.succession.handover());

    pair.reach.interfaces["eth0"].reach[Family::ipv4] = neighbors;
    pair.pass(100ms);
    ASSERT_TRUE(pair.succession.handover());
    EXPECT_GT(pair.succession.handover()->wait, 0s);
}

TEST(Succession, TheEndOfASearchMovesNothing) {
    Pair pair;
    pair.exchange_roles();
    pair.other.reach = heartbeat::Reachability::gateway;
    pair.pass(1s);
    EXPECT_FALSE(pair.succession.handover());
}

}  // namespace
}  // namespace lvs::director
