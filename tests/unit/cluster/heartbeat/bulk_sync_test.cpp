// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/heartbeat/bulk_sync.hpp"

#include <gtest/gtest.h>

#include <random>

namespace lvs::heartbeat {
namespace {

// A master and two joiners. Reports are lost, jobs take any time, records are lost, and the master can die.
class Joining {
public:
    explicit Joining(unsigned seed) : random_(seed), dies_at_(random_() % 4 == 0 ? random_() % 50 : kSteps) {
        nodes_[0].machine.end();
        nodes_[0].has = kAll;
        for (auto& node : nodes_)
            node.others[0].last_report.masters = 1;
    }

    void run() {
        for (unsigned step = 0; step < kSteps; ++step)
            for (std::size_t i = step < dies_at_ ? 0 : 1; i < nodes_.size(); ++i) {
                if (step >= dies_at_) nodes_[i].others[0].state = PeerState::gone;
                turn(i, step);
            }
        for (const auto& node : std::span(nodes_).subspan(1)) {
            ASSERT_TRUE(node.machine.has_ended());
            const auto& outcome = node.machine.outcome();
            const bool is_whole = outcome && outcome->is_whole();
            ASSERT_TRUE(!is_whole || node.has == kAll);
            ASSERT_TRUE(is_whole || dies_at_ < kSteps) << "it gave up";
        }
        ASSERT_LE(tellings_, 2 + nodes_[1].losses + nodes_[2].losses);
    }

private:
    static constexpr unsigned kSteps = 400;
    static constexpr std::uint32_t kAll = 100, kMaxLosses = 5;
    struct Node {
        BulkSync machine;
        std::vector<Member> others = std::vector<Member>(3);
        BulkSync::Job job = BulkSync::Job::none;
        std::uint32_t has = 0, losses = 0;
    };

    void turn(std::size_t i, unsigned step) {
        auto& node = nodes_[i];
        const Time now(step * std::chrono::milliseconds(50));
        if (random_() % 4 == 0) node.machine.begin(now);
        if (const auto job = node.machine.update(now, true, i == 0, node.others); job != BulkSync::Job::none) {
            EXPECT_EQ(std::exchange(node.job, job), BulkSync::Job::none);
            EXPECT_EQ(job == BulkSync::Job::send, i == 0);
        }
        if (node.job != BulkSync::Job::none && random_() % 3 == 0) {
            if (std::exchange(node.job, BulkSync::Job::none) == BulkSync::Job::send) send();
            node.machine.on_done(node.has);
        }
        for (auto& other : nodes_)
            if (&other != &node && (step == 0 || random_() % 3 != 0))
                other.others[i].last_report.conn_sync = node.machine.sync_state();
    }

    void send() {
        ++tellings_;
        for (auto& node : std::span(nodes_).subspan(1))
            random_() % 2 == 0 || node.losses == kMaxLosses ? node.has = kAll : ++node.losses;
    }

    std::mt19937 random_;
    std::size_t dies_at_, tellings_ = 0;
    std::array<Node, 3> nodes_{Node{BulkSync(100)}, Node{BulkSync(200)}, Node{BulkSync(300)}};
};

TEST(BulkSync, RandomHistories) {
    for (unsigned seed = 0; seed < 2000 && !HasFailure(); ++seed) {
        SCOPED_TRACE(seed);
        Joining(seed).run();
    }
}

TEST(BulkSync, APendingHandshakeDelaysTheStartForALimitedTime) {
    BulkSync joiner(1);
    joiner.begin(Time{});
    joiner.set_handshake(true);
    (void)joiner.update(Time(2 * BulkSync::kListen), true, false, {});
    EXPECT_FALSE(joiner.has_ended());
    (void)joiner.update(Time(BulkSync::kListenInHandshake), true, false, {});
    EXPECT_TRUE(joiner.has_ended());
}

TEST(BulkSync, TheJoinerWaitsForASlowMasterUntilItIsMasterItself) {
    std::vector<Member> others(1);
    others[0].last_report.masters = 1;
    others[0].last_report.conn_sync.is_on = true;
    BulkSync joiner(1);
    joiner.begin(Time{});

    const Time later(std::chrono::hours(1));
    (void)joiner.update(later, true, false, others);
    EXPECT_TRUE(joiner.is_joining());

    (void)joiner.update(later, true, true, others);
    EXPECT_TRUE(joiner.has_ended());
}

TEST(BulkSync, TheJoinerDoesNotWaitForAMasterThatNoLongerHearsIt) {
    std::vector<Member> others(1);
    auto& master = others[0];
    master.last_report.masters = 1;
    master.last_report.conn_sync.is_on = true;
    master.paths = {{{}, "eth0"}, {{}, "eth1"}};
    BulkSync joiner(1);
    joiner.begin(Time{});

    master.lost = {"eth0"};
    (void)joiner.update(Time(BulkSync::kListen), true, false, others);
    EXPECT_FALSE(joiner.has_ended());

    master.lost = {"eth0", "eth1"};
    (void)joiner.update(Time(BulkSync::kListen), true, false, others);
    EXPECT_TRUE(joiner.has_ended());
}

TEST(SpotCheck, EveryDirectorThatCouldTakeOverMustHaveTheSamples) {
    using enum SpotCheckResult::Kind;
    const SpotCheck own{.asks = 5, .samples = {11, 22, 33}};
    std::vector<Member> others(1);
    auto& said = others[0].last_report;
    EXPECT_EQ(result_of(own, others).kind, unsynchronised) << "it has no virtual router";
    said.routers = 1;
    EXPECT_EQ(result_of(own, others).kind, unsynchronised);
    said.conn_sync.is_on = true;
    said.spot_check = SpotCheck{.answers = 4};
    EXPECT_EQ(result_of(own, others).kind, waiting);
    said.spot_check = SpotCheck{.answers = 5, .missing = 0b101};
    EXPECT_EQ(result_of(own, others).missing, (std::vector<std::uint32_t>{11, 33}));
    said.spot_check.missing = 0;
    EXPECT_EQ(result_of(own, others).kind, complete);
}

TEST(SpotCheck, EachQuestionIsAnsweredOnce) {
    std::vector<Member> others(2);
    others[0].last_report.spot_check = SpotCheck{.asks = 5};
    EXPECT_EQ(next_question({}, others)->asks, 5U);
    others[1].last_report.spot_check = SpotCheck{.asks = 6};
    EXPECT_EQ(next_question({.answers = 5}, others), nullptr);
    others[0].last_report.spot_check.asks = 0;
    EXPECT_EQ(next_question({.answers = 5}, others)->asks, 6U);
}

}  // namespace
}  // namespace lvs::heartbeat
