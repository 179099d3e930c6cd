// SPDX-License-Identifier: GPL-2.0-or-later
//
// [director.NAME] and `preferred`.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/config/kinds.hpp"

namespace lvs::config {
namespace {

constexpr std::string_view kTwoRouters = R"([virtual_router.web]
interface = "eth0"
vrid = 1
addresses = ["192.0.2.1/24"]
[virtual_router.mail]
interface = "eth0"
vrid = 2
addresses = ["192.0.2.2/24"]
)";

Loaded loaded_as(std::string_view director, std::string_view more) {
    return parse(std::string(kTwoRouters).append(more), "f", test::kKinds, {}, director);
}

Config config_as(std::string_view director, std::string_view more) {
    const auto loaded = loaded_as(director, more);
    for (const auto& error : loaded.diagnostics)
        ADD_FAILURE() << to_string(error);
    return loaded.config.value_or(Config{});
}

std::vector<int> priorities_as(std::string_view director, std::string_view more) {
    std::vector<int> out;
    for (const auto& router : config_as(director, more).routers)
        out.push_back(router.priority.value());
    return out;
}

TEST(Directors, ARouterOfADirectorCountsBeforeAllItsRouters) {
    const auto text = "[director.a.virtual_router.web]\npriority = 7\n[director.a]\npriority = 150\n[director.b]\n";
    EXPECT_THAT(priorities_as("a", text), testing::ElementsAre(7, 150));
    EXPECT_THAT(priorities_as("b", text), testing::ElementsAre(100, 100));
}

TEST(Directors, TheNameIsThatOfTheFileOrTheWholeOrShortHostName) {
    const std::string text = "[director.a]\npriority = 1\n[director.'a.x']\npriority = 2\n[director.b]\npriority = 3\n";
    EXPECT_EQ(priorities_as("a.y", text).at(0), 1);
    EXPECT_EQ(priorities_as("a.x", text).at(0), 2);
    EXPECT_EQ(priorities_as("a", text + "[cluster]\nname = 'b'").at(0), 3);
    EXPECT_THAT(loaded_as("a.y", text).warnings, testing::IsEmpty());
    EXPECT_EQ(priorities_as("c", text).at(0), 100);
    EXPECT_THAT(to_string(loaded_as("c", text).warnings.at(0)),
                testing::StartsWith("f:9:11: this director is \"c\" and has no [director.NAME]"));
}

TEST(Directors, ThePreferredOneHasTheHighestPriority) {
    EXPECT_THAT(priorities_as("a.x", "preferred = 'a'"), testing::ElementsAre(100, 150));
    EXPECT_THAT(priorities_as("b", "preferred = 'a'"), testing::ElementsAre(100, 100));
    EXPECT_THAT(priorities_as("a", "preferred = 'a'\npriority = 230"), testing::ElementsAre(100, 254));
    EXPECT_THAT(priorities_as("b", "preferred = 'a'\n[director.b]\npriority = 200"), testing::ElementsAre(200, 100));
}

TEST(Directors, ThatDifferOnlyInTheirSectionsShareAllSettings) {
    const auto text =
        R"(excluded_addresses = ["10.0.0.1/24 dev eth1 label eth1:x", { address = "10.0.0.2/24", dev = "eth1" }]
routes = ["10.9.0.0/16 dev eth1"]
rules = ["iif eth1 table 7 priority 9"]
peers = ["192.0.2.8", "192.0.2.9"]
track = ["up"]
[tracker.up]
interface = "eth1"
[virtual_service.s]
address = "192.0.2.1:80"
forward = "fullnat"
servers = ["10.0.0.9:80"]
check = { kind = "tcp", interface = "eth1" }
[director.a]
[director.b]
interfaces = { eth0 = "eth1", eth1 = "ens4" }
virtual_router.mail = { priority = 9, source4 = "192.0.2.9" }
virtual_service.s.source_addresses = ["10.0.0.77"]
sync.interface = "eth1"
metrics.listen = "10.0.0.3:9107"
)";
    const auto b = config_as("b", text);
    const auto& mail = b.routers.at(1);
    EXPECT_EQ(mail.interface, "eth1");
    EXPECT_EQ(mail.excluded.at(0).label, "ens4:x");
    EXPECT_THAT((std::array{mail.excluded.at(0).device, mail.excluded.at(1).device, mail.routes.at(0).device,
                            mail.rules.at(0).input, b.trackers.at(0).target,
                            b.services.at(0).servers.at(0).checks.at(0).interface}),
                testing::Each("ens4"));
    EXPECT_EQ(b.sync.interface, "eth1");
    EXPECT_EQ(b.services.at(0).source_addresses.size(), 1U);
    EXPECT_EQ(std::get<Endpoint>(b.metrics.listen).port, 9107);
    EXPECT_EQ(parse(print_effective(b, test::kKinds), "f", test::kKinds).config, b);
    const auto shared = [](const Config& config) {
        std::string out;
        each_shared_setting(config, test::kKinds, [&out](auto object, auto key, auto value) {
            out.append(object).append(key).append(value).append("\n");
        });
        return out;
    };
    EXPECT_EQ(shared(config_as("a", text)), shared(b));
}

TEST(Directors, EachReportsTheErrorsOfAll) {
    const std::pair<std::string, std::string> cases[] = {
        {"priorty = 1", "f:10:1: unknown key \"priorty\" in [director.b]"},
        {"priority = 300", "f:10:12: `priority` is 300, expected"},
        {"vrid = 3", "f:10:1: `vrid` must be the same on all directors; move it to [virtual_router.NAME]"},
        {"virtual_router.web.vrid = 3",
         "f:10:20: `vrid` must be the same on all directors; move it to [virtual_router.web]"},
        {"global.on_stop = 'keep'", "f:10:1: `global` must be the same on all directors; move it out of [director.b]"},
        {"virtual_router.www.priority = 3", "f:10:16: there is no [virtual_router.www]"},
        {"metrics.listen = 'here'", "f:10:18: `listen` is \"here\""},
        {"cluster.name = 'c'", "f:10:9: [director.b] has the name of the director already"},
        {"interfaces = { eth0 = 1 }", "f:10:23: `interface` is 1"},
        {"interfaces = 'eth0'", "f:10:14: `interfaces` is \"eth0\", expected a table"},
        {"source4 = '::1'", "f:10:11: `source4` is ::1"},
    };
    for (const auto& [line, error] : cases)
        for (const auto* director : {"a", "b"}) {
            const auto errors = loaded_as(director, "[director.b]\n" + line).diagnostics;
            ASSERT_EQ(errors.size(), 1U) << line << " on " << director;
            EXPECT_THAT(to_string(errors[0]), testing::StartsWith(error));
        }
}

TEST(Directors, AnErrorInTheSharedPartIsReportedOnce) {
    const auto errors = loaded_as("a", "preempt = 1\n[director.a]\n[director.b]").diagnostics;
    ASSERT_EQ(errors.size(), 1U);
    EXPECT_THAT(errors[0].message, testing::Not(testing::HasSubstr("on director")));
}

TEST(Directors, PreferredContradictsOtherPriorities) {
    EXPECT_THAT(loaded_as("a", "preferred = 'a'\npriority = 255").diagnostics.at(0).message,
                testing::HasSubstr("expected less than 254"));
    EXPECT_THAT(
        loaded_as("a", "preferred = 'a'\n[director.b.virtual_router.mail]\npriority = 200").diagnostics.at(0).message,
        testing::HasSubstr("`preferred` of [virtual_router.mail] sets the priorities"));
}

}  // namespace
}  // namespace lvs::config
