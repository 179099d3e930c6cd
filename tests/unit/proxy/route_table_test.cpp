// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/route_table.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <random>

namespace lvs::proxy {
namespace {

struct Match {
    std::string host, path;
};

// Routes with only one host and one path.
class SimpleTable {
public:
    explicit SimpleTable(const std::vector<Match>& routes = {}) {
        std::vector<model::RouteMatch> all;
        for (const auto& [host, path] : routes)
            all.push_back({host.empty() ? std::vector<std::string>() : std::vector{host},
                           path.empty() ? std::vector<std::string>() : std::vector{path}});
        table_ = RouteTable(std::move(all));
    }
    std::optional<std::uint32_t> find(std::string_view host, std::string_view path) const {
        http::Head head;
        head.host = host;
        return table_.find({head, path}).route;
    }

private:
    RouteTable table_;
};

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
    const SimpleTable route_table(routes);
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
    const SimpleTable route_table(std::vector<Match>{{"a.org", "/x/"}});
    EXPECT_EQ(route_table.find("a.org", "/"), std::nullopt);
    EXPECT_EQ(route_table.find("b.org", "/x/"), std::nullopt);
    EXPECT_EQ(SimpleTable().find("a.org", "/"), std::nullopt);
}

TEST(RouteTable, matches_whole_segments) {
    const SimpleTable route_table(std::vector<Match>{{"", "/a/b/c/"}, {"", "/a"}, {"", "//"}});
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
    const SimpleTable route_table(routes);
    for (std::uint32_t i = 0; i < routes.size(); ++i)
        ASSERT_EQ(route_table.find("a.org", routes[i].path + "x/y"), i);
}

http::Head request(const std::string& method, const std::string& authority, const std::string& target,
                   const std::string& canary = {}) {
    http::Head out;
    out.method = method;
    out.target = target;
    EXPECT_TRUE(out.fields.add("Host", authority) && (canary.empty() || out.fields.add("x-canary", canary)));
    http::HopByHop hop;
    EXPECT_FALSE(http::finish_request(out, hop));
    return out;
}

TEST(RouteTable, tests_each_condition) {
    model::Networks office{{"10.0.0.0/8"}, {*parse_prefix("10.0.0.0/8")}};
    const auto matches = [](const model::RouteMatch& match, const http::Head& head, const char* client = "192.0.2.1") {
        return RouteTable({match}).find({head, head.path(), *IpAddress::parse(client)}).route.has_value();
    };
    const auto head = request("POST", "A.org:8080", "/Api/v2.php?a=1&k%65y=x+y&flag", "yes");
    for (const auto& match :
         std::vector<model::RouteMatch>{{.hosts = {"b.org", "a.org"}},
                                        {.hosts = {"a.org:8080"}, .exact_host = true},
                                        {.prefixes = {"/Ap"}},
                                        {.paths = {"/api/"}, .ignores_case = true},
                                        {.exact_paths = {"/Api/v2.php"}},
                                        {.suffixes = {".js", ".php"}},
                                        {.regex = "/v[0-9]\\."},
                                        {.regex = "^/api", .ignores_case = true},
                                        {.methods = {"GET", "POST"}},
                                        {.headers = {"X-Canary", "X-Canary: yes", "X-Canary ~ ^y", "Host ~ :8080$"}},
                                        {.query = {"flag", "key=x y", "a ~ ^[0-9]$"}}})
        EXPECT_TRUE(matches(match, head)) << name_of(match);
    for (const auto& match : std::vector<model::RouteMatch>{{.hosts = {"a.org"}, .exact_host = true},
                                                            {.prefixes = {"/ap"}},
                                                            {.exact_paths = {"/Api/"}},
                                                            {.suffixes = {".PHP"}},
                                                            {.regex = "^/api"},
                                                            {.methods = {"GET"}},
                                                            {.headers = {"X-Canary", "X-Other"}},
                                                            {.headers = {"X-Canary: YES"}},
                                                            {.query = {"fla"}},
                                                            {.query = {"a=2"}},
                                                            {.clients = office}})
        EXPECT_FALSE(matches(match, head)) << name_of(match);
    EXPECT_TRUE(matches({.clients = office}, head, "10.1.2.3"));
}

TEST(RouteTable, gives_up_on_a_search_that_takes_quadratic_time) {
    const RouteTable table({{.regex = "[a-z]+[0-9]"}, {}});
    const auto head = request("GET", "a", "/" + std::string(8000, 'a') + "-1");
    const auto found = table.find({head, head.path()});
    EXPECT_TRUE(found.is_too_costly);
    EXPECT_EQ(found.route, std::nullopt) << "the request must not fall through to another route";
    EXPECT_EQ(table.find({head, "/" + std::string(8000, 'a') + "1"}).route, 0U);
}

// The reference asks each route alone whether it matches, and orders the answers as the guide says.
TEST(RouteTable, follows_the_order_of_precedence_for_random_routes) {
    const std::vector<std::string> hosts{"", "a.org", "b.a.org", "*.org", "*.a.org"},
        paths{"/", "/a", "/a/", "/A/b", "/a/b", "/a/b/", "/ab", "/b/"};
    for (unsigned seed = 0; seed < 300; ++seed) {
        SCOPED_TRACE(seed);
        std::mt19937 random(seed);
        const auto pick = [&random](const auto& list) { return list[random() % list.size()]; };
        std::vector<model::RouteMatch> routes(1 + random() % 12);
        for (auto& route : routes) {
            if (const auto host = pick(hosts); !host.empty()) route.hosts = {host};
            (random() % 2 == 0 ? route.prefixes : route.exact_paths) = {pick(paths)};
            if (random() % 4 == 0) route.methods = {"GET"};
            route.ignores_case = random() % 4 == 0;
            route.priority = random() % 6 == 0 ? 1 : 0;
        }
        const RouteTable table(routes);
        for (int i = 0; i < 30; ++i) {
            const auto head =
                request(random() % 2 == 0 ? "GET" : "PUT", pick(std::array{"a.org", "b.a.org", "c.org", "x"}),
                        pick(paths) + pick(std::array{"", "x"}));
            std::optional<std::uint32_t> expected;
            std::tuple<int, std::size_t, bool, std::size_t, std::size_t> best;
            for (std::uint32_t k = 0; k < routes.size(); ++k) {
                const auto& route = routes[k];
                const auto host = route.hosts.empty() ? "" : route.hosts[0];
                const bool is_exact = route.prefixes.empty();
                const auto text = is_exact ? route.exact_paths[0] : route.prefixes[0];
                const auto part = head.path().substr(0, is_exact ? SIZE_MAX : text.size());
                const bool has_host =
                    host.empty() || host == head.host || (host[0] == '*' && head.host.ends_with(host.substr(1)));
                if (!has_host || !(route.ignores_case ? http::is_same(part, text) : part == text) ||
                    (!route.methods.empty() && head.method != "GET"))
                    continue;
                const std::tuple rank(route.priority, host == head.host ? 1000 : host.size(), is_exact, text.size(),
                                      route.methods.size());
                if (!expected || rank > best) std::tie(expected, best) = std::pair(k, rank);
            }
            ASSERT_EQ(table.find({head, head.path()}).route, expected) << head.host << head.target;
        }
    }
}

}  // namespace
}  // namespace lvs::proxy
