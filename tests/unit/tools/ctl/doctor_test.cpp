// SPDX-License-Identifier: GPL-2.0-or-later
//
// Findings from made-up facts: those that tests/netns/status/test_doctor.py cannot plant, because they need IPVS or time.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lvsd/status/alerts.hpp"
#include "lvsd/tools/ctl/cells.hpp"
#include "lvsd/tools/ctl/doctor/doctor.hpp"
#include "tests/unit/status/sample.hpp"

namespace lvs::ctl {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class Doctors : public testing::Test {
protected:
    Doctors() {
        status::Snapshot well;
        well.taken = status::at(1000);
        well.daemon.vrrp.realtime = true;
        well.daemon.ipvs.available = true;
        auto& server = well.services.push_back({}).servers.emplace_back();
        well.services.edit(0).name = "web";
        well.services.edit(0).protocol = "tcp";
        well.services.edit(0).state = status::ServiceState::up;
        server.address = *parse_endpoint("10.0.0.1:80");
        server.state = status::ServerState::up;
        server.forward = "nat";
        server.effective_weight = 1;
        server.traffic.in_packets = server.traffic.out_packets = 100;
        facts_.earlier = facts_.now = well;
        facts_.file.path = "f";
    }
    std::vector<Finding> findings() {
        if (facts_.now) sum_up_all(*facts_.now);
        return diagnose(facts_);
    }
    std::vector<std::string> found() {
        std::vector<std::string> out;
        for (const auto& finding : findings()) {
            EXPECT_FALSE(finding.command.empty()) << finding.summary;
            out.push_back(finding.summary);
        }
        return out;
    }
    status::Server& server() { return facts_.now->services.edit(0).servers.front(); }

