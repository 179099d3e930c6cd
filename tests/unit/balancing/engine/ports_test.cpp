// SPDX-License-Identifier: GPL-2.0-or-later
//
// Each listed port has its own health. At the end random histories; a failure prints its seed.
#include <fmt/core.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

#include "lvsd/balancing/engine/convert.hpp"
#include "tests/unit/balancing/engine/builder.hpp"

namespace lvs::engine {
namespace {

using model::ServerCondition;

// Servers on the ports 25, 143 and 993, and on a range from 7000 on. The file checks only port 25.
class MailSite {
public:
    static constexpr std::array<std::uint16_t, 3> kPorts{25, 143, 993};

    explicit MailSite(std::size_t servers = 2) {
        of = service("mail", "192.0.2.10:25", {});
        of.ports.push_back({*parse_endpoint("192.0.2.10:143")});
        of.ports.push_back({*parse_endpoint("192.0.2.10:993")});
        of.ports.push_back({.first = *parse_endpoint("192.0.2.10:7000"), .last_port = 7999});
        for (std::size_t i = 0; i < servers; ++i)
            of.servers.emplace_back(server(fmt::format("10.0.0.{}:25", i + 1), 1, {{.kind = "smtp"}})).follows_port =
                true;
    }

    void start() {
        engine.configure(now, config_of({of}), changes);
        for (const auto& check : engine.checks())
            engine.on_verdict(now, check.id, true, "connected", changes);
    }

    void find(std::size_t index, std::uint16_t port, ServerCondition condition) {
        const Endpoint target{of.servers.at(index).address.address, port};
        const bool is_up = condition == ServerCondition::fine;
        for (const auto& check : engine.checks())
            if (check.target == target)
                engine.on_verdict(now, check.id,
                                  {.up = is_up, .reason = is_up ? "connected" : "refused", .finding = {condition}},
                                  changes);
    }

    // The numbers of the servers that get new connections on this port, such as "12".
    [[nodiscard]] std::string serving(std::uint16_t port) const {
        const ipvs::AddressKey key{model::Protocol::tcp, {of.first_address()->address, port}};
        std::string numbers;
        for (const auto& [server, dest] : engine.desired().at(key).dests)
            if (dest.settings.weight != 0) numbers += to_string(server.address.address).back();
        return numbers;
    }

    [[nodiscard]] const ServiceStatus& status() const { return *engine.service("mail"); }

