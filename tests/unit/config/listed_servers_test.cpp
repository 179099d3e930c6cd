// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/config/model/listed_servers.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace lvs::model::listed {
namespace {

RealServer server(const std::string& address, const std::string& host = "", Resolve resolve = Resolve::start) {
    RealServer out;
    out.address = *parse_endpoint(address);
    out.host = host;
    if (!host.empty()) out.resolve = resolve;
    return out;
}

TEST(ListedServers, BecomeAddresses) {
    Config config;
    VirtualService service;
    service.servers = {server("10.0.0.1:80"), server("0.0.0.0:80", "web"), server("0.0.0.0:81", "web"),
                       server("0.0.0.0:80", "same"), server("0.0.0.0:80", "unknown")};
    service.sorry_server = server("0.0.0.0:80", "unknown");
    config.services = {service};
    const ListContents known{{{"web", Family::ipv4}, {{{*IpAddress::parse("10.0.0.2"), 0}}}},
                             {{"same", Family::ipv4}, {{{*IpAddress::parse("10.0.0.1"), 0}}}},
                             {{"unknown", Family::ipv6}, {{{*IpAddress::parse("2001:db8::1"), 0}}}}};
    const auto out = with_servers(config, known);
    ASSERT_EQ(out.services[0].servers.size(), 3U);
    EXPECT_EQ(to_string(out.services[0].servers[1].address), "10.0.0.2:80");
    EXPECT_EQ(to_string(out.services[0].servers[2].address), "10.0.0.2:81");
    EXPECT_FALSE(out.services[0].sorry_server);
}

TEST(ListedServers, AreFollowedIfOneServerWantsIt) {
    Config config;
    config.services.resize(2);
    config.services[0].servers = {server("0.0.0.0:80", "web", Resolve::follow), server("10.0.0.1:80")};
    config.services[1].servers = {server("0.0.0.0:80", "web"), server("[::]:80", "web")};
    const auto names = lists_in(config);
    ASSERT_EQ(names.size(), 2U);
    EXPECT_EQ(names.at({"web", Family::ipv4}), Resolve::follow);
    EXPECT_EQ(names.at({"web", Family::ipv6}), Resolve::start);
}

ListedServer record(const char* address, std::uint16_t port = 0, std::uint16_t priority = 0, std::uint16_t weight = 0) {
    if (port == 0) return {{*IpAddress::parse(address), 0}};
    return {{*IpAddress::parse(address), port}, priority, weight, "a.example"};
}

TEST(ListedServers, GiveARouteOneServerForEachAddress) {
    Config config;
    auto& service = config.services.emplace_back();
    service.servers = {server("10.0.0.2:80"), server("0.0.0.0:80", "web")};
    service.servers[1].checks = {{.kind = "tcp"}};
    service.pools = {{.name = "fixed", .servers = {{service.servers[0].address}}},
                     {.name = "named", .servers = {{service.servers[1].address, "web"}}}};
    const auto out = with_servers(config, {{{"web"}, {record("10.0.0.1"), record("10.0.0.2")}}}).services[0];
    ASSERT_EQ(out.servers.size(), 2U);
    ASSERT_EQ(out.pools[1].servers.size(), 2U);
    EXPECT_EQ(out.pools[1].servers[1].endpoint(), out.pools[0].servers.at(0).endpoint());
    EXPECT_EQ(out.pools[0].servers[0].checks, Checks()) << "the check of the name counts only in its route";
    EXPECT_EQ(out.servers[0].checks.size(), 1U);
    EXPECT_EQ(out.servers[1].own_host(), "") << "a drain must not move to a sibling";
    EXPECT_TRUE(with_servers(config, {}).services[0].pools[1].servers.empty());
    for (const auto tier : {0U, 1U}) {
        ListFaults faults;
        service.servers[1].tier = static_cast<std::uint8_t>(tier);
        const auto both = [](const RealServer&) { return std::vector{record("10.0.0.1"), record("10.0.0.2")}; };
        (void)with_servers(service, {}, both, faults);
        EXPECT_EQ(faults.conflicts.size(), tier);
    }
}

TEST(ListedServers, AddThePrioritiesOfSrvRecordsToTheTierOfEachPool) {
    Config config;
    auto& service = config.services.emplace_back();
    auto& written = service.servers.emplace_back(server("0.0.0.0:1", "_h._tcp.example"));
    written.source = ServerSource::srv;
    written.tier = 1;
    service.pools = {{.servers = {{written.address, written.host}}}};
    service.pools[0].servers[0].tier = 4;

    auto spare = record("10.0.0.2", 80);
    spare.priority = 20;
    const auto out = with_servers(config, {{list_of(written), {record("10.0.0.1", 80), spare}}}).services[0];
    EXPECT_EQ(out.pools[0].servers.at(0).tier, 4);
    EXPECT_EQ(out.pools[0].servers.at(1).tier, 5);
}

TEST(ListedServers, TakePortsWeightsAndTiersFromSrvRecords) {
    Config config;
    auto& written = config.services.emplace_back().servers.emplace_back(server("0.0.0.0:1", "_h._tcp.example"));
    written.source = ServerSource::srv;
    const auto out = with_servers(
        config, {{{written.host, Family::ipv4, true}, {record("10.0.0.1", 81, 50, 7), record("10.0.0.1", 82, 10, 0)}}});
    const auto& servers = out.services[0].servers;
    ASSERT_EQ(servers.size(), 2U);
    EXPECT_EQ(std::tuple(servers[0].address.port, servers[0].weight.value(), servers[0].tier), std::tuple(81, 7, 1));
    EXPECT_EQ(std::tuple(servers[1].address.port, servers[1].weight.value(), servers[1].tier), std::tuple(82, 1, 0));
    EXPECT_EQ(servers[0].host, "a.example");
}

TEST(ListedServers, WithWeightZeroServeOnlyAfterTheOthersOfTheirPriority) {
    VirtualService service;
    service.servers.push_back(server("0.0.0.0:1", "_h._tcp.example"));
    service.servers[0].source = ServerSource::srv;
    const auto tiers_of = [&service](ListedServers list) {
        ListFaults faults;
        std::vector<int> tiers;
        for (const auto& each : with_servers(
                                    service, {}, [&list](const RealServer&) { return list; }, faults)
                                    .servers)
            tiers.push_back(each.tier);
        return tiers;
    };

    EXPECT_THAT(tiers_of({record("10.0.0.1", 80, 0, 0), record("10.0.0.2", 80, 0, 1), record("10.0.0.3", 80, 5, 1)}),
                testing::ElementsAre(1, 0, 2));
    EXPECT_THAT(tiers_of({record("10.0.0.1", 80, 0, 0), record("10.0.0.2", 80, 0, 0)}), testing::ElementsAre(0, 0));
}

TEST(ListedServers, EndAtTheLimitOfTheFile) {
    VirtualService service;
    service.servers = {server("10.9.0.1:80"), server("0.0.0.0:80", "web")};
    ListedServers list;
    for (std::uint32_t i = 0; i < kMaxServers + 2; ++i)
        list.push_back({{IpAddress::from_v4(0x0a000001 + i), 0}});

    ListFaults faults;
    EXPECT_EQ(with_servers(
                  service, {}, [&list](const RealServer&) { return list; }, faults)
                  .servers.size(),
              kMaxServers);
    EXPECT_THAT(faults.refused, testing::ElementsAre(testing::HasSubstr("and 2 more of web: beyond the limit")));
}

}  // namespace
}  // namespace lvs::model::listed