    Facts facts_;
};

TEST(Untested, NamesDirectRoutingWithoutACheckThroughTheService) {
    status::Snapshot snapshot;
    auto& service = snapshot.services.push_back({});
    service.name = "dns";
    service.addresses = {{*IpAddress::parse("192.0.2.10"), 53}};
    auto& server = service.servers.emplace_back();
    server.checks.emplace_back().target = "192.0.2.11:53";
    EXPECT_EQ(untested_text(snapshot, {}), "");
    server.forward = "dr";
    EXPECT_TRUE(untested_text(snapshot, {}).starts_with("Not tested: whether the servers of dns answer on the VIP"));
    server.checks.emplace_back().target = "192.0.2.10:53 to 192.0.2.11:53, mark 1";
    EXPECT_EQ(untested_text(snapshot, {}), "");
}

TEST_F(Doctors, FindNothingWhereAllIsWell) {
    EXPECT_THAT(found(), IsEmpty());
    EXPECT_EQ(findings_text({}, {}, {}), "No finding: this director is healthy.\n");
    EXPECT_EQ(findings_json({}), "[]\n");
}

TEST_F(Doctors, SuggestTheCommandOfTheFailedCheck) {
    server().state = status::ServerState::down;
    server().checks.resize(2);
    server().checks.back().command = "nc -vz -w 1 10.0.0.1 80";
    EXPECT_THAT(findings(), testing::Contains(testing::Field(&Finding::command, "nc -vz -w 1 10.0.0.1 80")));
}

TEST_F(Doctors, NameTheLikelyMistakeOfAServerWhoseClientsStall) {
    using enum status::Stall::Packet;
    const auto advice = [this](const char* forward, status::Stall::Packet packet) {
        server().forward = forward;
        facts_.now->services.edit(0).stall = {*parse_endpoint("192.0.2.10:80"), packet, 3, server().address};
        return findings().front().command;
    };

    EXPECT_THAT(advice("dr", syn), testing::AllOf(HasSubstr("to 192.0.2.10"), HasSubstr("# on 10.0.0.1")));
    EXPECT_THAT(advice("tun", large_segment), HasSubstr("advmss"));
    EXPECT_THAT(advice("nat", datagram), HasSubstr("fullnat"));
    EXPECT_THAT(found(), ElementsAre("clients get no response from 10.0.0.1:80 of web"));
}

TEST_F(Doctors, BlameNoServerForClientsThatWaitInAQueue) {
    auto& snapshot = *facts_.now;
    snapshot.services.edit(0).stall = {*parse_endpoint("192.0.2.10:80"), status::Stall::Packet::response, 3};
    EXPECT_THAT(findings().front().command, HasSubstr("ss -tni"));

    status::sum_up(snapshot, {{status::Cause::overloaded, "", "web"}});
    EXPECT_THAT(diagnose(facts_).front().command, HasSubstr("max_connections"));
}

TEST(AlertTitle, SaysIfOnlyAFailoverWouldHarmClients) {
    status::Alert alert;
    alert.summary = "web has no server";
    alert.is_urgent = true;
    alert.service = "web";
    alert.directors = {"d2"};
    EXPECT_EQ(alert_title(alert), "web has no server (on d2; clients would notice it after a failover)");

    alert.affects_clients = true;
    EXPECT_EQ(alert_title(alert), "web has no server (on d2)");
}

TEST_F(Doctors, NoticeThatThereAreTooManyConnections) {
    facts_.now->daemon.ipvs.limit = {
        .connections = 5, .max = 5, .refused = 12, .displaced = 0, .delayed = 0, .last_refused = status::at(990)};
    EXPECT_THAT(findings(), ElementsAre(Finding{"new clients were refused, because there were too many connections",
                                                "5 of 5 connections are in use, 12 were refused",
                                                "sysctl -w net.ipv4.vs.conn_max=10", status::AlertKind::full, true,
                                                status::at(990)}));
    facts_.now->taken = status::at(9000);
    EXPECT_THAT(found(), IsEmpty()) << "long ago";
}

TEST_F(Doctors, NoticeCertificatesAndLostCheckers) {
    auto& check = server().checks.emplace_back();
    check.certificate_days = 3;
    EXPECT_THAT(found(), IsEmpty()) << "it was made for six days";

    check.certificate_expires_soon = true;
    facts_.now->daemon.checker.state = status::CheckerState::lost;
    EXPECT_THAT(found(),
                ElementsAre(HasSubstr("the health checks do not run"), HasSubstr("certificate of 10.0.0.1:80 of web "
                                                                                 "expires soon")));
}

TEST_F(Doctors, NoticeClocksThatDiffer) {
    auto& peer = facts_.now->cluster.directors.emplace_back();
    peer.name = "lb-b";
    peer.ready = true;
    peer.clock_ahead = std::chrono::seconds(2);
    EXPECT_THAT(found(), IsEmpty());
    peer.clock_ahead = std::chrono::seconds(-90);
    ASSERT_THAT(found(), ElementsAre(HasSubstr("the clock of lb-b differs")));
    EXPECT_EQ(findings().front().detail, "it is 90 s behind");
}

TEST_F(Doctors, SayAFaultOnce) {
    facts_.now->daemon.self_check_fault = status::SelfCheckFault::forwarding;
    facts_.now->daemon.self_check_error = "net.ipv4.ip_forward is 0, but a service uses NAT";
    facts_.file.warnings = {
        {"net.ipv4.ip_forward is 0, but this service uses NAT", "f:1", "sysctl", status::HostFault::forwarding_off}};
    EXPECT_EQ(found().size(), 1U);
    facts_.file.warnings.clear();
    EXPECT_EQ(found().size(), 1U);
}

TEST_F(Doctors, ListOnlyTheFirstOfManyServers) {
    auto& servers = facts_.now->services.edit(0).servers;
    servers.front().state = status::ServerState::down;
    servers.resize(100, servers.front());
    const auto all = found();
    EXPECT_EQ(all.size(), 9U);
    EXPECT_EQ(all.back(), "92 more servers are down");
}

TEST_F(Doctors, WithoutLvsdStillLookAtTheFile) {
    facts_.earlier.reset();
    facts_.now.reset();
    facts_.file.errors = {{"unknown key", "f:3", ""}};
    EXPECT_THAT(found(),
                ElementsAre("f has 1 error, so lvsd would not start with it", "lvsd does not answer on this machine"));
}

TEST_F(Doctors, NothingSteersTheTerminal) {
    server().state = status::ServerState::down;
    server().reason = "\x1b]0;owned\x07";
    EXPECT_EQ(findings_text(findings(), {}, {}).find('\x1b'), std::string::npos);
}

}  // namespace
}  // namespace lvs::ctl
