// SPDX-License-Identifier: GPL-2.0-or-later
//
// `select = "one"`, and servers with another role.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lvsd/balancing/engine/plan.hpp"
#include "tests/unit/balancing/engine/builder.hpp"

namespace lvs::engine {
namespace {

class OneServer : public testing::Test {
protected:
    OneServer() {
        of.select = model::Select::one;
        of.on_failure = model::OnFailure::remove;
    }
    void configure() { engine.configure(now, config_of({of}), changes); }
    void start() {
        configure();
        for (std::size_t i = 0; i < of.servers.size(); ++i)
            says(i, true);
    }
    [[nodiscard]] const ServiceStatus& status() const { return *engine.service("db"); }
    void says(std::size_t i, bool up, Role role = Role::unknown, bool is_assumed = false) {
        engine.on_verdict(now, status().servers.at(i).checks.front(), {up, "why", {}, is_assumed, role}, changes);
    }
    void take_out(std::size_t i, const std::optional<AdminOverride>& value) {
        engine.set_admin(now, {"db", of.servers.at(i).address}, value, changes);
    }
    // "10.0.0.1:80=1; up: up standby standby"
    [[nodiscard]] std::string shown() const {
        auto out = dests(engine, kVip) + "; " + std::string(to_string(status().state)) + ":";
        for (const auto& each : status().servers)
            out.append(" ").append(to_string(each.state));
        return out;
    }
    [[nodiscard]] std::string notice() const {
        return make_plan(now, engine, config_of({of}), {engine.desired(), {}}).notice;
    }

