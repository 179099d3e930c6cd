// SPDX-License-Identifier: GPL-2.0-or-later
#include <fmt/core.h>
#include <gmock/gmock.h>

#include "tests/unit/director/rig.hpp"

namespace lvs::director {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

std::string router(const std::string& name, int vrid) {
    return fmt::format("[virtual_router.{}]\ninterface = 'eth0'\nvrid = {}\naddresses = ['192.0.2.{}/24']\n", name,
                       vrid, vrid);
}

std::string service(const std::string& name, int port, const std::string& servers) {
    return fmt::format(
        "[virtual_service.{}]\naddress = '192.0.2.1:{}'\nforward = 'nat'\nservers = [{}]\ncheck = {{ kind = 'tcp' "
        "}}\nresolve = "
        "'start'\n",
        name, port, servers);
}

TEST(Director, ASyncGroupIsHeldAndReleasedAsOne) {
    Rig rig(router("a", 1) + router("b", 2) + router("c", 3) + "[sync_group.g]\nrouters = ['a', 'b']\n");
    (void)rig.command(dbus::OverrideRouter{"a", dbus::RouterAction::hold});
    EXPECT_THAT(rig.desired().handoff->held, testing::ElementsAre("a", "b"));
    (void)rig.command(dbus::OverrideRouter{"b", dbus::RouterAction::release});
    EXPECT_THAT(rig.desired().handoff->held, testing::IsEmpty());
}

TEST(Director, AReloadReportsTheTrialsOfItsPlanWhileTheyAreFresh) {
    const auto next = service("web", 80, "'10.0.0.1:80', '10.0.0.2:80'");
    for (const Duration pause : {1s, 61s}) {
        Rig rig(service("web", 80, "'10.0.0.1:80'"));
        EXPECT_THAT(rig.plan(next).text, HasSubstr("1 of 1 servers pass"));
        rig.wait(pause);
        EXPECT_THAT(rig.apply(next).text, HasSubstr(pause == 1s ? "1 of 1 servers pass" : "were not tried"));
    }
}

TEST(Director, ANewCheckThatOutlastsItsTrialCountsAsFailed) {
    Rig rig(service("web", 80, "'10.0.0.1:80'"));
    rig.runs_trials = false;
    const auto slow = "{ address = '10.0.0.2:80', check = { kind = 'tcp', timeout = '15s', interval = '15s' } }";
    EXPECT_THAT(rig.plan(service("web", 80, slow)).text,
                testing::AllOf(HasSubstr("no result within 10s"), HasSubstr("needs --force")));
    EXPECT_THAT(rig.plan(service("web", 80, "'10.0.0.2:80'")).text, HasSubstr("were not tried"));
}

TEST(Director, APlanShowsAnotherHostNameForTheSameAddress) {
    Rig rig(service("web", 80, "'old.test:80'"));
    const auto plan = rig.plan(service("web", 80, "'new.test:80'")).text;
    EXPECT_THAT(plan, testing::AllOf(HasSubstr("    - server old.test:80"), HasSubstr("    + server new.test:80")));
}

TEST(Director, AnOverrideStaysWithItsServerWhenServicesSwapTheirAddresses) {
    Rig rig(service("a", 80, "'10.0.0.1:80'") + service("b", 81, "'10.0.0.2:80'"));
    (void)rig.command(
        dbus::OverrideServer{.target = "a/10.0.0.1:80", .action = dbus::ServerAction::drain, .force = true});
    (void)rig.apply(service("a", 81, "'10.0.0.1:80'") + service("b", 80, "'10.0.0.2:80'"));
    EXPECT_EQ(rig.director.status({}).services.at(0).servers.at(0).state, status::ServerState::draining);
}

TEST(Director, TheOverridesOfARemovedServerAreShownUntilTheyAreEnded) {
    Rig rig(service("web", 80, "'10.0.0.1:80', '10.0.0.2:80'"));
    (void)rig.command(dbus::OverrideServer{"web/10.0.0.2:80", dbus::ServerAction::drain});
    (void)rig.command(dbus::OverrideServer{"web/10.0.0.2:80", dbus::ServerAction::weight, 3});
    EXPECT_EQ(rig.director.status({}).services.at(0).servers.at(1).overrides.size(), 2U);
    (void)rig.apply(service("web", 80, "'10.0.0.1:80'"));
    EXPECT_THAT(rig.director.status({}).daemon.absent_overrides, testing::ElementsAre("web/10.0.0.2:80"));
    EXPECT_THAT(rig.director.status({}).daemon.alerts, testing::IsEmpty());
    (void)rig.command(dbus::OverrideServer{"web/10.0.0.2:80", dbus::ServerAction::enable});
    EXPECT_THAT(rig.director.status({}).daemon.absent_overrides, testing::IsEmpty());
}

TEST(Director, ADrainNeedsForceOnlyIfClientsLoseTheirLastServerOrTheQuorum) {
    const auto refusal = [](const std::string& other, const std::string& keys, bool is_other_down = false) {
        Rig rig(
            "[virtual_service.web]\naddress = '192.0.2.1:80'\nforward = 'nat'\ncheck = { kind = 'tcp' }\nservers = "
            "['10.0.0.1:80', " +
            other + "]\n" + keys);
        for (const auto& check : rig.checks())
            if (is_other_down && to_string(check.target) == "10.0.0.2:80")
                rig.director.handle(rig.now, CheckResult{check.id, {false, "refused"}});
        return rig.command(dbus::OverrideServer{"web/10.0.0.1:80", dbus::ServerAction::drain}).error_text;
    };
    const std::string second = "'10.0.0.2:80'";
    EXPECT_EQ(refusal(second, ""), "");
    EXPECT_EQ(refusal(second, "select = 'one'"), "");
    EXPECT_EQ(refusal("{ address = '10.0.0.2:80', tier = 1 }", ""), "");
    EXPECT_THAT(refusal(second, "quorum = 2"), HasSubstr("no quorum"));
    EXPECT_THAT(refusal("{ address = '10.0.0.2:80', weight = 0 }", ""), HasSubstr("no server"));
    for (const auto* keys : {"", "select = 'one'", "panic_threshold = 90", "sorry_server = '10.0.0.9:80'"})
        EXPECT_THAT(refusal(second, keys, true), HasSubstr("no server")) << keys;
}

TEST(Director, ADrainedServerIsNoAlertUntilItsServiceHasNoOther) {
    Rig rig(service("web", 80, "'10.0.0.1:80', '10.0.0.2:80'"));
    const auto drain = [&rig](const std::string& server) {
        (void)rig.command(dbus::OverrideServer{
            .target = server, .action = dbus::ServerAction::drain, .timeout = std::chrono::seconds(1), .force = true});
        rig.wait(std::chrono::seconds(2));
    };
    drain("web/10.0.0.1:80");
    auto status = rig.director.status({});
    EXPECT_EQ(status.services.at(0).servers.at(0).state, status::ServerState::drained);
    EXPECT_EQ(status.services.at(0).state, status::ServiceState::up);
    EXPECT_THAT(status.daemon.alerts, testing::IsEmpty());
    drain("web/10.0.0.2:80");
    status = rig.director.status({});
    EXPECT_EQ(status.services.at(0).state, status::ServiceState::down);
    EXPECT_THAT(status.daemon.alerts,
                testing::ElementsAre(testing::Field(&status::Alert::kind, status::AlertKind::service_down)));
}

TEST(Director, AStartingServerKeepsItsWeightUnderAnAddressThatItsServiceGains) {
    const auto second = [](const std::string& addresses) {
        return "[virtual_service.b]\naddresses = [" + addresses +
               "]\nforward = 'nat'\nservers = ['10.0.0.1:80']\ncheck = { kind = 'http' }\n";
    };
    const auto first = service("a", 80, "'10.0.0.1:80'");
    engine::Engine engine;
    engine::Changes changes;
    engine.configure({}, *parsed(first + second("'192.0.2.1:81'")).config, changes);
    engine.on_verdict({}, engine.service("a")->servers.at(0).checks.at(0), true, "fine", changes);
    engine.configure({}, *parsed(second("'192.0.2.1:81', '192.0.2.1:80'")).config, changes);
    EXPECT_EQ(engine.service("b")->servers.at(0).effective_weight, 1);
}

TEST(Director, AKernelWithoutIpvsIsAnAlertOnlyWhileAServiceNeedsIt) {
    Readings readings;
    readings.daemon.ipvs.last_error = "there is no IPVS";
    readings.lacks_ipvs = true;
    Rig rig(service("web", 80, "'10.0.0.1:80'"));
    EXPECT_EQ(rig.director.status(readings).daemon.alerts.at(0).kind, status::AlertKind::table);
    (void)rig.apply(router("r", 1));
    EXPECT_THAT(rig.director.status(readings).daemon.alerts, testing::IsEmpty());
}

TEST(Director, TheSlowStartOfAProxiedServerGoesOnAfterARestart) {
    const auto config = *parsed(
                             "[virtual_service.web]\naddress = '192.0.2.1:80'\nslow_start = '100s'\n"
                             "routes = [{ servers = [{ address = '10.0.0.1:80', weight = 100 }] }]\n"
                             "check = { kind = 'tcp' }\n")
                             .config;
    engine::Engine engine;
    engine::Changes changes;
    engine.configure(Time(50s), config, changes);
    const auto& web = *engine.service("web");
    engine.resume(Time(50s), {{web.key, web.servers.at(0).address, false, Time(20s)}}, changes);
    engine.on_verdict(Time(50s), web.servers.at(0).checks.at(0), true, "fine", changes);
    EXPECT_EQ(web.servers.at(0).effective_weight, 30);
}

TEST(Director, ARestartKeepsTheDeadlineOfADrainUnlessTheServerHasServedSince) {
    for (const int weight : {0, 1}) {
        auto table = *Rig(service("web", 80, "'10.0.0.1:80'")).desired().table;
        auto& [server, dest] = *table.begin()->second.dests.begin();
        dest.active_connections = 1;
        dest.settings.weight = weight;
        engine::Engine engine;
        engine::Changes changes;
        engine.kernel_seen(table);
        engine.configure({}, *parsed(service("web", 80, "'10.0.0.2:80'") + "drain_timeout = '5s'\n").config, changes);
        engine.resume({}, {{table.begin()->first, server.address, true, Time(20s)}}, changes);
        EXPECT_EQ(engine.deadline(), Time(weight == 0 ? 20s : 5s));
    }
}

TEST(Director, APlanSaysThatTheFirstServiceReplacesTheEntryOfAnotherProgram) {
    Rig rig(router("r", 1));
    rig.foreign = *Rig(service("web", 80, "'10.0.0.1:80'")).desired().table;
    EXPECT_THAT(rig.plan(router("r", 1) + service("web", 80, "'10.0.0.2:80'")).text,
                HasSubstr("would notice: lvsd replaces the entry that IPVS already has for TCP 192.0.2.1:80"));
    EXPECT_THAT(rig.plan(router("r", 1) + service("web", 81, "'10.0.0.2:81'")).text, HasSubstr("would notice nothing"));
}

TEST(Director, WhileNothingChangesItOnlyPollsAndReportsNoNewStatus) {
    Rig rig(router("r", 1) + service("web", 80, "'web.example:80'"));
    rig.wait(kRouterHold);
    ASSERT_TRUE(rig.desired().is_serving());
    rig.director.handle(rig.now, CheckRun{rig.checks().at(0).id, {rig.now, true}, {}});
    rig.director.handle(rig.now, rig.host);
    rig.director.handle(rig.now, CertificatesRead{});
    EXPECT_FALSE(rig.director.is_due());
    rig.steps = rig.status_changes = 0;
    rig.wait(10s);
    EXPECT_EQ(rig.steps, 11) << "one for wait(), and one for each second";
    EXPECT_EQ(rig.status_changes, 0);
}

TEST(Director, APeriodicInputWithANewFactCausesAStepAndANewStatus) {
    Rig rig(service("web", 80, "'10.0.0.1:80'"));
    rig.wait(kRouterHold);
    const auto id = rig.checks().at(0).id;
    const CheckSkipped skipped{id, "no such program"};
    rig.director.handle(rig.now, skipped);
    rig.host.forwards6 = false;
    for (const auto& input : std::vector<Input>{rig.host, skipped, CheckRun{id, {rig.now, true}, {}}}) {
        rig.status_changes = 0;
        rig.director.handle(rig.now, input);
        EXPECT_TRUE(rig.director.is_due()) << input.index();
        rig.wait({});
        EXPECT_EQ(rig.status_changes, 1) << input.index();
    }
}

TEST(Director, AVerdictTakesOneStepAndRenewsNoLargeField) {
    Rig rig(router("r", 1) + service("web", 80, "'10.0.0.1:80', '10.0.0.2:80'"));
    rig.wait(kRouterHold);
    const auto& desired = rig.desired();
    const auto generations = [&desired] {
        return std::vector{desired.checks.generation, desired.proxy.generation, desired.routers.generation,
                           desired.kernel.generation, desired.handoff->serial};
    };
    const auto before = generations();
    rig.steps = rig.status_changes = 0;
    rig.director.handle(rig.now, CheckResult{rig.checks().at(0).id, {false, "refused"}});
    rig.wait({});
    EXPECT_EQ(rig.steps, 1);
    EXPECT_EQ(rig.status_changes, 1);
    EXPECT_EQ(generations(), before);
}

TEST(Director, ACheckThatCannotRunRaisesAnAlertAndThenGivesWay) {
    Rig rig(router("r", 1) + service("web", 80, "'10.0.0.1:80'"), false);
    const auto id = rig.checks().at(0).id;
    rig.wait(kRouterHold);
    rig.director.handle(rig.now, CheckSkipped{id, "no such program"});
    EXPECT_THAT(rig.director.status({}).daemon.alerts, testing::IsEmpty()) << "once may be chance";
    rig.director.handle(rig.now, CheckSkipped{id, "no such program"});
    EXPECT_EQ(rig.director.status({}).daemon.alerts.at(0).detail, "tcp check of 10.0.0.1:80: no such program");
    rig.wait(11s);
    EXPECT_FALSE(rig.desired().trackers.value.at(kBalancing).good);
    rig.director.handle(rig.now, CheckResult{id, {true, "fine"}});
    rig.director.handle(rig.now, CheckRun{id, {rig.now, true}, {}});
    rig.wait({});
    EXPECT_TRUE(rig.desired().trackers.value.at(kBalancing).good);
    EXPECT_THAT(rig.director.status({}).daemon.alerts, testing::IsEmpty());
}

}  // namespace
}  // namespace lvs::director
