// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/route_table.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

namespace lvs::proxy {
namespace {

TEST(RouteTable, prefers_the_more_specific_route) {
    const std::vector<Match> routes{
        {"", ""},                          // 0
        {"*.org", ""},                     // 1
        {"*.example.org", "/"},            // 2
        {"www.example.org", "/api/"},      // 3
        {"www.example.org", "/api/v2/"},   // 4
        {"www.example.org", "/api/v2/x"},  // 5
        {"", "/health"},                   // 6
    };
    const RouteTable route_table(routes);
    const auto find = [&route_table](std::string_view host, std::string_view path) {
        return route_table.find(host, path).value();
    };
    EXPECT_EQ(find("www.example.org", "/api/v2/x"), 5U);
    EXPECT_EQ(find("www.example.org", "/api/v2/xy"), 4U);
    EXPECT_EQ(find("www.example.org", "/api/"), 3U);
    EXPECT_EQ(find("www.example.org", "/api"), 2U) << "no route of the name has this path";
    EXPECT_EQ(find("a.b.example.org", "/api/"), 2U);
    EXPECT_EQ(find("example.org", "/api/"), 1U) << "a wildcard stands for one name at least";
    EXPECT_EQ(find("example.net", "/"), 0U);
    EXPECT_EQ(find("example.net", "/health"), 6U);
    EXPECT_EQ(find("", "/"), 0U);
    EXPECT_EQ(find("wwwexample.org", "/"), 1U);
}

TEST(RouteTable, says_when_nothing_matches) {
    const RouteTable route_table(std::vector<Match>{{"a.org", "/x/"}});
    EXPECT_EQ(route_table.find("a.org", "/"), std::nullopt);
    EXPECT_EQ(route_table.find("b.org", "/x/"), std::nullopt);
    EXPECT_EQ(RouteTable().find("a.org", "/"), std::nullopt);
}

TEST(RouteTable, matches_whole_segments) {
    const RouteTable route_table(std::vector<Match>{{"", "/a/b/c/"}, {"", "/a"}, {"", "//"}});
    for (const auto* path : {"", "*", "/", "/a/", "/ab", "/a/b/", "/a/b/c", "/a//b/c/"})
        EXPECT_EQ(route_table.find("", path), std::nullopt) << path;
    EXPECT_EQ(route_table.find("", "/a/b/c//"), 0U);
    EXPECT_EQ(route_table.find("", "/a"), 1U);
    EXPECT_EQ(route_table.find("", std::string(60'000, '/')), 2U);
}

// A linear search would need minutes.
TEST(RouteTable, finds_each_of_many_routes_at_once) {
    std::vector<Match> routes;
    for (int i = 0; i < 200'000; ++i)
        routes.push_back({"a.org", "/app" + std::to_string(i) + "/"});
    const RouteTable route_table(routes);
    for (std::uint32_t i = 0; i < routes.size(); ++i)
        ASSERT_EQ(route_table.find("a.org", routes[i].path + "x/y"), i);
}

Endpoint at(std::uint16_t port) {
    return {IpAddress::from_v4(0x0a000001), port};
}

TEST(Pool, gives_each_server_its_share_without_bursts) {
    Pool pool({{at(1), 5}, {at(2), 1}, {at(3), 0}, {at(4), 2}});
    std::map<int, int> count;
    int in_a_row = 0, last = 0;
    for (int i = 0; i < 80; ++i) {
        const int port = pool.choose()->address.port;
        ++count[port];
        in_a_row = port == last ? in_a_row + 1 : 1;
        last = port;
        EXPECT_LE(in_a_row, 3);
    }
    EXPECT_EQ(count, (std::map<int, int>{{1, 50}, {2, 10}, {4, 20}}));
}

TEST(Pool, finds_a_draining_server_but_never_chooses_it) {
    Pool pool({{at(1), 0}, {at(2), 1}});
    EXPECT_NE(pool.find(stats_key(at(1))), nullptr);
    EXPECT_EQ(pool.choose()->address, at(2));
    EXPECT_EQ(pool.choose({at(2)}), nullptr);
}

TEST(Pool, avoids_servers_that_failed) {
    Pool pool({{at(1), 100}, {at(2), 1}});
    EXPECT_EQ(pool.choose({at(1)})->address, at(2));
    EXPECT_EQ(pool.choose({at(1), at(2)}), nullptr);
    EXPECT_EQ(Pool({{at(1), 0}}).choose(), nullptr);
}

}  // namespace
}  // namespace lvs::proxy
