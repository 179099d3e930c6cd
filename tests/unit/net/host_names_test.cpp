// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/net/names/host_names.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lvsd/net/names/resolver.hpp"

namespace lvs::director {
namespace {

model::RealServer server(const std::string& address, const std::string& host = "",
                         model::Resolve resolve = model::Resolve::start) {
    model::RealServer out;
    out.address = *parse_endpoint(address);
    out.host = host;
    if (!host.empty()) out.resolve = resolve;
    return out;
}

TEST(HostNames, BecomeAddresses) {
    model::Config config;
    model::VirtualService service;
    service.servers = {server("10.0.0.1:80"), server("0.0.0.0:80", "web"), server("0.0.0.0:81", "web"),
                       server("0.0.0.0:80", "same"), server("0.0.0.0:80", "unknown")};
    service.sorry_server = server("0.0.0.0:80", "unknown");
    config.services = {service};
    const model::HostAddresses known{{{"web", Family::ipv4}, {{*IpAddress::parse("10.0.0.2")}}},
                                     {{"same", Family::ipv4}, {{*IpAddress::parse("10.0.0.1")}}},
                                     {{"unknown", Family::ipv6}, {{*IpAddress::parse("2001:db8::1")}}}};
    const auto out = with_addresses(config, known);
    ASSERT_EQ(out.services[0].servers.size(), 3U);
    EXPECT_EQ(to_string(out.services[0].servers[1].address), "10.0.0.2:80");
    EXPECT_EQ(to_string(out.services[0].servers[2].address), "10.0.0.2:81");
    EXPECT_FALSE(out.services[0].sorry_server);
}

TEST(HostNames, AreFollowedIfOneServerWantsIt) {
    model::Config config;
    config.services.resize(2);
    config.services[0].servers = {server("0.0.0.0:80", "web", model::Resolve::follow), server("10.0.0.1:80")};
    config.services[1].servers = {server("0.0.0.0:80", "web"), server("[::]:80", "web")};
    const auto names = host_names_in(config);
    ASSERT_EQ(names.size(), 2U);
    EXPECT_EQ(names.at({"web", Family::ipv4}), model::Resolve::follow);
    EXPECT_EQ(names.at({"web", Family::ipv6}), model::Resolve::start);
}

model::HostRecord record(const char* address, std::uint16_t port = 0, std::uint16_t priority = 0,
                         std::uint16_t weight = 0) {
    return {*IpAddress::parse(address), port, priority, weight, port == 0 ? "" : "a.example"};
}

TEST(HostNames, GiveARouteOneServerForEachAddress) {
    model::Config config;
    auto& service = config.services.emplace_back();
    service.servers = {server("10.0.0.2:80"), server("0.0.0.0:80", "web")};
    service.servers[1].checks = {{.kind = "tcp"}};
    service.pools = {{.name = "fixed", .servers = {{service.servers[0].address}}},
                     {.name = "named", .servers = {{service.servers[1].address, "web"}}}};
    const auto out = with_addresses(config, {{{"web"}, {record("10.0.0.1"), record("10.0.0.2")}}}).services[0];
    ASSERT_EQ(out.servers.size(), 2U);
    ASSERT_EQ(out.pools[1].servers.size(), 2U);
    EXPECT_EQ(out.pools[1].servers[1].endpoint(), out.pools[0].servers.at(0).endpoint());
    EXPECT_EQ(out.pools[0].servers[0].checks, std::vector<model::Check>())
        << "the check of the name counts only in its route";
    EXPECT_EQ(out.servers[0].checks.size(), 1U);
    EXPECT_EQ(out.servers[1].own_host(), "") << "a drain must not move to a sibling";
    EXPECT_TRUE(with_addresses(config, {}).services[0].pools[1].servers.empty());
    for (const auto tier : {0U, 1U}) {
        std::vector<std::string> conflicts;
        service.servers[1].tier = static_cast<std::uint8_t>(tier);
        (void)with_addresses(config, {{{"web"}, {record("10.0.0.1"), record("10.0.0.2")}}}, &conflicts);
        EXPECT_EQ(conflicts.size(), tier);
    }
}

TEST(HostNames, AddThePrioritiesOfSrvRecordsToTheTierOfEachPool) {
    model::Config config;
    auto& service = config.services.emplace_back();
    auto& written = service.servers.emplace_back(server("0.0.0.0:1", "_h._tcp.example"));
    written.is_srv = true;
    written.tier = 1;
    service.pools = {{.servers = {{written.address, written.host}}}};
    service.pools[0].servers[0].tier = 4;

    auto spare = record("10.0.0.2");
    spare.priority = 20;
    const auto out = with_addresses(config, {{host_key_of(written), {record("10.0.0.1"), spare}}}).services[0];
    EXPECT_EQ(out.pools[0].servers.at(0).tier, 4);
    EXPECT_EQ(out.pools[0].servers.at(1).tier, 5);
}

TEST(HostNames, TakePortsWeightsAndTiersFromSrvRecords) {
    model::Config config;
    auto& written = config.services.emplace_back().servers.emplace_back(server("0.0.0.0:1", "_h._tcp.example"));
    written.is_srv = true;
    const auto out = with_addresses(
        config, {{{written.host, Family::ipv4, true}, {record("10.0.0.1", 81, 50, 7), record("10.0.0.1", 82, 10, 0)}}});
    const auto& servers = out.services[0].servers;
    ASSERT_EQ(servers.size(), 2U);
    EXPECT_EQ(std::tuple(servers[0].address.port, servers[0].weight.value(), servers[0].tier), std::tuple(81, 7, 1));
    EXPECT_EQ(std::tuple(servers[1].address.port, servers[1].weight.value(), servers[1].tier), std::tuple(82, 1, 0));
    EXPECT_EQ(servers[0].host, "a.example");
}

struct FollowedName : testing::Test {
    FollowedName() {
        model::Config config;
        config.services.emplace_back().servers = {server("0.0.0.0:80", "web", model::Resolve::follow)};
        names.configure(host_names_in(config));
    }
    // Answers the open lookup, and goes on to the next one. Returns the pause between them.
    Duration answer(const runner::CommandEnd& end) {
        names.on_answer(now, key, end, events);
        const auto before = std::exchange(now, names.deadline().value());
        EXPECT_EQ(names.take_due(now), std::vector{key});
        return now - before;
    }
    static runner::CommandEnd with(std::vector<model::HostRecord> records, std::uint32_t ttl,
                                   resolver::Answer::Transport how = {}) {
        return {.output = resolver::print_answer({std::move(records), ttl, how})};
    }
    model::HostKey key{"web"};
    HostNames names{{}};
    Time now{};
    std::vector<events::Event> events;
};

TEST_F(FollowedName, IsAskedAgainAfterItsTtlWithinLimits) {
    using namespace std::chrono_literals;
    EXPECT_EQ(answer(with({record("10.0.0.1")}, 0)), 2s);
    EXPECT_EQ(answer(with({record("10.0.0.1")}, 7)), 7s);
    EXPECT_EQ(answer(with({record("10.0.0.1")}, 600)), 30s);
    EXPECT_EQ(events.size(), 1U);
}

TEST_F(FollowedName, KeepsItsAddressesThroughAnErrorAndSaysSo) {
    const std::vector all{record("10.0.0.1"), record("10.0.0.2"), record("10.0.0.3")};
    answer(with(all, 0, resolver::Answer::Transport::tcp));
    for (const auto& bad : {runner::CommandEnd{.number = static_cast<int>(resolver::LookupStatus::no_name)},
                            with({all[0], all[1]}, 0, resolver::Answer::Transport::tcp_failed)}) {
        answer(bad);
        EXPECT_EQ(names.known().at(key), all);
        EXPECT_THAT(names.failures(), testing::ElementsAre(testing::HasSubstr("keeping 10.0.0.1, 10.0.0.2, 10.0.0.3")));
    }
    answer(with({all[2]}, 0));
    EXPECT_EQ(names.known().at(key), std::vector{all[2]});
    EXPECT_TRUE(names.failures().empty());
}

}  // namespace
}  // namespace lvs::director
