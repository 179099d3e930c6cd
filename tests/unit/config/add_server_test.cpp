// SPDX-License-Identifier: GPL-2.0-or-later
//
// The own list of a service makes the configuration that the file would have made.
#include <fmt/core.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lvsd/config/model/listed_servers.hpp"
#include "tests/unit/config/kinds.hpp"

namespace lvs::config {
namespace {

// `entry` replaces each "@" in `keys`.
Config with_entry(std::string keys, std::string_view entry) {
    for (auto at = keys.find('@'); at != std::string::npos; at = keys.find('@'))
        keys.replace(at, 1, entry);
    const auto match = keys.starts_with("fwmark") ? "" : "address = '192.0.2.1:80'\n";
    const auto loaded = parse(fmt::format("[virtual_service.s]\n{}{}", match, keys), "f", test::kKinds);
    for (const auto& error : loaded.diagnostics)
        ADD_FAILURE() << to_string(error);
    const auto config = loaded.config.value();
    EXPECT_EQ(parse(print_effective(config, test::kKinds), "f", test::kKinds).config, config) << keys;
    EXPECT_EQ(parse(print_brief(config, test::kKinds), "f", test::kKinds).config, config) << keys;
    return config;
}

Result<void> add_servers(VirtualService& service, const model::ListedServers& servers, std::string_view route) {
    const AddedServerRules rules(service, test::kKinds);
    auto next = service;
    if (auto added = add_own_list(next, route); !added) return added;
    for (const auto& server : servers)
        if (auto valid = rules.validate(server.address); !valid) return valid;

    model::ListFaults faults;
    service = with_servers(
        next, {}, [&servers](const RealServer&) { return servers; }, faults);
    return {};
}

// Forgets where the servers have come from, and so their order.
Config without_sources(Config config) {
    auto& servers = config.services.at(0).servers;
    for (auto& server : servers) {
        server.source = model::ServerSource::file;
        server.has_siblings = false;
    }
    config.services.at(0).added_servers.reset();
    std::ranges::sort(servers, {}, &RealServer::address);
    return config;
}

TEST(AddServer, IsTheSameAsAnEntryInTheFile) {
    const std::pair<std::string, std::string> cases[] = {
        {"servers = [@]", ""},
        {"check = 'http'\nforward = 'dr'\nupper_threshold = 9\nservers = [@]", ""},
        {"check = 'http'\nservers = ['10.0.0.1:80', @]", ""},
        {"check = 'http'\nservers = [{ address = '10.0.0.1:80', check = 'tcp' }, @]", ""},
        {"servers = [{ address = '10.0.0.1:80', check = 'tcp' }, @]", ""},
        {"servers = [@]\n[service_defaults]\nupper_threshold = 4\ncheck = 'tcp'", ""},
        {"forward = 'proxy'\ncheck = 'tcp'\nservers = [@]", ""},
        {"check = 'tcp'\nroutes = [{ servers = [@] }, { path = '/a', servers = [@] }, { path = '/b', redirect = "
         "'https' }]",
         ""},
        {"routes = [{ host = 'a', servers = [@] }, { servers = ['10.0.0.1:80'] }]", "a"},
        {"routes = [{ host = 'a', servers = ['10.0.0.7:80'] }, { servers = [@] }]", "*"},
    };
    for (const auto& [keys, route] : cases) {
        auto config = with_entry(keys, "");
        const auto added = add_servers(config.services.at(0), {{*parse_endpoint("10.0.0.7:80")}}, route);
        ASSERT_TRUE(added) << keys << ": " << added.error().context;
        EXPECT_EQ(without_sources(config), without_sources(with_entry(keys, "'10.0.0.7:80'"))) << keys;
    }
}

TEST(AddServer, TakesTheWeightAndTheSettingsOfAddedServers) {
    auto service = with_entry("check = 'tcp'\nservers = ['10.0.0.1:80']\nadded_servers = { weight = 2, tier = 1 }", "")
                       .services.at(0);
    ASSERT_TRUE(add_servers(
        service, {{.address = *parse_endpoint("10.0.0.2:80"), .weight = 5}, {*parse_endpoint("10.0.0.3:80")}}, ""));
    EXPECT_EQ(service.servers.at(0).weight, Weight::of(1));
    EXPECT_EQ(service.servers.at(1).weight, Weight::of(5));
    EXPECT_EQ(service.servers.at(2).weight, Weight::of(2));
    EXPECT_EQ(service.servers.at(2).tier, 1);
    EXPECT_EQ(service.servers.at(2).checks, service.servers.at(0).checks);
}

TEST(AddServer, RefusesWhatTheFileRefuses) {
    const std::string routes = "routes = [{ host = 'a', servers = ['10.0.0.1:80'] }, { path = '/b/', servers = [] }]";
    const std::array<std::string, 4> cases[] = {
        {"", "[2001:db8::1]:80", "", "from IPVS to lvsd-proxy"},
        {"forward = 'nat'", "[2001:db8::1]:80", "", "is IPv6, but its service is IPv4"},
        {"forward = 'dr'", "10.0.0.1:81", "", "cannot change the port to 81"},
        {"", "10.0.0.1:0", "", "cannot have port 0"},
        {"", "0.0.0.0:80", "", "expected a unicast address"},
        {"", "224.0.0.1:80", "", "expected a unicast address"},
        {"forward = 'proxy'", "192.0.2.1:80", "", "is this service itself"},
        {"fwmark = 1\ncheck = 'tcp'", "10.0.0.1:0", "", "the check needs a `port`"},
        {"", "10.0.0.1:80", "a", "s has no routes"},
        {routes, "10.0.0.2:80", "", "have different servers; give `--route` with one of a, */b/"},
        {routes, "10.0.0.2:80", "c", "s has no route c"},
        {routes, "10.0.0.2:0", "a", "cannot have port 0"},
    };
    for (const auto& [keys, address, route, error] : cases) {
        const auto before = with_entry(keys, "").services.at(0);
        auto service = before;
        const auto added = add_servers(service, {{*parse_endpoint(address)}}, route);
        ASSERT_FALSE(added) << keys << " " << address;
        EXPECT_THAT(added.error().context, testing::HasSubstr(error));
        EXPECT_EQ(service, before);
    }
}

}  // namespace
}  // namespace lvs::config
