// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/io/status_publisher.hpp"

#include <gtest/gtest.h>

namespace lvs::director {
namespace {

using namespace std::chrono_literals;

constexpr bool kWaits = true;
constexpr Time kShown(10s);

TEST(PublishTimes, ABurstOfChangesIsShownOnce) {
    PublishTimes times;
    EXPECT_EQ(times.on_change(kShown, !kWaits), PublishTimes::kSoon);
    EXPECT_EQ(times.on_change(kShown, !kWaits), std::nullopt);
    EXPECT_EQ(times.on_change(kShown, kWaits), std::nullopt);
    times.on_shown(Time(1s));
    EXPECT_EQ(times.on_change(kShown, !kWaits), PublishTimes::kSoon);
}

TEST(PublishTimes, AtTheStartTheKernelComesFirst) {
    PublishTimes times;
    EXPECT_EQ(times.on_change(kShown, kWaits), PublishTimes::kFirst);
    EXPECT_EQ(times.on_change(kShown, kWaits), std::nullopt);
    EXPECT_EQ(times.on_change(kShown, !kWaits), PublishTimes::kSoon)
        << "its table is written: no reason to wait any longer";
    times.on_shown(Time(1s));
    EXPECT_EQ(times.on_change(kShown, kWaits), PublishTimes::kSoon)
        << "something is shown already, so it is kept up to date";
}

TEST(PublishTimes, AnExpensiveSnapshotLeavesTimeForOtherWork) {
    PublishTimes times;
    times.on_shown(kShown, 40ms);
    EXPECT_EQ(times.on_change(kShown + 50ms, !kWaits), 150ms);
    times.on_shown(kShown, 40ms);
    EXPECT_EQ(times.on_change(kShown + 1s, !kWaits), PublishTimes::kSoon);
}

TEST(StatusLine, CountsMastersAndServersAndNamesAFailure) {
    status::Snapshot snapshot;
    snapshot.daemon.config.last_ok = true;
    snapshot.routers.emplace_back().instances.resize(2);
    snapshot.routers.front().instances.front().state = status::RouterState::master;
    snapshot.services.push_back({});
    snapshot.daemon.totals = {.servers = 3, .servers_up = 2};
    EXPECT_EQ(status_line(snapshot), "Master of 1/2 virtual routers, 2/3 servers up in 1 services");
    snapshot.daemon.ipvs.last_error = "no module";
    snapshot.daemon.config.last_ok = false;
    snapshot.daemon.config.last_error = "line 3";
    EXPECT_EQ(status_line(snapshot),
              "Master of 1/2 virtual routers, 2/3 servers up in 1 services; IPVS: no module; "
              "last reload refused: line 3");
    snapshot.daemon.ipvs.last_error.clear();
    snapshot.daemon.config.changed = status::WallTime(std::chrono::seconds(1));
    snapshot.daemon.config.changed_error = "line 4";
    EXPECT_TRUE(status_line(snapshot).ends_with("; a restart would fail: line 4"));
    snapshot.daemon.config.changed_error.clear();
    snapshot.daemon.config.last_ok = true;
    EXPECT_TRUE(status_line(snapshot).ends_with("; the configuration on disk is not loaded"));
}

}  // namespace
}  // namespace lvs::director
