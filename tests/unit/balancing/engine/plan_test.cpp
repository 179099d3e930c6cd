// SPDX-License-Identifier: GPL-2.0-or-later
//
// Golden plans: a configuration, the kernel as it is, the next configuration, and every line that is told.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lvsd/balancing/engine/plan.hpp"
#include "tests/unit/balancing/engine/builder.hpp"

namespace lvs::engine {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

class PlanTest : public testing::Test {
protected:
    void start(model::Config config) {
        Changes changes;
        engine.configure(now, std::move(config), changes);
        for (const auto& wanted : engine.checks())
            engine.on_verdict(now, wanted.id, true, "fine", changes);
        kernel = engine.desired();
        for (const auto& [key, service] : kernel)
            owned.insert(key);
    }
    std::vector<std::string> plan(const model::Config& next) {
        return lines(make_plan(now, engine, next, {kernel, owned}));
    }

    Engine engine;
    Time now{};
    ipvs::Table kernel;
    ipvs::Owned owned;
};

model::VirtualService web(std::vector<model::RealServer> servers) {
    return service("web", kVip, std::move(servers));
}

TEST_F(PlanTest, NothingChangesNothing) {
    start(config_of({web({server("10.0.0.1:80"), server("10.0.0.2:80")})}));
    EXPECT_THAT(plan(config_of({web({server("10.0.0.1:80"), server("10.0.0.2:80")})})), IsEmpty());
}

TEST_F(PlanTest, AServerThatComesBackWithItsOverrideIsNamed) {
    auto both = config_of({web({server("10.0.0.1:80"), server("10.0.0.2:80")})});
    start(both);
    Changes changes;
    engine.set_admin(now, {"web", *parse_endpoint("10.0.0.2:80")}, AdminOverride{"", {}, {}}, changes);
    both.services.front().name = "www";
    EXPECT_THAT(make_plan(now, engine, both, {kernel, owned}).revived, IsEmpty()) << "it has not been away";
    start(config_of({web({server("10.0.0.1:80")})}));
    EXPECT_THAT(plan(both), testing::Contains("! www/10.0.0.2:80 still has the override `draining`, so it is not used; "
                                              "to end that: lvsctl enable www/10.0.0.2:80"));
}

TEST_F(PlanTest, AServerComesOneGoesOneGetsAnotherWeight) {
    start(config_of({web({server("10.0.0.1:80"), server("10.0.0.2:80")})}));
    EXPECT_THAT(plan(config_of({web({server("10.0.0.1:80", 5), server("10.0.0.3:80")})})),
                ElementsAre("~ virtual service web", "    server 10.0.0.1:80: weight: 1 -> 5",
                            "- server 10.0.0.2:80 of web, once its connections are gone", "+ server 10.0.0.3:80 of web",
                            "~ kernel: set server 10.0.0.1:80 of TCP 192.0.2.10:80 (nat, weight 5)",
                            "~ kernel: set server 10.0.0.2:80 of TCP 192.0.2.10:80 (nat, weight 0)",
                            "+ kernel: add server 10.0.0.3:80 to TCP 192.0.2.10:80 (nat, weight 0)"));
}

TEST_F(PlanTest, AServiceGoesAndTheKernelIsNotAsItShouldBe) {
    auto quick = service("b", "192.0.2.11:80", {server("10.0.0.1:80", 1, {})});
    quick.drain_timeout = {};
    start(config_of({web({server("10.0.0.1:80")}), quick}));
    kernel.at(ipvs::AddressKey{ipvs::Protocol::tcp, *parse_endpoint(kVip)}).dests.clear();  // somebody was there
    EXPECT_THAT(plan(config_of({web({server("10.0.0.1:80", 2)})})),
                ElementsAre("- virtual service b", "~ virtual service web", "    server 10.0.0.1:80: weight: 1 -> 2",
                            "+ kernel: add server 10.0.0.1:80 to TCP 192.0.2.10:80 (nat, weight 2)",
                            "- kernel: delete service TCP 192.0.2.11:80"));
}

TEST_F(PlanTest, AChangeToDirectRoutingNeedsForceWithTheStockModule) {
    using enum model::Forward;
    const auto config = [](model::Forward forward, int weight) {
        auto site = web({server("10.0.0.1:80", weight)});
        site.servers[0].forward = forward;
        return config_of({site});
    };
    const auto guard = [&](model::Forward from, model::Forward to, bool is_stock) {
        start(config(from, 1));
        return make_plan(now, engine, config(to, 2), {.kernel = kernel, .owned = owned, .is_stock = is_stock}).guard;
    };
    EXPECT_THAT(guard(nat, dr, true), testing::StartsWith("10.0.0.1:80 changes to direct routing"));
    EXPECT_THAT(guard(tun, dr, true), testing::StartsWith("10.0.0.1:80 changes to direct routing"));
    EXPECT_EQ(guard(tun, dr, false), "");
    EXPECT_EQ(guard(dr, dr, true), "");
    EXPECT_EQ(guard(dr, tun, true), "");
}

TEST_F(PlanTest, RoutersAreComparedSettingBySetting) {
    model::Config before, after;
    model::VirtualRouter router;
    router.name = "front";
    router.interface = "eth0";
    router.addresses = {*parse_prefix("192.0.2.10/24")};
    before.routers = {router};
    start(before);
    router.priority = Priority::of(150);
    router.preempt = false;
    after.routers = {router};
    EXPECT_THAT(plan(after), ElementsAre("~ virtual router front", "    preempt: true -> false",
                                         "    preempt_delay: \"0s\" -> default", "    priority: 100 -> 150"));
    EXPECT_THAT(plan({}), ElementsAre("- virtual router front", testing::EndsWith("needs --force")));
}

TEST_F(PlanTest, AChangeTheKernelDoesNotSeeIsAChange) {
    start(config_of({web({server("10.0.0.1:80")})}));
    auto next = web({server("10.0.0.1:80")});
    next.panic_threshold = 30;
    EXPECT_THAT(plan(config_of({next})), ElementsAre("~ virtual service web", "    panic_threshold: 0 -> 30"));
}

TEST_F(PlanTest, TheGuardWatchesTheShareThatGoes) {
    std::vector<model::RealServer> ten;
    for (int i = 1; i <= 10; ++i)
        ten.push_back(server("10.0.0." + std::to_string(i) + ":80"));
    start(config_of({web(ten)}));
    const std::vector<model::RealServer> five(ten.begin(), ten.begin() + 5), four(ten.begin(), ten.begin() + 4);
    EXPECT_FALSE(make_plan(now, engine, config_of({web(five)}), {kernel, owned}).needs_force());
    EXPECT_TRUE(make_plan(now, engine, config_of({web(four)}), {kernel, owned}).needs_force());
    EXPECT_TRUE(make_plan(now, engine, config_of({}), {kernel, owned}).needs_force());
    EXPECT_FALSE(exceeds_removal_limit(0, 3, 3));
    EXPECT_TRUE(exceeds_removal_limit(0, 4, 1000));
    EXPECT_FALSE(exceeds_removal_limit(100, 1000, 1000));
}

class AddressPlan : public PlanTest {
protected:
    AddressPlan() {
        auto& router = before.routers.emplace_back();
        router.name = "front";
        router.interface = "eth0";
        router.addresses = {*parse_prefix("192.0.2.10/24")};
        before.services = {web({server("10.0.0.1:80")})};
        start(before);
        become(true);
    }
    void become(bool is_master) {
        Changes changes;
        engine.on_role(now, "front", Family::ipv4, is_master, changes);
    }
    Plan planned(const model::Config& next) {
        return make_plan(now, engine, next, {kernel, owned, {"lo", "eth0", "eth1"}});
    }

