// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/handoff/handoff_writer.hpp"

#include <gtest/gtest.h>

namespace lvs::director {
namespace {

class HandoffWriterTest : public testing::Test {
protected:
    Time now{std::chrono::hours(1)};
    cluster::ReplicatedSet orders{1};
    HandoffWriter writer{{}, true, orders};
    Effects out;
};

TEST_F(HandoffWriterTest, OnlyAChangeGetsANewSerialNumber) {
    for (int step = 0; step < 2; ++step) {
        writer.set(&Handoff::has_left, true);
        writer.set(&Handoff::held, {"web"});
        writer.update(now, out);
        EXPECT_EQ(writer->serial, 1U);
    }
}

TEST_F(HandoffWriterTest, OrdersAreStoredOnlyByAWriteThatWorks) {
    orders.add(now, cluster::Confirmation{1});
    writer.update(now, out);
    EXPECT_FALSE(writer.on_stored(now, {1, "no space"}, out));
    EXPECT_EQ(writer.deadline(), now + kStoreRetry);
    writer.update(now + kStoreRetry, out);
    ASSERT_EQ(writer->serial, 2U);
    EXPECT_EQ(writer.on_stored(now + kStoreRetry, {2, ""}, out), orders.version());
    EXPECT_EQ(writer.generation(), 2U) << "the alert has come and gone";
}

TEST_F(HandoffWriterTest, ANewServiceWaitsForASilentDiskOnlyUntilTheDeadline) {
    writer.own(now, ipvs::FwmarkKey{Family::ipv4, 1});
    writer.update(now, out);
    EXPECT_TRUE(writer.take_released(now).empty());
    EXPECT_EQ(writer.take_released(writer.deadline().value()).size(), 1U);
}

}  // namespace
}  // namespace lvs::director
