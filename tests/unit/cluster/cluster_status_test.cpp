// SPDX-License-Identifier: GPL-2.0-or-later
//
// The texts about the other directors.
#include "lvsd/cluster/cluster_status.hpp"
#include "lvsd/director/desired.hpp"
#include "lvsd/failover/trackers/self_check.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lvsd/base/messages.hpp"
#include "lvsd/status/alerts.hpp"

namespace lvs::director {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::IsEmpty;
using NoticeKind = heartbeat::Notice::Kind;

constexpr Time kNow{1h};

status::RouterInstance instance_of(status::RouterState state) {
    status::RouterInstance out;
    out.state = state;
    out.addresses = {*parse_prefix("192.0.2.11/24"), *parse_prefix("192.0.2.10/24")};
    return out;
}

struct ClusterStatus : testing::Test {
    ClusterStatus() {
        own.name = "lb-a";
        own.version = "1";
        own.config = 7;
        own.servers_up = own.servers_total = 4;
        member.last_report = own;
        member.last_report.id = 2;
        member.last_report.name = "lb-b";
        member.last_report.routers = 1;
        member.last_seen = kNow;
        member.paths = {{*IpAddress::parse("10.0.0.3"), "eth1", kNow, kNow},
                        {*IpAddress::parse("192.0.2.3"), "eth0", kNow, {}}};
        routers = {{"web", "eth0", 51, {instance_of(status::RouterState::master)}}};
    }
    [[nodiscard]] ClusterView view() const { return {kNow, 0, own, kNow - 20min, routers}; }
    [[nodiscard]] status::Peer peer() const { return peers_of({member}, view()).at(0); }
    [[nodiscard]] std::vector<std::string> warnings() const {
        std::vector<std::string> out;
        for (const auto& problem : problems_of({peer()}, view()))
            out.push_back(alert_of(problem, {}).summary);
        return out;
    }

