// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/io/status_publisher.hpp"

#include <gtest/gtest.h>

namespace lvs::director {
namespace {

using namespace std::chrono_literals;

constexpr bool kWaits = true;

TEST(PublishTimes, ABurstOfChangesIsShownOnce) {
    PublishTimes times;
    EXPECT_EQ(times.on_change(!kWaits), PublishTimes::kSoon);
    EXPECT_EQ(times.on_change(!kWaits), std::nullopt);
    EXPECT_EQ(times.on_change(kWaits), std::nullopt);
    times.on_shown(Time(1s));
    EXPECT_EQ(times.on_change(!kWaits), PublishTimes::kSoon);
}

TEST(PublishTimes, AtTheStartTheKernelComesFirst) {
    PublishTimes times;
    EXPECT_EQ(times.on_change(kWaits), PublishTimes::kFirst);
    EXPECT_EQ(times.on_change(kWaits), std::nullopt);
    EXPECT_EQ(times.on_change(!kWaits), PublishTimes::kSoon) << "its table is written: no reason to wait any longer";
    times.on_shown(Time(1s));
    EXPECT_EQ(times.on_change(kWaits), PublishTimes::kSoon) << "something is shown already, so it is kept up to date";
}

TEST(PublishTimes, WhoAsksSoonAgainGetsTheSame) {
    PublishTimes times;
    EXPECT_FALSE(times.is_fresh(Time(10s)));
    times.on_shown(Time(10s), 400ms);
    EXPECT_TRUE(times.is_fresh(Time(12s) - 1ns));
    EXPECT_FALSE(times.is_fresh(Time(12s)));
    times.on_shown(Time(20s), 400ms);
    times.expire();
    EXPECT_FALSE(times.is_fresh(Time(20s)));
}

TEST(StatusLine, CountsMastersAndServersAndNamesAFailure) {
    status::Snapshot snapshot;
    snapshot.daemon.config.last_ok = true;
    snapshot.routers.emplace_back().instances.resize(2);
    snapshot.routers.front().instances.front().state = status::RouterState::master;
    auto& service = snapshot.services.emplace_back();
    service.servers_up = 2;
    service.servers_total = 3;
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
