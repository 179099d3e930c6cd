// SPDX-License-Identifier: GPL-2.0-or-later
//
// Changes of the role, donors, obstacles, and the sessions of servers that fail.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/balancing/engine/builder.hpp"

namespace lvs::engine {
namespace {

class Found : public testing::Test {
protected:
    using Is = model::ServerCondition;
    using Says = model::ReportedRole;
    static constexpr const char *kOnFirst = "10.0.0.1:80=1", *kOnSecond = "10.0.0.2:80=1";

    Found() {
        of.select = model::Select::one;
        of.on_failure = model::OnFailure::remove;
    }
    void configure(const std::string& role = "") {
        for (auto& each : of.servers)
            if (!role.empty()) each.checks.edit(0).params["role"] = role;
        engine.configure(now, config_of({of}), changes);
    }
    void start() {
        configure();
        finds(0, true, {});
        finds(1, true, {});
    }
    void start_with_roles() {
        configure("primary");
        finds(0, true, {Is::fine, Says::primary}, Role::primary);
        finds(1, false, {Is::fine, Says::replica}, Role::other);
    }
    [[nodiscard]] const ServiceStatus& status() const { return *engine.service("db"); }
    [[nodiscard]] CheckId id(std::size_t i) const { return status().servers.at(i).checks.front(); }
    [[nodiscard]] std::string table() const { return dests(engine, kVip); }
    void finds(std::size_t i, bool up, model::Finding finding, Role role = Role::unknown) {
        now += std::chrono::milliseconds(1);
        engine.on_verdict(now, id(i), {up, "why", {}, false, role, finding}, changes);
    }
    void runs(std::size_t i, bool passed, int seconds_later = 1) {
        now += std::chrono::seconds(seconds_later);
        engine.on_run(now, id(i), {now, passed}, changes);
    }

