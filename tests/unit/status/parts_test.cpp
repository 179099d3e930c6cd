// SPDX-License-Identifier: GPL-2.0-or-later
//
// The daemon's knowledge of its parts: the processes that run checks, the checks, the kernel's IPVS.
#include <gtest/gtest.h>
#include <unistd.h>

#include "lvsd/balancing/health/io/checker_status.hpp"
#include "lvsd/balancing/health/named_checks.hpp"
#include "lvsd/balancing/table/kernel_status.hpp"

namespace lvs::director {
namespace {

using namespace std::chrono_literals;

TEST(CheckerStatus, AddsUpHeartbeatsAndKeepsTheWorstLag) {
    CheckerStatus status;
    metrics::Stats stats;
    status.on_heartbeat(0, 2, {.lag_p99 = 5ms, .lag_max = 9ms, .started = 10, .running = 1}, stats);
    status.on_heartbeat(1, 2, {.lag_p99 = 7ms, .lag_max = 8ms, .started = 20, .unchecked = 3, .running = 2}, stats);
    EXPECT_EQ(stats.checks_started, 30U);
    EXPECT_EQ(stats.checks_unchecked, 3U);
    EXPECT_EQ(stats.check_lag.p99, 7ms);
    EXPECT_EQ(stats.check_lag.max, 9ms);
    EXPECT_EQ(stats.check_lag.running, 3U);
    status.on_heartbeat(0, 1, {.running = 1}, stats);  // after a reload there is one
    EXPECT_EQ(stats.check_lag.max, 0ms);
    EXPECT_EQ(stats.check_lag.running, 1U);
}

TEST(CheckerStatus, RunsWhenAllWorkersDo) {
    CheckerStatus status;
    EXPECT_FALSE(status.is_started());
    status.on_start({});
    EXPECT_TRUE(status.is_started());
    status.on_worker(true, false, {});
    EXPECT_EQ(status.measure(2, 1, {}).state, status::CheckerState::starting);
    status.on_worker(true, true, {});
    EXPECT_EQ(status.measure(2, 2, {}).state, status::CheckerState::running);
    status.on_worker(false, false, {});
    const auto& lost = status.measure(2, 1, {::getpid()});
    EXPECT_EQ(lost.state, status::CheckerState::lost);
    EXPECT_EQ(lost.restarts, 1U);
    EXPECT_EQ(lost.pid, static_cast<std::uint32_t>(::getpid()));
    EXPECT_GT(lost.memory, 0U);
}

engine::CheckWanted wanted(std::uint32_t id, const char* kind) {
    engine::CheckWanted out;
    out.id = engine::CheckId{id};
    out.check.edit().kind = kind;
    out.target = *parse_endpoint("10.0.0.1:80");
    return out;
}

TEST(NamedChecks, ATransitionIsToldOnceAndAReloadForgetsNothing) {
    NamedChecks checks;
    checks.put(wanted(7, "http"));
    checkers::Transition down;
    down.id = checkers::CheckId{7};
    down.state = model::Health::down;
    EXPECT_TRUE(checks.on_transition(down));
    EXPECT_FALSE(checks.on_transition(down));
    checks.put(wanted(7, "http"));
    checks.put(wanted(8, "tcp"));
    EXPECT_FALSE(checks.on_transition(down)) << "the check stayed";
    ASSERT_NE(checks.kind(checkers::CheckId{8}), nullptr);
    EXPECT_EQ(*checks.kind(checkers::CheckId{8}), "tcp");
    checks.drop(checkers::CheckId{7});
    EXPECT_EQ(checks.kind(checkers::CheckId{7}), nullptr);
    down.state = model::Health::up;
    EXPECT_FALSE(checks.on_transition(down)) << "a result may cross a reload";
}

TEST(KernelStatus, KnowsAFailureUntilItIsOver) {
    KernelStatus status;
    metrics::Stats stats;
    const auto on = [&](const ipvs::ReconcileEvent& event) { return status.on_event(event, {}, {}, stats).size(); };
    EXPECT_EQ(on(ipvs::Applied{.commands = 3, .took = 2ms}), 1U);
    EXPECT_TRUE(status.wants_version(ipvs::Applied{}));
    EXPECT_TRUE(status.wants_version(ipvs::TableRead{})) << "nothing is applied if the table is right at the start";
    EXPECT_FALSE(status.wants_version(ipvs::Drifted{}));
    status.on_version(true, 0x010203);
    EXPECT_EQ(status.status().version, "1.2.3");
    EXPECT_FALSE(status.wants_version(ipvs::Applied{}));
    ipvs::Failed failure;
    failure.error = Error{std::make_error_code(std::errc::no_such_device), "x"};
    EXPECT_GE(on(failure), 1U);
    EXPECT_EQ(on(failure), 0U) << "an error that lasts is told once";
    EXPECT_TRUE(status.has_failed());
    EXPECT_EQ(on(ipvs::Recovered{}), 1U);
    EXPECT_FALSE(status.has_failed());
    EXPECT_TRUE(status.wants_version(ipvs::Recovered{})) << "it may be another module now";
    EXPECT_EQ(stats.commands, 3U);
    EXPECT_EQ(stats.apply_failures, 2U);
    EXPECT_EQ(on(failure), 1U) << "it has come back";
}

TEST(RepeatedDrift, BeginsWithTheSecondRepairAndEndsWhenTheTableIsLeftAlone) {
    RepeatedDrift drift;
    const ipvs::Drifted drifted{std::vector<ipvs::Command>(1)};
    drift.on_drift(drifted, Time(1min), 10s);
    EXPECT_EQ(drift.last_repair(Time(1min)), "");
    drift.on_drift(drifted, Time(12min), 10s);
    EXPECT_EQ(drift.last_repair(Time(12min)), "") << "the first one is too long ago";
    drift.on_drift(drifted, Time(20min), 10s);
    EXPECT_EQ(drift.last_repair(Time(22min - 1s)), ipvs::to_string(drifted.repairs.front()));
    EXPECT_EQ(drift.last_repair(Time(22min)), "");
    drift.on_drift(drifted, Time(40min), 20min);
    EXPECT_NE(drift.last_repair(Time(61min)), "") << "rare comparisons find the drift rarely";
}

TEST(KernelStatus, TellsOfRefusedConnectionsNowAndThen) {
    KernelStatus status;
    const auto at = [](int minutes) { return Time(std::chrono::minutes(minutes)); };
    const auto wall = [](int minutes) { return status::WallTime(std::chrono::minutes(minutes)); };
    const auto reported = [&](std::uint64_t refused, int minute) {
        const auto event = status.on_limits({.connections = 5, .max = 5, .refused = refused}, at(minute), wall(minute));
        return event ? event->details.at(0).second : "";
    };
    EXPECT_EQ(reported(7, 1), "") << "that was before";
    EXPECT_EQ(status.status().limit.last_refused, status::WallTime{});
    EXPECT_EQ(reported(9, 2), "2");
    EXPECT_EQ(reported(12, 3), "") << "too soon";
    EXPECT_EQ(status.status().limit.last_refused, wall(3));
    EXPECT_EQ(reported(12, 12), "3") << "nothing is lost";
    EXPECT_EQ(reported(12, 40), "");
    EXPECT_EQ(reported(4, 50), "4") << "a module that was loaded anew counts from 0";
    EXPECT_EQ(status.status().limit.last_refused, wall(50));
    EXPECT_EQ(status.status().limit.refused, 4U);
}

}  // namespace
}  // namespace lvs::director
