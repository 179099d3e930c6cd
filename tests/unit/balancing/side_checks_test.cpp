// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/health/side_checks.hpp"

#include "tests/unit/director/rig.hpp"

namespace lvs::director {
namespace {

TEST(SideChecks, ABlockOfTheClientsAddressIsAProblemUntilItEnds) {
    auto config =
        parsed(
            "[virtual_service.db]\naddress = '192.0.2.10:3306'\nforward = 'fullnat'\nservers = ['192.0.2.11']\n"
            "check = { kind = 'mysql', role = 'replica', max_lag = '5s' }\n")
            .config.value();
    const auto source = *IpAddress::parse("192.0.2.10");
    config.services[0].servers[0].sources = {source};
    engine::Engine engine;
    engine::Changes changes;
    engine.configure(Time{}, config, changes);
    SideChecks sources;
    const auto details = [&sources] {
        status::Problems problems;
        sources.add_problems(problems);
        return problems.empty() ? "" : problems[0].detail;
    };

    const auto checks = sources.configure(engine, {});
    ASSERT_EQ(checks.size(), 1U);
    EXPECT_EQ(checks[0].check->source, source);
    EXPECT_TRUE(checkers::validate({*checks[0].check, checks[0].id, checks[0].target}));
    engine.on_verdict(Time{}, checks[0].id, {false, "blocked"}, changes);
    EXPECT_EQ(engine.service("db")->servers[0].state, engine::ServerState::starting);
    EXPECT_FALSE(sources.on_run(engine.checks().at(0).id, model::ServerCondition::blocked));
    EXPECT_TRUE(sources.on_run(checks[0].id, model::ServerCondition::blocked));
    EXPECT_EQ(sources.configure(engine, {}).at(0).id, checks[0].id);
    EXPECT_EQ(details(), "192.0.2.11:3306 has blocked 192.0.2.10 (error 1129)");
    sources.on_run(checks[0].id, model::ServerCondition::fine);
    EXPECT_EQ(details(), "");
}

}  // namespace
}  // namespace lvs::director
