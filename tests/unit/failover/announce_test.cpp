// SPDX-License-Identifier: GPL-2.0-or-later
//
// Which addresses are announced. tests/sim/announce_sim.cpp tries thousands of histories.
#include "lvsd/failover/announce/announce.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lvsd/failover/announce/announcer.hpp"
#include "tests/unit/balancing/engine/builder.hpp"

namespace lvs::director {
namespace {

using namespace std::chrono_literals;
using engine::server;
using enum announce::Preference;

const IpAddress kAddress = *IpAddress::parse("192.0.2.10");

struct Announce : testing::Test {
    static announce::Offer offer(const std::string& service, announce::Preference preference, bool has_results = true) {
        return {service, {kAddress}, has_results, preference};
    }
    announce::Preference update(Duration after, const std::vector<announce::Offer>& offers,
                                announce::Preference limit = full) {
        now_ += after;
        (void)announcements_.update(now_, 10s, offers, limit);
        const auto found = announcements_.levels().find(kAddress);
        return found == announcements_.levels().end() ? withdrawn : found->second;
    }
    Time now_ = Time(1h);
    announce::Announcements announcements_;
};

TEST_F(Announce, BeginsWithTheFirstResults) {
    EXPECT_EQ(update(0s, {offer("a", full, false)}), withdrawn);
    EXPECT_EQ(update(1s, {offer("a", full), offer("b", full, false)}), withdrawn);
    EXPECT_EQ(update(1s, {offer("a", full), offer("b", full)}), full);
}

TEST_F(Announce, GetsWorseAtOnceAndBetterAfterTheHoldDown) {
    EXPECT_EQ(update(0s, {offer("a", full)}), full);
    EXPECT_EQ(update(1s, {offer("a", withdrawn)}), withdrawn);
    EXPECT_EQ(update(1s, {offer("a", full)}), withdrawn);
    EXPECT_EQ(announcements_.deadline(), now_ + 10s);
    EXPECT_EQ(update(5s, {offer("a", low_preference)}), withdrawn);
    EXPECT_EQ(update(1s, {offer("a", full)}), withdrawn);
    EXPECT_EQ(update(4s, {offer("a", full)}), low_preference) << "it deserved at least this for ten seconds";
    EXPECT_EQ(update(6s - 1ns, {offer("a", full)}), low_preference);
    EXPECT_EQ(update(1ns, {offer("a", full)}), full);
    EXPECT_EQ(announcements_.deadline(), std::nullopt);
}

TEST_F(Announce, OneFailedServiceDoesNotTakeTheOthersWithIt) {
    EXPECT_EQ(update(0s, {offer("a", full), offer("b", withdrawn)}), low_preference);
    EXPECT_EQ(update(1s, {offer("a", withdrawn), offer("b", withdrawn)}), withdrawn);
}

TEST_F(Announce, NoLevelIsAboveTheLimit) {
    EXPECT_EQ(update(0s, {offer("a", full)}, low_preference), low_preference);
    EXPECT_EQ(update(1s, {offer("a", withdrawn)}, low_preference), withdrawn);
}

TEST_F(Announce, NoHoldDownFollowsACap) {
    EXPECT_EQ(update(0s, {offer("a", full)}), full);
    (void)announcements_.update(now_, 10s, {offer("a", full)}, full, withdrawn);
    EXPECT_EQ(announce::summary_of(announcements_.levels()), "nothing");
    EXPECT_EQ(update(1s, {offer("a", full)}), full);
}

TEST(AnnouncedAddresses, AreCountedIfTheyAreMany) {
    std::map<IpAddress, announce::Preference> levels{{kAddress, full}, {IpAddress::from_v4(1), low_preference}};
    EXPECT_EQ(announce::summary_of(levels), "0.0.0.1 (low preference), 192.0.2.10");
    for (std::uint32_t i = 2; i < 100; ++i)
        levels.emplace(IpAddress::from_v4(i), i % 2 == 0 ? full : withdrawn);
    EXPECT_EQ(announce::summary_of(levels), "51 addresses (1 low preference)");
}

TEST(GracefulWithdrawal, EndsWhenTheTrafficHasLeftOrTheTimeIsUp) {
    for (const Duration traffic : {0s, 4s, 60s}) {
        announce::GracefulWithdrawal withdrawal;
        Time now{};
        withdrawal.leave(now, 30s);
        withdrawal.leave(now, 10s);
        withdrawal.leave(now, 20s);
        while (const auto due = withdrawal.deadline()) {
            EXPECT_EQ(withdrawal.cap(), low_preference);
            now = *due;
            withdrawal.on_traffic(now, static_cast<std::uint64_t>(std::min(now - Time{}, traffic).count()));
        }
        EXPECT_EQ(now - Time{}, std::min<Duration>(std::max(traffic, announce::GracefulWithdrawal::kPollInterval) +
                                                       announce::GracefulWithdrawal::kQuiet,
                                                   10s));
        EXPECT_EQ(withdrawal.reason(),
                  traffic < 10s ? "the traffic has left" : "waited 10s in vain for the traffic to leave");
        EXPECT_EQ(withdrawal.cap(), withdrawn);
        withdrawal.join();
        EXPECT_EQ(withdrawal.cap(), full);
    }
}

// ---- services of the engine -------------------------------------------------------------------------------

struct Offers : testing::Test {
    void configure(model::Announce rule) {
        auto web = engine::service("web", engine::kVip, {server("10.0.0.1:80"), server("10.0.0.2:80")});
        web.announce = rule;
        web.quorum = 2;
        engine_.configure(now_, engine::config_of({web}), changes_);
    }
    void say(const char* address, bool is_up) {
        for (const auto& check : engine_.checks())
            if (check.target == *parse_endpoint(address)) engine_.on_verdict(now_, check.id, is_up, "", changes_);
    }
    announce::Offer web() {
        const auto all = announce::offers_of(engine_.service_list());
        EXPECT_EQ(all.size(), 1U);
        return all.empty() ? announce::Offer{} : all.front();
    }
    Time now_{};
    engine::Changes changes_;
    engine::Engine engine_;
};

TEST_F(Offers, NoneWithoutTheKey) {
    configure(model::Announce::never);
    EXPECT_TRUE(announce::offers_of(engine_.service_list()).empty());
}

TEST_F(Offers, FollowTheRule) {
    using enum model::Announce;
    for (const auto& [rule, with_one] : {std::pair{quorum, low_preference}, {any, full}, {all, low_preference}}) {
        SCOPED_TRACE(model::to_string(rule));
        engine_ = {};
        configure(rule);
        EXPECT_FALSE(web().has_results);
        say("10.0.0.1:80", true);
        EXPECT_FALSE(web().has_results);
        say("10.0.0.2:80", true);
        EXPECT_TRUE(web().has_results);
        EXPECT_EQ(web().preference, full);
        say("10.0.0.1:80", false);
        EXPECT_EQ(web().preference, with_one);
        say("10.0.0.2:80", false);
        EXPECT_EQ(web().preference, withdrawn);
    }
}

}  // namespace
}  // namespace lvs::director
