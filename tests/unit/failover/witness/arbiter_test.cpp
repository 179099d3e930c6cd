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
    Lease make(DirectorId id) const {
        Lease out(id);
        out.configure(now, "", 4s);
        return out;
    }
    Answer carry_out(const Request& request) { return etcd.transact(now, request, etcd.renew(now, request)); }
    void settle(Lease& lease, const Addresses& wanted, const Addresses& granted = {}) {
        now += kRenewal;
        while (const auto request = lease.update(now, wanted, granted))
            lease.on_answer(carry_out(*request));
    }
    Time now{1h};
    sim::Etcd etcd;
};

TEST_F(LeaseTest, AReleaseThatArrivesAfterItsTimeoutChangesNothing) {
    auto first = make(1), second = make(2);
    settle(first, {kVip});
    const auto late = first.update(now, {}, {}).value();
    first.on_answer({late.serial, std::unexpected("timeout")});
    settle(first, {kVip});
    EXPECT_FALSE(carry_out(late).view->has_put);
    settle(second, {kVip});
    EXPECT_GT(first.end_of(kVip), now);
    EXPECT_EQ(second.end_of(kVip), Time{});
}

TEST_F(LeaseTest, TheNextLvsdTakesTheKeyButACopyOfTheMachineDoesNot) {
    auto original = make(1), copy = make(1), next = make(1);
    settle(original, {kVip});
    settle(copy, {kVip});
    EXPECT_EQ(copy.end_of(kVip), Time{});
    settle(next, {kVip}, {kVip});
    EXPECT_EQ(next.end_of(kVip), now + 4s);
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

TEST(Arbiter, ForceWaitsForItsOwnPromiseAndYieldsToADirectorThatServes) {
    const Time start(1h);
    Effects out;
    Arbiter arbiter(start, 1, {.of_candidates = {{kVip}}});
    arbiter.configure(start, "", 4s);
    arbiter.set_forced(true);
    const heartbeat::Ballot serves{2, {.standing = heartbeat::Standing::serving, .addresses = {kVip}}};
    arbiter.on_ballot(start + 10s, serves, out);
    arbiter.update(start + 13s, out);
    EXPECT_TRUE(arbiter.grants().ends.empty());
    arbiter.update(start + 14s, out);
    EXPECT_GT(arbiter.grants().end_of(kVip), start + 15s);
    arbiter.on_ballot(start + 14s, serves, out);
    arbiter.update(start + 14s, out);
    EXPECT_TRUE(arbiter.grants().ends.empty());
}

TEST(Arbiter, ForceOutlastsARevivedLeaseButNotARenewedOne) {
    const Time start(1h);
    Effects out;
    Arbiter arbiter(start, 1, {.of_candidates = {{kVip}}});
    arbiter.configure(start, "", 4s);
    arbiter.set_forced(true);
    arbiter.update(start, out);
    for (auto after = 1s; after < 30s; ++after) {
        Answer answer{out.request.value().serial, View{1, 4s, true, 1, {{1, "", {}, 1}, {2, "", {kVip}, 2}}}};
        if (after > 4s && after < 20s) answer.view = std::unexpected("etcd is down");
        arbiter.on_answer(answer);
        arbiter.update(start + after, out);
        EXPECT_EQ(arbiter.grants().ends.contains(kVip), after > 4s && after < 27s) << after.count();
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