    model::Config before;
};

TEST_F(AddressPlan, AMistypedInterfaceIsHeldBackOnTheMaster) {
    auto next = before;
    next.routers.front().interface = "eht0";
    const auto plan = planned(next);
    EXPECT_TRUE(plan.needs_force());
    EXPECT_EQ(plan.guard,
              "this director would lose 192.0.2.10, which it has as master, although this machine "
              "has no interface eht0");
    EXPECT_EQ(plan.notice,
              "Clients would notice: this director gives up 192.0.2.10, although this machine has no interface "
              "eht0.");
    next.routers.front().interface = "eth1";
    EXPECT_FALSE(planned(next).needs_force());
    next.routers.front().interface = "eht0";
    become(false);
    EXPECT_FALSE(planned(next).needs_force()) << "a backup has nothing to lose";
}

TEST_F(AddressPlan, AnAddressThatAServiceNeedsIsHeldBack) {
    auto next = before;
    next.routers.front().addresses = {*parse_prefix("192.0.2.11/24")};
    EXPECT_TRUE(planned(next).needs_force());
    EXPECT_EQ(planned(next).addresses_removed.front().needed, "virtual service web uses it");
    next.services.clear();
    EXPECT_FALSE(planned(next).needs_force()) << "it goes with its service";
    EXPECT_EQ(planned(next).notice,
              "Clients would notice: this director gives up 192.0.2.10; no new connections to web.");
}

TEST_F(AddressPlan, ManyAddressesAreHeldBackAsServersAre) {
    for (int i = 20; i < 30; ++i)
        before.routers.front().addresses.emplace_back(*parse_prefix("192.0.2." + std::to_string(i) + "/24"));
    start(before);
    auto next = before;
    next.routers.front().addresses.resize(6);
    EXPECT_FALSE(planned(next).needs_force());
    next.routers.front().addresses.resize(5);
    EXPECT_TRUE(planned(next).needs_force());
}

TEST_F(AddressPlan, ClientsNoticeNothingOfANewServer) {
    auto next = before;
    next.services.front().servers.push_back(server("10.0.0.2:80"));
    EXPECT_EQ(planned(next).notice, "Clients would notice nothing.");
    EXPECT_EQ(planned(before).notice, "");
    next.services.front().servers.erase(next.services.front().servers.begin());
    EXPECT_EQ(planned(next).notice,
              "Clients would notice: connections to 10.0.0.1:80 of web must end within `drain_timeout`; the new checks "
              "of web were not tried.");
}

TEST_F(AddressPlan, ANewNameIsOnlyALabel) {
    auto next = before;
    next.routers.front().name = "outside";
    next.services.front().name = "www";
    EXPECT_EQ(planned(next).notice, "Clients would notice nothing.");
    EXPECT_THAT(lines(planned(next)), ElementsAre("~ virtual router outside", "    name: front -> outside",
                                                  "~ virtual service www", "    name: web -> www"));
}

TEST_F(AddressPlan, AnotherPortProtocolOrVridIsNoticed) {
    auto port = before, udp = before, vrid = before;
    set_addresses(port.services.front(), {*parse_endpoint("192.0.2.10:81")});
    set_protocol(udp.services.front(), model::Protocol::udp);
    vrid.routers.front().vrid = Vrid::of(7);
    for (const auto& next : {port, udp})
        EXPECT_EQ(planned(next).notice, "Clients would notice: no new connections to TCP 192.0.2.10:80.");
    EXPECT_THAT(planned(vrid).notice, testing::HasSubstr("both can be master of front"));
}

TEST_F(AddressPlan, OnlyThePortsThatARangeLosesAreNoticed) {
    auto& media = before.services.front();
    media.port_set.is_in_module = true;
    media.servers.front().follows_port = true;
    media.ports.push_back({.first = *parse_endpoint("192.0.2.10:1000"), .last_port = 2000});
    start(before);

    const auto notice_of_range = [this](std::uint16_t first, std::uint16_t last) {
        auto next = before;
        next.services.front().ports.back().first.port = first;
        next.services.front().ports.back().last_port = last;
        return planned(next).notice;
    };
    const auto* loss = "Clients would notice: no new connections to some ports of 192.0.2.10:1000-2000.";
    EXPECT_EQ(notice_of_range(900, 2100), "Clients would notice nothing.");
    EXPECT_EQ(notice_of_range(1000, 1999), loss);
    EXPECT_EQ(notice_of_range(1001, 2000), loss);
}

TEST_F(AddressPlan, AServerThatBeginsToFollowThePortsKeepsItsConnections) {
    auto next = before;
    auto& web = next.services.front();
    web.ports.push_back({*parse_endpoint("192.0.2.10:443")});
    web.servers.front().follows_port = true;
    web.check_ports = false;
    EXPECT_THAT(planned(next).notice, testing::Not(testing::HasSubstr("must end")));
}

TEST_F(AddressPlan, SessionsThatBeginAnewAreNoticed) {
    auto& mail = before.services.front();
    mail.persistence = std::chrono::minutes(5);
    mail.ports.push_back({*parse_endpoint("192.0.2.10:143")});
    mail.port_set = {.is_in_module = true, .session_ports = {mail.ports.front()}};
    start(before);

    auto next = before;
    std::ranges::reverse(next.services.front().ports);
    next.services.front().port_set.session_ports = {mail.ports.back()};
    EXPECT_EQ(planned(next).notice, "Clients would notice: the persistent clients of web get their servers anew.");
}

TEST_F(AddressPlan, TheLastServerNeedsForce) {
    auto zero = before, checked = before;
    zero.services.front().servers.front().weight = Weight::of(0);
    EXPECT_EQ(planned(zero).guard, "web would have no server for its clients");
    checked.services.front().servers.front().checks.edit(0).port = 81;
    const auto untried = planned(checked);
    ASSERT_EQ(untried.new_checks.size(), 1U);
    EXPECT_TRUE(untried.depends_on_trials && !untried.needs_force());
    for (const bool passed : {true, false}) {
        const auto plan =
            make_plan(now, engine, checked, {kernel, owned, {}, {{untried.new_checks.front(), passed, "tried"}}});
        EXPECT_EQ(plan.needs_force(), !passed);
        EXPECT_EQ(plan.trials.front().passed, passed ? 1U : 0U);
    }
}

TEST_F(PlanTest, ANewCheckMattersForAServerWithWeightZero) {
    start(config_of({web({server("10.0.0.1:80", 0)})}));
    const auto next = config_of({web({server("10.0.0.1:80", 0, {tcp_check(81)})})});
    const auto check = make_plan(now, engine, next, {kernel, owned}).new_checks.at(0);
    const auto notice = [&](bool passed) {
        return make_plan(now, engine, next, {kernel, owned, {}, {{check, passed, "tried"}}}).notice;
    };
    EXPECT_EQ(notice(true), "Clients would notice nothing.");
    EXPECT_EQ(notice(false), "Clients may notice: a new check fails for 10.0.0.1:80 of web.");
}

TEST_F(AddressPlan, AServiceThatFollowsAnotherRouterIsNoticed) {
    auto back = before.routers.front();
    back.name = "back";
    back.vrid = Vrid::of(7);
    before.routers.push_back(back);
    auto& site = before.services.front();
    add_route(site, {.pool = {.servers = {site.servers.front().address}}});
    site.active = model::Active::master;
    site.router = "front";
    start(before);
    auto moved = before, swapped = before;
    moved.services.front().router = "back";
    std::swap(swapped.routers.front().name, swapped.routers.back().name);
    for (const auto& next : {moved, swapped})
        EXPECT_EQ(planned(next).notice, "Clients would notice: this director no longer serves web.");
}

TEST_F(PlanTest, TheEndOfTheSorryServerIsNoticed) {
    auto site = web({server("10.0.0.1:80", 0)});
    site.sorry_server = server("10.0.0.99:80", 1, {});
    start(config_of({site}));
    site.servers.push_back(server("10.0.0.2:80"));
    EXPECT_EQ(make_plan(now, engine, config_of({site}), {kernel, owned}).notice,
              "Clients may notice: connections to the sorry server of web end.");
}

TEST_F(PlanTest, TheLastCertificateNeedsForce) {
    auto site = web({server("10.0.0.1:80")});
    add_route(site, {.pool = {.servers = {site.servers.front().address}}});
    const auto plain = config_of({site});
    site.certificates = {"/etc/lvsd/site.pem"};
    start(config_of({site}));
    EXPECT_EQ(make_plan(now, engine, plain, {kernel, owned}).guard, "web would have no certificate");
}

TEST_F(PlanTest, TheCertificateOfARouteNeedsForce) {
    auto site = web({server("10.0.0.1:80")});
    add_route(site, {.pool = {.servers = {site.servers.front().address}}});
    site.routes.back().match.hosts = {"shop.test"};
    site.certificates = {"/etc/lvsd/site.pem"};
    start(config_of({site}));
    const auto guard = [&](const char* lost) {
        return make_plan(now, engine, config_of({site}), {.kernel = kernel, .owned = owned, .uncertified = {lost}})
            .guard;
    };
    EXPECT_EQ(guard("shop.test"), "shop.test of web would have no certificate");
    EXPECT_EQ(guard("unused.test"), "");
}

TEST_F(PlanTest, AServerForATrackedServiceMayMoveAddresses) {
    auto config = config_of({web({})});
    config.trackers.push_back(
        {.name = "t", .kind = model::TrackerKind::service, .target = "web", .address = {}, .script = {}, .user = {}});
    start(config);
    config.services = {web({server("10.0.0.1:80")})};
    EXPECT_EQ(make_plan(now, engine, config, {kernel, owned}).notice,
              "Clients may notice: addresses may move because of tracker t.");
}

TEST_F(AddressPlan, ATrackedServiceThatLosesItsQuorumNeedsForce) {
    before.trackers.push_back(
        {.name = "t", .kind = model::TrackerKind::service, .target = "web", .address = {}, .script = {}, .user = {}});
    for (const int weight : {0, -20}) {
        before.routers.front().track = {{"t", weight}};
        start(before);
        auto next = before;
        next.services.front().quorum = 2;
        EXPECT_THAT(planned(next).notice, testing::HasSubstr(weight == 0 ? "no director for the addresses of front"
                                                                         : "because of tracker t"));
        EXPECT_EQ(planned(next).needs_force(), weight == 0);
        next.services.front().servers.push_back(server("10.0.0.2:80"));
        EXPECT_FALSE(planned(next).needs_force());
        EXPECT_EQ(planned(next).depends_on_trials, weight == 0);
    }
}

TEST_F(AddressPlan, ANewTrackerOfAServiceWithoutQuorumNeedsForce) {
    before.services.front().quorum = 2;
    start(before);
    auto next = before;
    next.trackers.push_back(
        {.name = "t", .kind = model::TrackerKind::service, .target = "web", .address = {}, .script = {}, .user = {}});
    next.routers.front().track = {{"t", 0}};
    EXPECT_EQ(planned(next).guard, "web would have no quorum, so virtual router front would go to FAULT");
    start(next);
    next.routers.front().name = "outside";
    EXPECT_FALSE(planned(next).needs_force()) << "it is in FAULT already";
}

TEST_F(PlanTest, AServerThatLeavesOneOfItsRoutesIsNoticed) {
    auto site = web({server("10.0.0.1:80"), server("10.0.0.2:80")});
    add_route(site, {});
    add_route(site, {});
    site.pools[0].servers = {site.servers[0].address, site.servers[1].address};
    site.pools[1].servers = {site.servers[1].address};
    site.routes[1].match.paths = {"/api/"};
    start(config_of({site}));
    std::swap(site.pools[0].servers, site.pools[1].servers);
    EXPECT_EQ(make_plan(now, engine, config_of({site}), {kernel, owned}).notice,
              "Clients would notice: requests for the default route reach other servers.");
}

TEST_F(PlanTest, ADisabledServerThatAnotherServiceWouldUseIsNoticed) {
    auto site = web({server("10.0.0.1:80"), server("10.0.0.2:80")});
    start(config_of({site}));
    Changes changes;
    engine.set_admin(now, {"web", site.servers[0].address}, AdminOverride{}, changes);
    const auto other = service("other", "192.0.2.10:81", site.servers);
    EXPECT_EQ(make_plan(now, engine, config_of({site, other}), {kernel, owned}).notice,
              "Clients may notice: connections go to 10.0.0.1:80 of other, although an operator has taken it out of "
              "another service.");
    site.name = "www";
    EXPECT_EQ(make_plan(now, engine, config_of({site}), {kernel, owned}).notice, "Clients would notice nothing.");
}

TEST_F(AddressPlan, APasswordIsHidden) {
    before.routers.front().version = 2;
    start(before);
    auto next = before;
    next.routers.front().password = "secret";
    EXPECT_THAT(lines(planned(next)), ElementsAre("~ virtual router front", testing::EndsWith("-> (hidden)")));
}

}  // namespace
}  // namespace lvs::engine