    model::VirtualService of = service("db", kVip, {server("10.0.0.1:80"), server("10.0.0.2:80")});
    Engine engine;
    Changes changes;
    Time now{std::chrono::hours(1)};
};

TEST_F(Found, ADenialAndAClaimSwitchAtOnce) {
    start_with_roles();
    finds(0, true, {Is::fine, Says::not_primary});
    EXPECT_EQ(table(), kOnFirst);
    EXPECT_THAT(engine.take_urgent_checks(), testing::ElementsAre(id(1)));
    finds(1, false, {Is::fine, Says::primary}, Role::other);
    EXPECT_EQ(table(), kOnSecond);
    EXPECT_EQ(status().state, ServiceState::up);
}

TEST_F(Found, AClaimAloneMovesNothing) {
    start_with_roles();
    finds(1, false, {Is::fine, Says::primary}, Role::other);
    finds(0, true, {Is::full, Says::primary}, Role::primary);
    EXPECT_EQ(table(), kOnFirst);
    EXPECT_EQ(status().servers[0].obstacle, "tcp: why");
    finds(1, true, {Is::fine, Says::primary, model::RoleSource::manager}, Role::primary);
    EXPECT_EQ(table(), kOnSecond) << "the manager counts more than a remembered role";
}

TEST_F(Found, ThePrimaryDoesNotClaimAServiceOfReplicas) {
    of.select = model::Select::all;
    configure("replica");
    finds(0, false, {Is::fine, Says::primary}, Role::other);
    finds(1, true, {Is::fine, Says::replica});
    EXPECT_EQ(table(), kOnSecond);
    finds(1, false, {Is::lagging, Says::replica});
    EXPECT_EQ(table(), "10.0.0.2:80=0");
    EXPECT_EQ(status().servers[1].state, ServerState::down);
}

TEST_F(Found, TheBestRankThatHasAServerServes) {
    struct Rank {
        bool up;
        model::Finding finding;
        Role role = Role::unknown;
    };
    const std::array<Rank, 6> ranks{{{true, {Is::fine, Says::replica}},
                                     {false, {Is::not_replicating, Says::replica}},
                                     {false, {Is::silent}},
                                     {false, {Is::lagging, Says::replica}},
                                     {false, {Is::gone}},
                                     {false, {Is::fine, Says::primary}, Role::other}}};
    constexpr std::size_t kWorstThatServes = 2;

    of.select = model::Select::all;
    of.on_failure = model::OnFailure::weight0;
    for (std::size_t first = 0; first < ranks.size(); ++first)
        for (std::size_t second = 0; second < ranks.size(); ++second) {
            configure("replica");
            for (const auto& [server, rank] : {std::pair(0U, 0UL), {1U, 0UL}, {0U, first}, {1U, second}})
                finds(server, ranks[rank].up, ranks[rank].finding, ranks[rank].role);

            const auto best = std::min({first, second, kWorstThatServes});
            EXPECT_EQ(status().servers[0].effective_weight != 0, first == best) << first << " beside " << second;
            EXPECT_EQ(status().servers[1].effective_weight != 0, second == best) << second << " beside " << first;
            EXPECT_EQ(status().state == ServiceState::up, best == 0 && (first == second || first + second == 5));
        }
}

TEST_F(Found, TheSorryServerComesBeforeADoubtfulServer) {
    of.select = model::Select::all;
    of.on_failure = model::OnFailure::weight0;
    of.sorry_server = server("10.0.0.99:80", 1, {});
    start();
    finds(0, false, {Is::silent});
    finds(1, false, {Is::silent});
    EXPECT_EQ(table(), "10.0.0.1:80=0 10.0.0.2:80=0 10.0.0.99:80=1");
}

TEST_F(Found, ThePanicThresholdTakesTheLeastSickServerAndNeverAWrongOne) {
    of.select = model::Select::all;
    of.on_failure = model::OnFailure::weight0;
    of.panic_threshold = 50;
    start();
    finds(0, false, {Is::gone});
    finds(1, false, {Is::unfit});
    EXPECT_EQ(table(), "10.0.0.1:80=0 10.0.0.2:80=1");
    finds(1, false, {Is::outside_group});
    EXPECT_EQ(table(), "10.0.0.1:80=1 10.0.0.2:80=0");
}

TEST_F(Found, ATcpCheckCanAskForThePrimaryButGaleraHasNone) {
    of.servers[0].checks.edit(0).params["expect"] = std::string("role:master");
    of.servers[1].checks.edit(0).params = {{"role", std::string("primary")}, {"galera", true}};
    start();
    finds(0, false, {Is::fine, Says::replica}, Role::other);
    EXPECT_TRUE(status().servers[0].seen_as_replica);
    EXPECT_EQ(status().servers[1].evidence, PrimaryEvidence::none);
}

TEST_F(Found, ADeposedServerIsWorseThanNone) {
    of.on_failure = model::OnFailure::weight0;
    start_with_roles();
    engine.set_deposed(now, "db", {{of.servers[0].address, of.servers[1].address}}, changes);
    of.scheduler = "rr";
    configure();
    EXPECT_EQ(table(), "");
    EXPECT_EQ(status().reason, "1 of 2 servers up, and the only primary is deposed");
    EXPECT_EQ(status().servers[0].reason, "tcp: why; deposed: 10.0.0.2:80 has replaced it");
}

TEST_F(Found, TheStoredPrimaryServesBehindAnObstacleAlsoAfterItsRestart) {
    engine.restore_choices({{"db", *ipvs::parse_service_key("TCP 192.0.2.10:80"), {of.servers[1].address}, true}});
    configure("primary");
    finds(0, false, {Is::login_refused});
    finds(1, false, {Is::login_refused});
    EXPECT_EQ(table(), kOnSecond);
    finds(1, false, {Is::gone});
    EXPECT_EQ(status().state, ServiceState::down) << "the other one may be a former primary";
    finds(1, false, {Is::login_refused});
    EXPECT_EQ(table(), kOnSecond);
    EXPECT_EQ(status().state, ServiceState::degraded);
}

TEST_F(Found, AnOldChoiceServesOnceNoOtherServerCanBeThePrimary) {
    const Choice first{of.servers[0].address};
    engine.restore_choices({{"db", *ipvs::parse_service_key("TCP 192.0.2.10:80"), first, true, first, true}});
    configure("primary");
    finds(0, false, {Is::full});
    EXPECT_EQ(table(), "10.0.0.1:80=0");
    finds(1, true, {Is::fine, Says::primary}, Role::primary);
    of.scheduler = "rr";
    configure();
    EXPECT_EQ(status().state, ServiceState::down);
    finds(1, false, {Is::gone});
    EXPECT_EQ(table(), kOnFirst);
    finds(1, true, {Is::fine, Says::primary}, Role::primary);
    EXPECT_EQ(table(), kOnFirst);
}

TEST_F(Found, ANamedPrimaryReturnsBehindAnObstacleUnlessAQueryHasFailed) {
    for (const bool has_query : {false, true}) {
        of.servers[0].checks = {tcp_check(8008), tcp_check(80)};
        if (has_query) of.servers[0].checks.edit(1).params["query"] = std::string("select 1");
        configure("primary");
        finds(0, true, {Is::fine, Says::primary, model::RoleSource::manager}, Role::primary);
        const auto login = status().servers[0].checks[1];
        engine.on_verdict(now, login, {false, "why", {}, false, Role::unknown, {Is::unfit}}, changes);
        EXPECT_EQ(status().servers[0].state, ServerState::down);
        engine.on_verdict(now, login, {false, "why", {}, false, Role::unknown, {Is::login_refused}}, changes);
        EXPECT_EQ(status().servers[0].state, has_query ? ServerState::down : ServerState::up);
    }
}

TEST_F(Found, ADonorServesOnlyIfNoNodeIsSynced) {
    start();
    finds(1, false, {Is::gone});
    finds(0, false, {Is::donor});
    EXPECT_EQ(table(), kOnFirst);
    EXPECT_EQ(status().state, ServiceState::degraded);
    runs(0, true);  // the transfer is over
    finds(1, true, {});
    EXPECT_EQ(table(), kOnFirst);
    runs(0, false);
    EXPECT_EQ(table(), kOnSecond);
}

TEST_F(Found, SessionsStayUntilTheServerIsGone) {
    start_with_roles();
    finds(0, false, {Is::unfit});
    EXPECT_EQ(table(), "10.0.0.1:80=0");
    finds(0, false, {Is::gone});
    EXPECT_EQ(table(), "");
}

TEST_F(Found, APausedPrimaryGetsItsClientsButIsNotCalledUp) {
    start_with_roles();
    finds(0, false, {Is::silent});
    EXPECT_EQ(table(), kOnFirst);
    EXPECT_EQ(status().state, ServiceState::down);
}

TEST_F(Found, AnAgentThatIsGoneEndsNoSessionButItsDenialDoes) {
    of.servers[0].checks = {tcp_check(8008)};
    start_with_roles();
    finds(0, false, {Is::gone});
    EXPECT_EQ(table(), "10.0.0.1:80=0");
    finds(0, false, {Is::fine, Says::not_primary}, Role::other);
    EXPECT_EQ(table(), "");
}

TEST_F(Found, TheChoiceDoesNotMoveToAServerThatIsFailingToo) {
    start();
    runs(1, false);
    finds(0, false, {Is::unfit});
    EXPECT_EQ(table(), "10.0.0.1:80=0");
    runs(1, true);
    EXPECT_EQ(table(), kOnSecond);
}

TEST_F(Found, ServersThatFailAndRecoverTogetherKeepTheirSessions) {
    of.select = model::Select::all;
    start();
    runs(1, true);
    finds(0, false, {Is::unfit});
    runs(1, false);
    finds(1, false, {Is::unfit});
    EXPECT_EQ(table(), "10.0.0.1:80=0 10.0.0.2:80=0");
    finds(1, true, {});
    runs(1, true);
    EXPECT_EQ(table(), "10.0.0.1:80=0 10.0.0.2:80=1");
    runs(1, true, 6);
    EXPECT_EQ(table(), kOnSecond) << "the first one has not recovered";
}

// The common fault ends when the first server has just reached `fall`, and the second has not.
TEST_F(Found, AServerThatHasFailedTooIsNoRefugeAtOnce) {
    of.select = model::Select::all;
    for (const int failed_runs : {1, 2})
        for (const bool is_verdict_first : {false, true}) {
            SCOPED_TRACE(testing::Message() << failed_runs << " failed runs, verdict first: " << is_verdict_first);
            engine = {};
            start();

            if (is_verdict_first) finds(0, false, {Is::unfit});
            for (int run = 0; run < failed_runs; ++run)
                runs(1, false);
            if (!is_verdict_first) finds(0, false, {Is::unfit});

            runs(1, true);
            runs(1, true);
            EXPECT_EQ(table(), "10.0.0.1:80=0 10.0.0.2:80=1");
            runs(1, true, 6);
            EXPECT_EQ(table(), kOnSecond) << "the first one has not recovered";
        }
}

TEST_F(Found, AServerThatFailsAloneLosesItsSessions) {
    of.select = model::Select::all;
    start();
    finds(0, false, {Is::unfit});
    EXPECT_THAT(engine.take_urgent_checks(), testing::ElementsAre(id(1)));
    runs(1, true, 0);
    EXPECT_EQ(table(), kOnSecond);
}

}  // namespace
}  // namespace lvs::engine
