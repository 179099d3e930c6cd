// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/override_store.hpp"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace lvs::director {
namespace {

class OverrideStoreTest : public testing::Test {
protected:
    OverrideStoreTest() {
        config_.sync_groups.emplace_back().routers = {"outside", "inside"};
        std::filesystem::remove(path_);
    }
    ~OverrideStoreTest() override { std::filesystem::remove(path_); }

    std::string path_ = testing::TempDir() + "lvsd-orders." + std::to_string(::getpid());
    asio::io_context loop_;
    model::Config config_;
    engine::Engine engine_;
};

TEST_F(OverrideStoreTest, AGroupIsHeldAndReleasedAsOne) {
    OverrideStore store(loop_, path_);
    EXPECT_TRUE(store.hold(config_, "inside"));
    EXPECT_EQ(store.held(), (std::set<std::string>{"inside", "outside"}));
    EXPECT_FALSE(store.hold(config_, "outside"));
    EXPECT_TRUE(store.hold(config_, "alone"));
    EXPECT_TRUE(store.release(config_, "outside"));
    EXPECT_EQ(store.held(), std::set<std::string>{"alone"});
    EXPECT_FALSE(store.release(config_, "outside"));
}

TEST_F(OverrideStoreTest, SurviveARestart) {
    engine::Changes changes;
    const engine::ServerId server{"web", *parse_endpoint("10.0.0.1:80")};
    engine_.set_admin(Time{}, server, engine::AdminOverride{engine::Admin::maintenance, "disk", {}, {}}, changes);
    OverrideStore before(loop_, path_);
    before.hold(config_, "alone");
    bool is_stored = false;
    before.store(engine_, [&is_stored](const Result<void>& result) { is_stored = result.has_value(); });
    loop_.run();
    ASSERT_TRUE(is_stored);

    OverrideStore after(loop_, path_);
    engine::Engine engine;
    ASSERT_TRUE(after.load(engine));
    EXPECT_EQ(after.held(), std::set<std::string>{"alone"});
    ASSERT_TRUE(engine.overrides().contains(server));
    EXPECT_EQ(engine.overrides().at(server).admin->reason, "disk");
}

TEST_F(OverrideStoreTest, NoFileIsNoOrderAndABrokenOneIsAnError) {
    OverrideStore store(loop_, path_);
    EXPECT_TRUE(store.load(engine_));
    EXPECT_TRUE(store.held().empty());
    std::ofstream(path_) << "this is no such file\n";
    EXPECT_FALSE(store.load(engine_));
}

}  // namespace
}  // namespace lvs::director