    model::VirtualService of =
        service("db", kVip, {server("10.0.0.1:80"), server("10.0.0.2:80"), server("10.0.0.3:80")});
    Engine engine;
    Changes changes;
    Time now{std::chrono::hours(1)};
};

TEST_F(OneServer, AColdStartWaitsForEarlierServers) {
    configure();
    says(1, true);
    says(0, false, Role::unknown, true);  // start = "down"
    EXPECT_EQ(shown(), "; down: down standby starting");
    says(0, true);
    says(2, true);
    EXPECT_EQ(shown(), "10.0.0.1:80=1; up: up standby standby");
    EXPECT_EQ(status().servers_up, 3U);
}

TEST_F(OneServer, FailsBackOnlyWhenAsked) {
    of.on_failure = model::OnFailure::weight0;
    of.servers[1].tier = 1;
    start();
    says(0, false);
    EXPECT_EQ(shown(), "10.0.0.3:80=1; degraded: down standby up");
    says(0, true);
    of.scheduler = "rr";
    configure();
    EXPECT_EQ(shown(), "10.0.0.3:80=1; up: standby standby up");
    of.failback = true;
    EXPECT_THAT(notice(), testing::StartsWith("Clients would notice: the sessions on 10.0.0.3:80 of db are closed"));
    configure();
    EXPECT_EQ(shown(), "10.0.0.1:80=1; up: up standby standby");
}

TEST_F(OneServer, StaysWithOneOfTwoPrimaries) {
    of.failback = true;
    configure();
    says(0, false, Role::other);
    says(1, true, Role::primary);
    says(2, false, Role::other);
    EXPECT_EQ(shown(), "10.0.0.2:80=1; up: standby up standby");
    says(0, true, Role::primary);
    says(2, false);
    EXPECT_EQ(shown(), "10.0.0.2:80=1; degraded: standby up down");
}

TEST_F(OneServer, OverridesMoveTheChoiceAtOnce) {
    start();
    take_out(0, AdminOverride{});
    EXPECT_EQ(shown(), "10.0.0.2:80=1; up: draining up standby");
    take_out(0, std::nullopt);
    engine.on_run(now, status().servers[0].checks.front(), {now, true}, changes);
    EXPECT_EQ(dests(engine, kVip), "10.0.0.2:80=1");
    engine.set_weight(now, {"db", of.servers[1].address}, WeightOverride{Weight::of(0), "", {}}, changes);
    EXPECT_EQ(dests(engine, kVip), "10.0.0.1:80=1");
    says(2, false);
    take_out(0, AdminOverride{});
    EXPECT_EQ(dests(engine, kVip), "10.0.0.1:80=0") << "the last server drains";
    says(2, true);
    EXPECT_EQ(dests(engine, kVip), "10.0.0.3:80=1");
}

TEST_F(OneServer, AReloadClosesOnlyTheSessionsOfAFormerChoice) {
    of.select = model::Select::all;
    start();
    of.select = model::Select::one;
    of.servers.insert(of.servers.begin(), server("10.0.0.9:80"));
    EXPECT_THAT(notice(), testing::HasSubstr("sessions on 10.0.0.2:80 of db and 10.0.0.3:80 of db are closed"));
    configure();
    EXPECT_EQ(dests(engine, kVip), "10.0.0.1:80=1");
    says(0, true);
    of.servers.pop_back();
    EXPECT_EQ(notice(), "Clients would notice nothing.");
    of.servers.erase(of.servers.begin() + 1);
    configure();
    EXPECT_EQ(dests(engine, kVip), "10.0.0.9:80=1");
}

TEST_F(OneServer, TheStoredChoiceFollowsItsHostName) {
    of.servers[2].host = "db3";
    engine.restore_choices(
        {{"db", *ipvs::parse_service_key("TCP 192.0.2.10:80"), {*parse_endpoint("10.0.0.7:80"), "db3"}}});
    engine.defer_choices(now, true, changes);
    const auto unresolved = of.servers.back();
    of.servers.pop_back();
    start();
    of.servers.push_back(unresolved);
    configure();
    engine.defer_choices(now, false, changes);
    EXPECT_EQ(dests(engine, kVip), "");
    says(2, true);
    EXPECT_EQ(dests(engine, kVip), "10.0.0.3:80=1");
}

TEST_F(OneServer, FollowsTheMasterEvenToAServerThatFailsHere) {
    start();
    engine.follow(now, "db", of.servers[2].address, false, changes);
    EXPECT_EQ(shown(), "10.0.0.3:80=1; up: standby standby up");
    says(2, false);
    EXPECT_EQ(shown(), "; down: standby standby down");
    engine.follow(now, "db", std::nullopt, false, changes);
    EXPECT_EQ(dests(engine, kVip), "10.0.0.1:80=1");
}

TEST_F(OneServer, TheSorryServerIsAloneToo) {
    of.servers.resize(1);
    of.on_failure = model::OnFailure::weight0;
    of.sorry_server = server("10.0.0.99:80", 1, {});
    start();
    says(0, false);
    EXPECT_EQ(dests(engine, kVip), "10.0.0.99:80=1");
    says(0, true);
    EXPECT_EQ(dests(engine, kVip), "10.0.0.1:80=1");
}

TEST_F(OneServer, AnotherRoleIsNoFailureWithoutSelect) {
    of.select = model::Select::all;
    of.panic_threshold = 50;
    configure();
    says(0, false, Role::other);
    says(1, false, Role::other);
    says(2, true);
    EXPECT_EQ(shown(), "10.0.0.3:80=1; up: standby standby up");
    says(2, false, Role::other);
    EXPECT_EQ(shown(), "; down: standby standby standby");
    EXPECT_EQ(status().reason, "3 of 3 servers up, but none has the role");
}

TEST_F(OneServer, ARealFailureCountsMoreThanTheRole) {
    of.servers[0].checks.push_back(tcp_check(81));
    configure();
    says(0, false, Role::other);
    EXPECT_EQ(status().servers[0].state, ServerState::standby);
    engine.on_verdict(now, status().servers[0].checks.back(), false, "refused", changes);
    EXPECT_EQ(status().servers[0].state, ServerState::down);
}

TEST_F(OneServer, AFormerAddressKeepsNoSession) {
    start();
    set_addresses(of, {*parse_endpoint("192.0.2.99:80")});
    EXPECT_THAT(notice(), testing::HasSubstr("the sessions on TCP "));
    configure();
    EXPECT_EQ(engine.desired().size(), 1U);
}

TEST_F(OneServer, ChecksOfTheServersOwnPortInheritTheProxyHeader) {
    of.proxy.proxy_protocol = model::ProxyProtocol::v2;
    of.servers = {server("10.0.0.1:80", 1, {tcp_check(), tcp_check(81), tcp_check(), tcp_check(82)})};
    of.servers[0].checks.edit(2).via = model::Via::service;
    of.servers[0].checks.edit(3).proxy_protocol = model::ProxyProtocol::v1;
    configure();
    std::string headers;
    for (const auto& each : engine.checks())
        headers.append(to_string(each.check->proxy_protocol.value_or(model::ProxyProtocol::off))).append(" ");
    EXPECT_EQ(headers, "v2 off off v1 ");
}

}  // namespace
}  // namespace lvs::engine