    model::VirtualService of;
    Engine engine;
    Time now{std::chrono::hours(1)};
    Changes changes;
};

TEST(Ports, ADeadPortStopsOnlyThatPortOfThatServer) {
    MailSite site;
    site.start();
    site.find(0, 143, ServerCondition::gone);

    EXPECT_EQ(site.serving(143), "2");
    EXPECT_EQ(site.serving(25), "12");
    EXPECT_EQ(site.serving(7000), "12");
    EXPECT_EQ(site.status().state, ServiceState::degraded);
    EXPECT_EQ(site.status().reason, "2 of 2 servers up, port 143 is down on 1");
    EXPECT_EQ(site.status().servers[0].reason, "smtp: connected; port 143 is down: tcp: refused");

    site.find(0, 143, ServerCondition::fine);
    EXPECT_EQ(site.serving(143), "12");
    EXPECT_EQ(site.status().state, ServiceState::up);
}

TEST(Ports, OnlyANoOfTheFilesCheckStopsTheOtherPorts) {
    MailSite site;
    site.start();

    site.find(0, 25, ServerCondition::gone);
    EXPECT_EQ(site.serving(25), "2");
    EXPECT_EQ(site.serving(143), "12");

    site.find(0, 25, ServerCondition::unfit);
    EXPECT_EQ(site.serving(143), "2");
    EXPECT_EQ(site.serving(7000), "2");
    EXPECT_EQ(site.status().servers[0].state, ServerState::down);
}

TEST(Ports, APortWithItsOwnCheckIsIndependent) {
    MailSite site;
    site.of.servers[0].checks = std::vector<model::Check>{{.kind = "smtp"}, {.kind = "imap", .port = 143}};
    site.start();
    site.find(0, 25, ServerCondition::unfit);

    EXPECT_EQ(site.serving(25), "2");
    EXPECT_EQ(site.serving(143), "12");
}

TEST(Ports, APortThatIsDownEverywhereKeepsItsServers) {
    MailSite site;
    site.start();
    site.find(0, 993, ServerCondition::gone);
    site.find(1, 993, ServerCondition::gone);

    EXPECT_EQ(site.serving(993), "12");
    EXPECT_THAT(site.status().dead_ports, testing::ElementsAre(DeadPort{993, std::nullopt}));
}

TEST(Ports, NoCheckIsImpliedWithoutOneOfAListedPortOrWithTheKey) {
    const auto count_checks = [](const model::Check& check, bool check_ports) {
        MailSite site(1);
        site.of.check_ports = check_ports;
        site.of.servers[0].checks = std::vector{check};
        site.start();
        return site.engine.checks().size();
    };

    EXPECT_EQ(count_checks(tcp_check(), true), 3U);
    EXPECT_EQ(count_checks(tcp_check(993), true), 3U);
    EXPECT_EQ(count_checks(tcp_check(), false), 1U);
    EXPECT_EQ(count_checks(tcp_check(81), true), 1U);
    EXPECT_EQ(count_checks({.kind = "icmp"}, true), 1U);
    EXPECT_EQ(count_checks({.kind = "tcp", .via = model::Via::service}, true), 1U);
}

TEST(Ports, ACheckOverUdpDoesNotSpeakForTcpOnItsPort) {
    auto voice =
        service("voice", "192.0.2.10:5060",
                {server("10.0.0.1:5060", 1, {{.kind = "sip"}}), server("10.0.0.2:5060", 1, {{.kind = "sip"}})});
    voice.ports.push_back({*parse_endpoint("192.0.2.10:5060"), model::Protocol::udp});
    Engine engine;
    Changes changes;
    engine.configure(Time(), config_of({voice}), changes);
    for (const auto& each : engine.checks()) {
        const bool is_closed = each.check->kind == "tcp" && each.target == parse_endpoint("10.0.0.1:5060");
        engine.on_verdict(Time(), each.id, !is_closed, "said so", changes);
    }

    EXPECT_EQ(dests(engine, "192.0.2.10:5060"), "10.0.0.1:5060=0 10.0.0.2:5060=1");
    EXPECT_EQ(engine.service("voice")->state, ServiceState::degraded);
}

TEST(Ports, ChecksOfListedPortsSendTheProxyHeader) {
    MailSite site(1);
    site.of.proxy.proxy_protocol = model::ProxyProtocol::v2;
    site.of.servers[0].checks = std::vector{tcp_check(), tcp_check(143), tcp_check(81)};
    site.start();

    for (const auto& each : site.engine.checks())
        EXPECT_EQ(each.check->proxy_protocol.has_value(), each.target.port != 81) << each.target.port;
}

TEST(Ports, AMarkWithSessionsPrefersServersThatHaveAllPorts) {
    MailSite site;
    site.of.persistence = std::chrono::minutes(5);
    site.of.port_set.mark = Fwmark::of(7);
    site.start();
    const auto count_marked = [&site] {
        return site.engine.desired().at(ipvs::FwmarkKey{Family::ipv4, 7}).dests.size();
    };

    site.find(0, 143, ServerCondition::gone);
    EXPECT_EQ(count_marked(), 1U);
    site.find(1, 993, ServerCondition::gone);
    EXPECT_EQ(count_marked(), 2U);
}

TEST(Ports, EachFamilyKeepsItsServersIfAPortIsDownOnAllOfThem) {
    MailSite site;
    site.of.persistence = std::chrono::minutes(5);
    site.of.port_set.mark = Fwmark::of(7);
    site.of.ports.push_back({*parse_endpoint("[2001:db8::10]:25")});
    site.of.ports.push_back({*parse_endpoint("[2001:db8::10]:143")});
    site.of.servers[1].address = *parse_endpoint("[fd00::2]:25");
    site.start();
    site.find(1, 143, ServerCondition::gone);

    EXPECT_EQ(dests(site.engine, "[2001:db8::10]:143"), "[fd00::2]:143=1");
    EXPECT_THAT(site.engine.desired().at(ipvs::FwmarkKey{Family::ipv6, 7}).dests, testing::SizeIs(1));
    EXPECT_THAT(site.status().dead_ports, testing::ElementsAre(DeadPort{143, Family::ipv6}));
}

TEST(Ports, ASorryServerWithADeadPortStillServes) {
    MailSite site;
    site.of.persistence = std::chrono::minutes(5);
    site.of.port_set.mark = Fwmark::of(7);
    site.of.sorry_server = site.of.servers.back();
    site.of.servers.pop_back();
    site.start();

    for (const auto& check : site.engine.checks())
        if (check.target == parse_endpoint("10.0.0.2:143"))
            site.engine.on_verdict(site.now, check.id, false, "refused", site.changes);
    site.find(0, 25, ServerCondition::unfit);

    const auto& marked = site.engine.desired().at(ipvs::FwmarkKey{Family::ipv4, 7}).dests;
    const auto sorry = marked.find({Endpoint{site.of.sorry_server->address.address, 0}});
    ASSERT_NE(sorry, marked.end());
    EXPECT_EQ(sorry->second.settings.weight, 1);
}

TEST(Ports, AServerWithADeadPortTakesTheSessionsOfOneThatHangs) {
    MailSite site;
    site.of.persistence = std::chrono::minutes(5);
    site.start();
    site.find(1, 993, ServerCondition::gone);
    site.find(0, 25, ServerCondition::silent);
    ASSERT_EQ(dests(site.engine, "192.0.2.10:25"), "10.0.0.1:25=0 10.0.0.2:25=1");

    site.now += std::chrono::minutes(1);
    for (const auto& check : site.engine.checks())
        if (check.target.address == site.of.servers[1].address.address)
            site.engine.on_run(site.now, check.id, {.began = site.now, .passed = check.target.port != 993},
                               site.changes);
    EXPECT_EQ(dests(site.engine, "192.0.2.10:25"), "10.0.0.2:25=1");
}

TEST(Ports, ARangeThatReplacesListedPortsCutsNoConnection) {
    MailSite site;
    site.start();
    const auto reload_and_wait = [&site] {
        site.engine.configure(site.now, config_of({site.of}), site.changes);
        site.now += 2 * site.of.drain_timeout;
        site.engine.advance(site.now, site.changes);
    };

    site.of.ports = {{.first = *parse_endpoint("192.0.2.10:25"), .last_port = 7999}};
    reload_and_wait();
    EXPECT_EQ(dests(site.engine, "192.0.2.10:143"), "10.0.0.1:143=0 10.0.0.2:143=0");

    site.of.servers.pop_back();
    reload_and_wait();
    EXPECT_EQ(dests(site.engine, "192.0.2.10:143"), "10.0.0.1:143=0");
}

TEST(Ports, TheEntryOfASplitRangeStaysWithItsServiceUntilThatLosesItsPorts) {
    MailSite site;
    site.start();
    auto other = service("other", "192.0.2.10:7500", {server("10.0.0.9:7500")});
    other.ports.front().last_port = 7999;
    const auto reload_and_wait = [&] {
        site.engine.configure(site.now, config_of({site.of, other}), site.changes);
        site.now += 2 * site.of.drain_timeout;
        site.engine.advance(site.now, site.changes);
    };

    site.of.ports.back() = {.first = *parse_endpoint("192.0.2.10:7001"), .last_port = 7499};
    reload_and_wait();
    EXPECT_EQ(dests(site.engine, "192.0.2.10:7000"), "10.0.0.1:7000=0 10.0.0.2:7000=0");

    site.of.ports.pop_back();
    reload_and_wait();
    EXPECT_EQ(dests(site.engine, "192.0.2.10:7000"), "absent");
}

TEST(Ports, ADrainFromADirectorWithAnotherFirstPortHoldsOnceItHasMoved) {
    MailSite site;
    site.start();
    site.engine.set_admin(site.now, {"mail", *parse_endpoint("10.0.0.1:143")}, AdminOverride{}, site.changes);

    site.engine.configure(site.now, config_of({site.of}), site.changes);
    EXPECT_EQ(site.serving(25), "2");
}

TEST(Ports, ARemovedServiceGivesUpItsRange) {
    MailSite site;
    site.start();
    site.engine.configure(site.now, config_of({}), site.changes);

    const auto& left = *site.engine.service_list().at(0);
    EXPECT_THAT(service_matches(*left.config, left.keys),
                testing::Each(testing::Field(&ipvs::ServiceMatch::last_port, 0)));
}

// If a port works on any server, its clients reach exactly those servers. Else the service is not called up.
TEST(Ports, NoHistorySendsClientsToADeadPortWhileOneWorks) {
    constexpr std::size_t kMailServers = 3;
    for (unsigned seed = 1; seed <= 100; ++seed) {
        SCOPED_TRACE(fmt::format("seed {}", seed));
        std::mt19937 random(seed);
        MailSite site(kMailServers);
        if (seed % 2 == 0) site.of.persistence = std::chrono::minutes(5);
        site.start();

        std::set<std::pair<std::size_t, std::uint16_t>> dead;
        for (int step = 0; step < 40; ++step) {
            const std::pair changed{random() % kMailServers, MailSite::kPorts.at(random() % MailSite::kPorts.size())};
            if (dead.erase(changed) == 0) dead.insert(changed);
            site.find(changed.first, changed.second,
                      dead.contains(changed) ? ServerCondition::gone : ServerCondition::fine);

            if (random() % 5 == 0) {
                site.of.drain_timeout += std::chrono::seconds(1);
                site.engine.configure(site.now, config_of({site.of}), site.changes);
            }

            ASSERT_EQ(site.status().state == ServiceState::up, dead.empty()) << "step " << step;
            for (const auto port : MailSite::kPorts) {
                std::string working;
                for (std::size_t i = 0; i < kMailServers; ++i)
                    if (!dead.contains({i, port})) working += std::to_string(i + 1);
                if (working.empty()) continue;
                ASSERT_EQ(site.serving(port), working) << "step " << step << ", port " << port;
            }
        }
    }
}

}  // namespace
}  // namespace lvs::engine
