// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/metrics/http.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace lvs::metrics {
namespace {

const auto kText = std::make_shared<const std::string>("text");
const PageFiles kPage{{"standalone.html", kText}, {"index.js", kText}};

// Returns the status code, or "query" if the request reaches lvsd.
std::string outcome(const Request& request, bool has_page = true) {
    const auto names =
        own_names("LB1", "127.0.1.1\tlb1.example.org lb1 # old.example\n192.0.2.9 lb1.foreign.example\n");
    const auto routed = route(request, {.has_page = has_page, .hosts = names}, kPage);
    const auto* response = std::get_if<Response>(&routed);
    return response ? response->head.substr(response->head.find(' ') + 1, 3) : "query";
}

TEST(MetricsHttp, OnlyValidQueriesReachLvsd) {
    EXPECT_EQ(outcome({.target = "/metrics?x=1"}, false), "query");
    EXPECT_EQ(outcome({.target = "/service.json?name=web"}), "query");
    EXPECT_EQ(outcome({.target = "/service.json?name=web"}, false), "404");
    EXPECT_EQ(outcome({.target = "/"}), "200");
    EXPECT_EQ(outcome({.method = "POST", .target = "/metrics"}), "405");
    for (const auto* target :
         {"/metricsx", "/overview.json?order=wrong", "/service.json?name=*", "/trend.json?name=%2A"})
        EXPECT_EQ(outcome({.target = target}), "404") << target;
}

TEST(MetricsHttp, WithoutThePageItsAddressSaysHowToGetIt) {
    const auto response = std::get<Response>(route({.target = "/"}, {.has_page = true}, {}));
    EXPECT_THAT(*response.body, testing::HasSubstr("Install the package cockpit-lvsd"));
}

TEST(MetricsHttp, ABrowserNeedsAnAddressOrAKnownName) {
    std::vector<std::string_view> targets{
        "/metrics", "/service.json", "/trend.json", "/overview.json?order=name&first=0", "/", "/index.js"};

    for (const auto target : targets) {
        for (const auto* host : {"192.0.2.2:9107", "[2001:db8::1]:80", "localhost", "lb1", "LB1.example.org.:1"})
            EXPECT_THAT(outcome({.target = target, .host = host, .has_accept_language = true}),
                        testing::AnyOf("200", "query"))
                << host << target;
        for (const auto* host :
             {"lb1.foreign.example", "192.0.2.2.example", "localhost.example", "old.example", "[lb1]", "a$b"})
            EXPECT_EQ(outcome({.target = target, .host = host, .has_accept_language = true}), "421") << host << target;
    }
}

TEST(MetricsHttp, OtherClientsGetOnlyTheMetricsUnderAnyName) {
    EXPECT_EQ(outcome({.target = "/metrics", .host = "foreign.example"}), "query");
    EXPECT_EQ(outcome({.target = "/service.json", .host = "foreign.example"}), "421");
}

}  // namespace
}  // namespace lvs::metrics
