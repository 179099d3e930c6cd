// SPDX-License-Identifier: GPL-2.0-or-later
//
// A machine that resumes the role of another, and one whose adverts somebody else repeats.
#include <array>
#include <random>

#include "tests/unit/vrrp/bench.hpp"

namespace lvs::vrrp {
namespace {

// Replaces the machine of the bench after `gap`.
EffectList restart(Bench& bench, Duration gap, bool held = false) {
    const auto role = bench.machine.role();
    bench.machine = Machine(bench.machine.config());
    bench.now += gap;
    if (held) bench.give(Hold{});
    Effects effects;
    bench.machine.resume(bench.now, bench.own, role, effects);
    return {effects.begin(), effects.end()};
}

TEST(Restart, APenaltyGoesOnInSilenceAndEndsIfNoVetoConfirmsIt) {
    const auto is_announcement = [](const Effect& each) { return std::holds_alternative<Announce>(each); };
    Bench bench;
    bench.make_master();
    bench.give(Veto{.takes_penalty = true});

    EXPECT_TRUE(std::ranges::none_of(restart(bench, 100ms), is_announcement));
    EXPECT_TRUE(std::ranges::none_of(bench.pass(kRestartVeto - 1s), is_announcement));
    EXPECT_LE(bench.machine.priority().value(), kMaxPenalizedPriority);

    EXPECT_TRUE(std::ranges::any_of(bench.pass(3s), is_announcement));
    EXPECT_EQ(bench.machine.priority(), bench.machine.config().priority);
}

TEST(Restart, AMasterStaysMasterAndSpeaksAtOnce) {
    Config config;
    config.startup_delay = 30s;
    Bench bench(config);
    bench.make_master();
    EXPECT_EQ(restart(bench, 1s), (EffectList{SendAdvert{100}, AddAddresses{}, Announce{},
                                              StateChanged{State::initialize, State::master, Reason::resumed}}));
    EXPECT_EQ(bench.machine.counters().became_master, 1U);
}

TEST(Restart, AMasterThatWasSilentForTooLongListensFirst) {
    Bench bench;
    bench.make_master();
    EXPECT_EQ(restart(bench, 3001ms), (EffectList{StateChanged{State::initialize, State::backup, Reason::stalled}}));
}

TEST(Restart, AHeldRouterDoesNotResumeAsMaster) {
    Bench bench;
    bench.make_master();
    EXPECT_EQ(count_adverts(restart(bench, 0s, true)), 0);
    EXPECT_EQ(bench.state(), State::backup);
}

TEST(Restart, AFailoverOfTheOperatorLasts) {
    Bench bench;
    bench.make_master();
    bench.give(Failover{});
    bench.receive(50, bench.lower);
    restart(bench, 1s);
    for (int i = 0; i < 10; ++i) {
        bench.pass(1s);
        bench.receive(50, bench.lower);
    }
    EXPECT_EQ(bench.state(), State::backup);
}

TEST(Restart, AStallCountsFromTheLastAdvertOfAnybody) {
    for (const auto& [silence, state] : {std::pair(2s, State::master), std::pair(4s, State::backup)}) {
        Bench bench;
        bench.make_master();
        bench.now += 9s;
        bench.machine.note_advert(bench.now - silence);
        bench.run();
        EXPECT_EQ(bench.state(), state);
    }
}

// Two routers without preemption on a wire without loss. In steps of 10 ms, either one can end and resume later.
class RestartHistory {
public:
    explicit RestartHistory(unsigned seed) : random_(seed) {
        for (std::size_t i = 0; i < 2; ++i) {
            auto config = Bench::with_priority(static_cast<int>(1 + random_() % 254));
            config.interval = kInterval;
            config.preempt = false;
            routers_[i].machine = Machine(config);
        }
        routers_[1].own = routers_[1].higher;
        routers_[0].start();
        for (int step = 0; step < 100; ++step)
            go_on(step == 50);
    }

    // Returns how often the master changed. Never may both be master for longer than a step.
    int run(int longest_gap) {
        int changes = 0, both = 0;
        for (int step = 0; step < 400; ++step) {
            const auto which = random_() % 2;
            if (away_[which] == 0 && random_() % 40 == 0) leave(which, longest_gap);
            changes += go_on(false);
            both = is_master(0) && is_master(1) ? both + 1 : 0;
            EXPECT_LE(both, 1);
        }
        return changes;
    }

private:
    static constexpr Duration kStep = 10ms, kInterval = 100ms;

    [[nodiscard]] bool is_master(std::size_t i) const { return away_[i] == 0 && routers_[i].state() == State::master; }

    void leave(std::size_t which, int longest_gap) {
        if (random_() % 2 == 0) {  // otherwise a crash
            Effects effects;
            routers_[which].machine.detach(routers_[which].now, effects);
            deliver(which, {effects.begin(), effects.end()});
        }
        away_[which] = 1 + static_cast<int>(random_() % static_cast<unsigned>(longest_gap));
    }

    int go_on(bool second_starts) {
        if (second_starts) routers_[1].start();
        int changes = 0;
        for (auto& router : routers_)
            router.now += kStep;
        for (std::size_t i = 0; i < 2; ++i)
            if (away_[i] == 0)
                changes += deliver(i, routers_[i].run());
            else if (--away_[i] == 0)
                changes += deliver(i, restart(routers_[i], 0s));
        return changes;
    }

    int deliver(std::size_t from, const EffectList& effects) {
        int changes = 0;
        for (const auto& effect : effects) {
            const auto* change = std::get_if<StateChanged>(&effect);
            changes += change != nullptr && change->reason != Reason::resumed;
            if (const auto* advert = std::get_if<SendAdvert>(&effect); advert != nullptr && away_[1 - from] == 0)
                changes +=
                    deliver(1 - from, routers_[1 - from].receive(advert->priority, routers_[from].own, kInterval));
        }
        return changes;
    }

    std::mt19937 random_;
    std::array<Bench, 2> routers_;
    std::array<int, 2> away_{};  // steps
};

TEST(Restart, GapsBelowTwoIntervalsChangeNoRole) {
    for (unsigned seed = 1; seed <= 2000; ++seed)
        ASSERT_EQ(RestartHistory(seed).run(19), 0) << "seed " << seed;
}

TEST(Restart, LongGapsChangeRolesButLeaveOneMaster) {
    int changes = 0;
    for (unsigned seed = 1; seed <= 2000; ++seed) {
        changes += RestartHistory(seed).run(80);
        ASSERT_FALSE(HasFailure()) << "seed " << seed;
    }
    EXPECT_GT(changes, 1000);
}

}  // namespace
}  // namespace lvs::vrrp
