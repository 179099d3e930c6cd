// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/commands/replies.hpp"

#include <gtest/gtest.h>

#include "tests/unit/balancing/engine/builder.hpp"

namespace lvs::director {
namespace {

using namespace std::chrono_literals;

engine::Engine two_services() {
    engine::Engine engine;
    engine::Changes changes;
    engine.configure(Time{},
                     engine::config_of(
                         {engine::service("web", "192.0.2.10:80",
                                          {engine::server("10.0.0.1:80", 1, {}), engine::server("10.0.0.2:80", 1, {})}),
                          engine::service("tls", "192.0.2.10:443", {engine::server("10.0.0.1:443", 1, {})})}),
                     changes);
    return engine;
}

TEST(ServersNamed, ByServiceAddressAndPort) {
    const auto engine = two_services();
    const auto count = [&](const char* target) { return servers_named(engine, target).size(); };
    EXPECT_EQ(count("web/10.0.0.1:80"), 1U);
    EXPECT_EQ(count("10.0.0.1"), 2U) << "of every service, whatever its port";
    EXPECT_EQ(count("10.0.0.1:443"), 1U);
    EXPECT_EQ(count("web/10.0.0.1:443"), 0U);
    EXPECT_EQ(count("web/web-1"), 0U);
}

TEST(ServersNamed, FindsAnOverrideWhoseServerIsGone) {
    auto engine = two_services();
    engine::Changes changes;
    const engine::ServerId gone{"web", *parse_endpoint("10.0.0.9:80")};
    engine.set_admin(Time{}, gone, engine::AdminOverride{}, changes);
    EXPECT_EQ(servers_named(engine, "web/10.0.0.9:80"), std::vector{gone});
    EXPECT_TRUE(servers_named(engine, "web/10.0.0.9").empty());
}

TEST(OverrideRequest, IsWhatTheActionSays) {
    dbus::OverrideServer command;
    command.action = dbus::ServerAction::drain;
    command.timeout = 30s;
    command.expires = 60s;
    const auto drain = override_request(Time(100s), command);
    ASSERT_TRUE(drain && drain->admin);
    EXPECT_EQ(drain->admin->deadline, Time(130s));
    EXPECT_EQ(drain->admin->expires, Time(160s));
    command.action = dbus::ServerAction::enable;
    const auto enable = override_request(Time(100s), command);
    ASSERT_TRUE(enable);
    EXPECT_FALSE(enable->is_weight);
    EXPECT_FALSE(enable->admin);
    command.action = dbus::ServerAction::weight;
    command.weight = 65'536;
    EXPECT_EQ(override_request(Time{}, command).error().error, ErrorName::invalid_argument);
    command.weight = 5;
    EXPECT_EQ(override_request(Time{}, command)->weight->weight, Weight::of(5));
    command.action = dbus::ServerAction::reset_weight;
    EXPECT_TRUE(override_request(Time{}, command)->is_weight);
    EXPECT_FALSE(override_request(Time{}, command)->weight);
}

}  // namespace
}  // namespace lvs::director
