// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/providers/target_groups.hpp"

#include "lvsd/providers/http.hpp"
#include "tests/unit/providers/servers.hpp"

namespace lvs::providers {
namespace {

std::string select(std::string_view document, std::string_view name, Family family = Family::ipv4) {
    return text_of(TargetGroups::parse(document).select(parse_selector(name).value(), family));
}

TEST(TargetGroups, TheNameSelectsGroupsByTheirLabels) {
    const auto* document = R"([
        {"targets": ["10.0.0.2:80", "[2001:db8::1]:80"], "labels": {"job": "web", "site": "a", "lvsd_weight": "0"}},
        {"targets": ["10.0.0.1:80"], "labels": {"job": "web", "__meta_lvsd_priority": "2"}},
        {"targets": null, "labels": {"job": "idle"}},
        {"targets": ["10.0.0.3:25"]}])";

    EXPECT_EQ(select(document, "web"), "10.0.0.1:80 priority=2, 10.0.0.2:80 weight=0");
    EXPECT_EQ(select(document, "web", Family::ipv6), "[2001:db8::1]:80 weight=0");
    EXPECT_EQ(select(document, "job=web,site=a"), "10.0.0.2:80 weight=0");
    EXPECT_EQ(select(document, "job=web,site="), "10.0.0.1:80 priority=2");
    EXPECT_EQ(select(document, "*"), "10.0.0.1:80 priority=2, 10.0.0.2:80 weight=0, 10.0.0.3:25");
    EXPECT_EQ(select(document, "idle"), "empty");
    EXPECT_EQ(select(document, "wbe"), "empty; no target group has its labels");
}

TEST(TargetGroups, ABadEntrySpoilsOnlyItsOwnLists) {
    const auto* document = R"([
        {"targets": ["10.0.0.1:80"], "labels": {"job": "good"}},
        {"targets": ["10.0.0.1:80", "db:80"], "labels": {"job": "name"}},
        {"targets": ["10.0.0.1:80"], "labels": {"job": "heavy", "lvsd_weight": "65536"}}])";

    EXPECT_EQ(select(document, "good"), "10.0.0.1:80");
    EXPECT_EQ(select(document, "name"),
              R"(no answer; group 2: the target "db:80" is not the ADDRESS:PORT of a server)");
    EXPECT_EQ(select(document, "heavy"),
              R"(no answer; group 3: `lvsd_weight` is "65536", but must be a number from 0 to 65535)");
}

TEST(TargetGroups, AnEntryOfAnUnknownListSpoilsAll) {
    for (const auto* entry :
         {"1", "{}", R"({"targets": [], "lables": {}})", R"({"targets": [], "labels": {"job": 1}})"})
        EXPECT_EQ(select(fmt::format(R"([{{"targets": ["10.0.0.1:80"]}}, {}])", entry), "*"),
                  "no answer; group 2 must have only `targets` and `labels`, of strings");

    for (const auto* document : {"", "null", "{}", "[", "[] x"})
        EXPECT_TRUE(TargetGroups::parse(document).is_spoilt()) << document;
}

TEST(HttpRequests, JoinTheUrlAndTheRequest) {
    const auto text = print_request(parse_url("http://a:1/api/?dc=x").value(), "t", {.path = "/v1", .query = "i=1"});
    EXPECT_TRUE(text.starts_with("GET /api/v1?i=1&dc=x HTTP/1.1\r\nHost: a:1\r\n")) << text;
    EXPECT_TRUE(text.ends_with("\r\nAuthorization: Bearer t\r\n\r\n")) << text;
}

TEST(HttpRequests, ATokenCannotAddAField) {
    const auto file = [](const char* text) { return FileText{"/token", std::make_shared<std::string>(text)}; };
    EXPECT_EQ(parse_token(file(" abc\r\n")).value(), "abc");
    EXPECT_FALSE(parse_token(file("abc\r\nHost:x")));
    EXPECT_FALSE(parse_token(file("\n")));
}

}  // namespace
}  // namespace lvs::providers
