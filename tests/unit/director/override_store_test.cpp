// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/override_store.hpp"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace lvs::director {
namespace {

class LastingOrdersTest : public testing::Test {
protected:
    LastingOrdersTest() {
        config_.sync_groups.emplace_back().routers = {"outside", "inside"};
        std::filesystem::remove(path_);
    }
    ~LastingOrdersTest() override { std::filesystem::remove(path_); }

    std::string path_ = testing::TempDir() + "lvsd-orders." + std::to_string(::getpid());
    asio::io_context loop_;
    model::Config config_;
    engine::Engine engine_;
};

TEST_F(LastingOrdersTest, AGroupIsHeldAndReleasedAsOne) {
    LastingOrders orders(loop_, path_);
    EXPECT_TRUE(orders.hold(config_, "inside"));
    EXPECT_EQ(orders.held(), (std::set<std::string>{"inside", "outside"}));
    EXPECT_FALSE(orders.hold(config_, "outside"));
    EXPECT_TRUE(orders.hold(config_, "alone"));
    EXPECT_TRUE(orders.release(config_, "outside"));
    EXPECT_EQ(orders.held(), std::set<std::string>{"alone"});
    EXPECT_FALSE(orders.release(config_, "outside"));
}

TEST_F(LastingOrdersTest, SurviveARestart) {
    engine::Changes changes;
    const engine::ServerId server{"web", *parse_endpoint("10.0.0.1:80")};
    engine_.set_admin(Time{}, server, engine::AdminOverride{engine::Admin::maintenance, "disk", {}, {}}, changes);
    LastingOrders before(loop_, path_);
    before.hold(config_, "alone");
    bool is_stored = false;
    before.store(engine_, [&is_stored](const Result<void>& result) { is_stored = result.has_value(); });
    loop_.run();
    ASSERT_TRUE(is_stored);

    LastingOrders after(loop_, path_);
    engine::Engine engine;
    ASSERT_TRUE(after.load(engine));
    EXPECT_EQ(after.held(), std::set<std::string>{"alone"});
    ASSERT_TRUE(engine.overrides().contains(server));
    EXPECT_EQ(engine.overrides().at(server).admin->reason, "disk");
}

TEST_F(LastingOrdersTest, NoFileIsNoOrderAndABrokenOneIsAnError) {
    LastingOrders orders(loop_, path_);
    EXPECT_TRUE(orders.load(engine_));
    EXPECT_TRUE(orders.held().empty());
    std::ofstream(path_) << "this is no such file\n";
    EXPECT_FALSE(orders.load(engine_));
}

}  // namespace
}  // namespace lvs::director
