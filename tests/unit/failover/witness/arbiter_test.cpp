// SPDX-License-Identifier: GPL-2.0-or-later
//
// Situations that tests/sim/witness meets too rarely, or not at all.
#include <gtest/gtest.h>

#include "lvsd/failover/warden/warden.hpp"
#include "lvsd/failover/witness/witness.hpp"
#include "tests/sim/witness/etcd.hpp"
#include "vrrp/grants.hpp"

namespace lvs::witness {
namespace {

using namespace std::chrono_literals;

const IpAddress kVip = *IpAddress::parse("192.0.2.10");

struct LeaseTest : testing::Test {
    // One round of a director.
    void settle(Lease& lease, const Lease::Intent& intent) {
        now += 100ms;
        while (const auto request = lease.update(now, now, intent))
            lease.on_answer(now, etcd.transact(*request));
    }

    // Returns how long the director needs to get the lease, up to a minute.
    Duration time_to_take(Lease& lease, const Lease::Intent& intent) {
        const auto begin = now;
        while (lease.end_of(kVip) <= now && now < begin + 1min)
            settle(lease, intent);
        return now - begin;
    }

    Time now{1h};
    sim::Etcd etcd;
    Lease first{{1, 1}}, second{{2, 1}};
    const Lease::Intent wants{.ttl = 4s, .wanted = {kVip}};
};

TEST_F(LeaseTest, TheTakerWaitsTheHoldersTtlOnItsOwnClock) {
    settle(first, {.ttl = 9s, .wanted = {kVip}});
    now += 1h;
    settle(first, {.ttl = 9s, .wanted = {kVip}});

    EXPECT_EQ(time_to_take(second, wants), 9200ms);
    EXPECT_LT(first.end_of(kVip), now);
    EXPECT_EQ(etcd.size(), 1U);
}

TEST_F(LeaseTest, AHolderThatAnswersKeepsItsLeaseForTwoWritesASecond) {
    settle(first, wants);
    const auto revision = etcd.revision();
    for (const auto end = now + 20s; now < end;) {
        settle(second, wants);
        settle(first, wants);
        ASSERT_EQ(first.end_of(kVip), now + 4s);
    }

    EXPECT_EQ(second.end_of(kVip), Time{});
    EXPECT_LE(etcd.revision() - revision, 40);
}

TEST_F(LeaseTest, AFullEtcdLeavesTheLeaseWithItsHolder) {
    settle(first, wants);
    etcd.is_full = true;

    EXPECT_EQ(time_to_take(second, wants), 1min);
    settle(first, {.ttl = 8s, .wanted = {kVip}});
    EXPECT_EQ(first.end_of(kVip), now + 4s);
}

TEST_F(LeaseTest, AReleaseThatArrivesAfterItsTimeoutChangesNothing) {
    settle(first, wants);
    const auto late = first.update(now, now, {.ttl = 4s}).value();
    first.on_answer(now, {late.serial, std::unexpected("timeout")});
    settle(first, wants);

    EXPECT_FALSE(etcd.transact(late).view->has_put);
    settle(second, wants);
    EXPECT_GT(first.end_of(kVip), now);
    EXPECT_EQ(second.end_of(kVip), Time{});
}

TEST_F(LeaseTest, AShorterTtlWaitsForTheEndOfTheLongerLease) {
    settle(first, {.ttl = 20s, .wanted = {kVip}});
    const auto end = first.end_of(kVip);
    settle(first, wants);

    time_to_take(second, wants);
    EXPECT_GT(now, end);
}

TEST_F(LeaseTest, TheNextLvsdTakesTheKeyButACopyOfTheMachineDoesNot) {
    Lease copy({1, 2}), next({1, 3});
    settle(first, wants);
    settle(copy, wants);
    EXPECT_EQ(copy.end_of(kVip), Time{});

    settle(next, {.ttl = 4s, .wanted = {kVip}, .held = {kVip}});
    EXPECT_EQ(next.end_of(kVip), now + 4s);
}

TEST_F(LeaseTest, OnlyDirectorsOfOneClusterMeet) {
    Lease with_new_key({3, 1}), without_key({4, 1});
    settle(first, {.ttl = 4s, .cluster = {100, 1, 3}, .wanted = {kVip}});
    settle(second, {.ttl = 4s, .cluster = {200, 2}, .wanted = {kVip}});
    settle(with_new_key, {.ttl = 4s, .cluster = {101, 1, 3}, .wanted = {kVip}});
    settle(without_key, wants);

    EXPECT_GT(first.end_of(kVip), now);
    EXPECT_GT(second.end_of(kVip), now);
    EXPECT_EQ(with_new_key.end_of(kVip), Time{});
    EXPECT_EQ(without_key.end_of(kVip), Time{});
}

TEST(Promises, ThoseOfTheFormerProcessBindUntilEveryDirectorHasForgottenThem) {
    const Time start(1h);
    Promises promises(start, 1);
    promises.set_directors({2});
    promises.begin_round(start);
    auto unheard = promises;
    unheard.on_release(2);
    EXPECT_EQ(unheard.bound_until(kVip, false), start + kPromise);
    promises.on_request(2, {.directors = {1, 3}});
    promises.on_release(2);
    EXPECT_EQ(promises.bound_until(kVip, false), start + kPromise);
    promises.set_directors({2, 3});
    promises.on_promise(3, {.stamp = promises.stamp().time_since_epoch(), .addresses = {kVip}});
    EXPECT_EQ(promises.bound_until(kVip, false), Time{});
}

TEST(Promises, AWaiverFreesOnlyFromThePromisesForEarlierRequests) {
    const Time start(1h), now = start + kPromise;
    Promises holder(start, 1), giver(start, 2);
    holder.set_directors({2});
    holder.begin_round(now);
    const auto late_promise = giver.give(now, 1, holder.stamp().time_since_epoch(), {kVip});
    const auto waiver = holder.waive({kVip});
    holder.on_promise(2, late_promise);
    EXPECT_EQ(holder.end_of(kVip), Time{});

    auto overtaken = giver;
    giver.on_waiver(1, waiver);
    EXPECT_LE(giver.bound_until(kVip, false), now);

    holder.begin_round(now + 1s);
    (void)overtaken.give(now + 1s, 1, holder.stamp().time_since_epoch(), {kVip});
    overtaken.on_waiver(1, waiver);
    EXPECT_EQ(overtaken.bound_until(kVip, false), now + 1s + kPromise);
}

TEST(Arbiter, ACandidateThatHearsNobodyWaivesThePromisesThatItRequests) {
    const Time start(1h);
    for (const bool has_peer : {false, true}) {
        Settings settings{.own = 1, .ttl = 4s, .request = {.of_candidates = {{kVip}}}, .is_forced = true};
        settings.others = {2, 3};
        settings.unheard = {2};
        if (!has_peer) settings.unheard.insert(3);

        Effects out;
        Arbiter(start, settings).update(start, out);
        using enum heartbeat::Vote::Kind;
        EXPECT_EQ(out.ballots.back().vote.kind, has_peer ? request : waiver);
    }
}

TEST(Arbiter, ACandidateThatCannotGetAGrantRequestsNoPromise) {
    const Time start(1h);
    Effects out;
    Arbiter(start, {.own = 1, .ttl = 4s, .others = {2, 3}, .unheard = {2}, .request = {.of_candidates = {{kVip}}}})
        .update(start, out);
    EXPECT_TRUE(out.ballots.empty());
}

TEST(Arbiter, ForceWaitsForItsOwnPromiseAndYieldsToADirectorThatServes) {
    const Time start(1h);
    Effects out;
    Arbiter arbiter(start, {.own = 1, .ttl = 4s, .request = {.of_candidates = {{kVip}}}, .is_forced = true});
    const heartbeat::Ballot serves{2, {.standing = heartbeat::Standing::serving, .addresses = {kVip}}};
    arbiter.on_ballot(start + 10s, serves, out);
    arbiter.update(start + 14s, out);
    EXPECT_TRUE(arbiter.grants().ends.empty());
    arbiter.update(start + 15s, out);
    EXPECT_GT(arbiter.grants().end_of(kVip), start + 16s);
    arbiter.on_ballot(start + 15s, serves, out);
    arbiter.update(start + 15s, out);
    EXPECT_TRUE(arbiter.grants().ends.empty());
}

TEST(Arbiter, ForceOutlastsAKeyUntilItsDirectorWritesAgain) {
    const Time start(1h);
    Effects out;
    Arbiter arbiter(start, {.own = 1, .ttl = 4s, .request = {.of_candidates = {{kVip}}}, .is_forced = true});
    arbiter.update(start, out);
    for (auto after = 1s; after < 30s; ++after) {
        const Revision revision = after < 25s ? 2 : after.count();
        const Record other{.id = {2, 1}, .addresses = {kVip}, .ttl = 4s, .revision = revision};
        Answer answer{out.request.value().serial, View{.revision = revision, .records = {other}}};
        if (after > 4s && after < 20s) answer.view = std::unexpected("etcd is down");

        arbiter.on_answer(start + after, answer);
        arbiter.update(start + after, out);
        EXPECT_EQ(arbiter.grants().ends.contains(kVip), after > 4s && after < 25s) << after.count();
    }
}

TEST(Grants, ASyncGroupDemandsNothingUntilAllItsRoutersAreReady) {
    const auto other = *IpAddress::parse("10.0.0.1");
    std::vector<vrrp::GrantRequester> group{{{kVip}, "both", false, true}, {{other}, "both", false, false}};
    EXPECT_TRUE(vrrp::grant_request_of(group).of_candidates.empty());
    group[1].is_ready = true;
    EXPECT_EQ(vrrp::grant_request_of(group).of_candidates, std::vector<Addresses>({{kVip, other}}));
}

TEST(Grants, ALinkLocalAddressGoesWithTheOtherAddressOfItsRouter) {
    const auto global = *IpAddress::parse("2001:db8::1");
    model::VirtualRouter router;
    router.addresses = {Prefix{*IpAddress::parse("fe80::1"), 64}, Prefix{global, 64}};
    EXPECT_EQ(vrrp::needed_grants(router, Family::ipv6), std::vector({global, global}));
}

TEST(Grants, TheWardenReadsThemAndTakesDamageForNone) {
    const model::Grants grants{{{kVip, Time(1h)}}};
    EXPECT_EQ(warden::parse_grants(warden::print_grants(grants)), grants);
    EXPECT_EQ(warden::parse_grants(warden::print_grants(std::nullopt)), std::nullopt);
    EXPECT_EQ(warden::parse_grants("192.0.2.10 soon"), model::Grants());
}

}  // namespace
}  // namespace lvs::witness