    heartbeat::Report own;
    heartbeat::Member member;
    std::vector<status::Router> routers;
};

TEST_F(ClusterStatus, AHealthyPairNeedsOneLine) {
    EXPECT_EQ(peer().summary, "lb-b backup, ready, same configuration");
    EXPECT_THAT(warnings(), IsEmpty());
    member.last_report.masters = 1;
    EXPECT_EQ(peer().summary, "lb-b master, ready, same configuration");
    member.last_report.routers = 2;
    EXPECT_EQ(peer().summary, "lb-b master of 1 of 2 virtual routers, ready, same configuration");
}

TEST_F(ClusterStatus, WhatIsDifferentIsSaid) {
    member.last_report.not_ready_reason = "web waits for its link";
    member.last_report.servers_up = 1;
    member.last_report.version = "2";
    EXPECT_EQ(
        peer().summary,
        "lb-b backup, NOT READY: web waits for its link, same configuration, sees 1 of 4 servers up (here 4), lvsd 2");
    member.state = heartbeat::PeerState::gone;
    EXPECT_EQ(peer().summary, "lb-b is gone");
    EXPECT_FALSE(peer().ready);
}

TEST_F(ClusterStatus, AnotherConfigurationIsNamed) {
    member.last_report.config = 8;
    EXPECT_THAT(warnings(), IsEmpty()) << "the report may be from before an apply of both";
    member.differs = true;
    member.config_since = kNow - 8min;
    EXPECT_THAT(warnings(), ElementsAre("lb-b has another configuration (12 minutes newer)"));
    member.difference = {{"service www", "weight"}, heartbeat::Difference::Where::both};
    EXPECT_THAT(warnings(), ElementsAre("lb-b has another configuration (12 minutes newer): weight of www differs"));
    member.config_since = kNow - 3h;
    member.difference = {{"service www", ""}, heartbeat::Difference::Where::there};
    EXPECT_THAT(warnings(), ElementsAre("lb-b has another configuration (2 hours older): service www is only at lb-b"));
    EXPECT_EQ(peer().summary, "lb-b backup, ready, another configuration");
    EXPECT_EQ(event_of(NoticeKind::differs, peer(), view())->message, warnings().at(0));
}

TEST_F(ClusterStatus, TwoMastersAreExplainedByTheNetworks) {
    member.contested = {heartbeat::router_id(51, *IpAddress::parse("192.0.2.10"))};
    EXPECT_THAT(peer().contested, ElementsAre("web"));
    EXPECT_THAT(warnings(), ElementsAre("TWO MASTERS: lb-a and lb-b reach each other on eth1 but not on eth0"));
    member.paths[1].answered = kNow;
    EXPECT_THAT(warnings(),
                ElementsAre("TWO MASTERS: lb-a and lb-b reach each other on eth1, eth0 but get no adverts of "
                            "web (does a firewall drop VRRP, IP protocol 112?)"));
    const auto event = event_of(NoticeKind::contested, peer(), view());
    EXPECT_EQ(event->level, Level::error);
    EXPECT_EQ(event->id->name, ev::two_masters.name);
    for (auto& path : member.paths)
        path.answered = {};
    EXPECT_THAT(warnings(), ElementsAre("TWO MASTERS: lb-a hears lb-b, but lb-b does not hear lb-a"));
}

TEST_F(ClusterStatus, DirectorsWithOneNameAreToldApart) {
    auto other = member;
    member.last_report.name = "lb-a";
    const auto both = peers_of({member, other, other}, view());
    EXPECT_EQ(both[0].name, "lb-a (10.0.0.3)");
    EXPECT_EQ(both[1].name, "lb-b");
    EXPECT_EQ(both[2].name, "lb-b (10.0.0.3)");
}

TEST_F(ClusterStatus, TheReportSaysWhyThisDirectorCannotTakeOver) {
    model::Config config;
    Desired desired;
    desired.config = &config;
    bool has_ipvs = false;
    heartbeat::Report report;
    const auto not_ready_reason = [&] {
        auto facts = own_state_of(desired, {}, has_ipvs, "");
        facts.routers = routers;
        fill_report(report, facts);
        return report.not_ready_reason;
    };
    EXPECT_EQ(not_ready_reason(), "");
    EXPECT_THAT(report.roles, ElementsAre(heartbeat::Role{heartbeat::router_id(51, *IpAddress::parse("192.0.2.10")),
                                                          heartbeat::RouterRole::master}));
    EXPECT_EQ(report.masters, 1U);
    config.services.emplace_back();
    EXPECT_EQ(not_ready_reason(), "");
    desired.kernel.value.is_used = true;
    EXPECT_EQ(not_ready_reason(), "IPVS is not available");
    has_ipvs = true;
    EXPECT_EQ(not_ready_reason(), "");
    desired.trackers.value[kBalancing] = {.good = false, .why = "forwarding is off"};
    EXPECT_EQ(not_ready_reason(), "forwarding is off");
    auto& instance = routers[0].instances[0];
    instance.state = status::RouterState::fault;
    instance.reason = "link";
    EXPECT_EQ(not_ready_reason(), "web waits for its link");
    instance.fault = status::RouterFault::tracker;
    instance.reason = "fault: uplink";
    EXPECT_EQ(not_ready_reason(), "web has a fault: uplink");
    instance.held = true;
    EXPECT_EQ(not_ready_reason(), "an operator holds web");
    routers[0].instances.clear();
    EXPECT_EQ(not_ready_reason(), "it is starting");
}

TEST_F(ClusterStatus, TheStatusChangesNothingOnWhichDirectorsAct) {
    heartbeat::Report report;
    fill_report(report, OwnState{.routers = routers, .fault = "a fault", .membership = heartbeat::Membership::joined});
    auto expected = report;
    expected.servers_up = 3;
    status::Snapshot snapshot;
    snapshot.daemon.totals.servers_up = 3;
    fill_report(report, snapshot);
    EXPECT_TRUE(report == expected);
}

TEST(ClusterLinks, AreTheInterfacesOfRoutersAndAddresses) {
    model::Config config;
    auto& router = config.routers.emplace_back();
    router.interface = "eth0";
    router.addresses = {*parse_prefix("192.0.2.10/24"), *parse_prefix("10.0.0.1/24"), *parse_prefix("2001:db8::1/64")};
    router.addresses[1].device = "eth1";
    router.addresses[2].device = "eth2";
    EXPECT_THAT(links_of(config),
                ElementsAre(heartbeat::Link{"eth0", Family::ipv4}, heartbeat::Link{"eth1", Family::ipv4},
                            heartbeat::Link{"eth2", Family::ipv6}));
}

TEST(ClusterWishes, EndWithTheirDirector) {
    const Time last_seen{std::chrono::hours(1)};
    const Duration lease = std::chrono::seconds(10);
    std::vector<heartbeat::Member> members(2);
    members[0].last_report.unicast = IpAddress::parse("192.0.2.3");
    for (auto& member : members) {
        member.last_report.conn_sync.is_on = true;
        member.state = heartbeat::PeerState::gone;
        member.last_seen = last_seen;
    }
    const auto restarting = remote_directors_of(members, last_seen + lease, lease);
    EXPECT_TRUE(restarting.has_multicast && restarting.unicast.size() == 1 && restarting.present.empty());
    EXPECT_EQ(remote_directors_of(members, last_seen + lease + std::chrono::seconds(2), lease),
              remote_directors_of({}, last_seen, lease));
}

TEST(ClientNetwork, IsWhereTheAddressOfAServiceLives) {
    model::Config config;
    auto& router = config.routers.emplace_back();
    router.interface = "eth2";
    router.addresses = {*parse_prefix("192.0.2.10/24"), *parse_prefix("10.0.0.1/24")};
    router.addresses[0].device = "eth0";
    router.addresses[1].device = "eth1";
    set_addresses(config.services.emplace_back(), {*parse_endpoint("192.0.2.10:80")});
    EXPECT_EQ(faces_clients(config, "eth0"), true);
    EXPECT_EQ(faces_clients(config, "eth1"), false);
    EXPECT_EQ(faces_clients(config, "eth2"), false);
    set_addresses(config.services.emplace_back(), {*parse_endpoint("198.51.100.10:80")});
    EXPECT_EQ(faces_clients(config, "eth1"), std::nullopt);
    EXPECT_EQ(faces_clients(config, "eth2"), true) << "the default interface, and clients that may be anywhere";
}

}  // namespace
}  // namespace lvs::director
