// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/ctl/lists.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "tests/unit/status/sample.hpp"

namespace lvs::ctl {
namespace {

using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

const View kView{false, status::at(100)};

std::size_t lines(const std::string& text) {
    return static_cast<std::size_t>(std::ranges::count(text, '\n'));
}

std::size_t rows(const std::string& json, std::string_view member) {
    std::size_t count = 0;
    for (auto at = json.find(member); at != std::string::npos; at = json.find(member, at + 1))
        ++count;
    return count;
}

TEST(CtlLists, AServerShowsWhatItsOperatorSaid) {
    auto snapshot = status::sample();
    auto& server = snapshot.services.edit(0).servers[0];
    server.overrides = {{status::OverrideKind::draining, 0, "disk", status::at(400), status::at(160)},
                        {status::OverrideKind::weight, 7, "", {}, {}}};
    snapshot.services.edit(0).servers[1].overrides.clear();
    const auto text = servers_table(snapshot, {.services = {"http"}}, kView);
    EXPECT_THAT(text, HasSubstr("  draining, 5m left; weight 7  "));
    EXPECT_THAT(text, HasSubstr("  -                            connection refused"));
    EXPECT_EQ(lines(servers_table(snapshot, {.services = {"http"}, .overridden = true}, kView)), 3U);
}

TEST(CtlLists, FiltersAreThoseOfTheShellAndAddUp) {
    const auto snapshot = status::large_sample(20, 5);
    EXPECT_EQ(lines(servers_table(snapshot, {}, kView)), 101U);
    EXPECT_EQ(lines(servers_table(snapshot, {.services = {"service-1?"}}, kView)), 51U);
    EXPECT_EQ(lines(servers_table(snapshot, {.services = {"service-1?", "service-3"}}, kView)), 56U);
    EXPECT_EQ(lines(servers_table(snapshot, {.servers = {"10.0.7.[12]:80"}}, kView)), 3U);
    EXPECT_EQ(lines(servers_table(snapshot, {.states = {"down"}}, kView)), 1U);
    EXPECT_EQ(lines(routers_table(snapshot, {.routers = {"we*"}}, kView)), 3U + 4U) << "and two trackers";
}

TEST(CtlLists, ARouterThatLacksSomethingIsInFault) {
    auto snapshot = status::sample();
    snapshot.routers[0].instances[0].state = status::RouterState::fault;
    const auto text = routers_table(snapshot, {.states = {"fault"}}, kView);
    EXPECT_EQ(lines(text), 2U);
    EXPECT_THAT(text, HasSubstr("  FAULT  "));
    EXPECT_THAT(routers_json(snapshot, {.states = {"fault"}}), HasSubstr(R"("state":"fault")"));
}

TEST(CtlLists, AnIpv6ServerIsFoundByItsAddress) {
    auto snapshot = status::large_sample(2, 5);
    snapshot.services.edit(0).servers[0].address = parse_endpoint("[2001:db8::7]:80").value();
    EXPECT_EQ(lines(servers_table(snapshot, {.servers = {"[2001:db8::7]:80"}}, kView)), 2U);
}

TEST(CtlLists, ALimitSaysHowMuchItLeftOut) {
    const auto snapshot = status::large_sample(2000, 5);
    const Filter filter{.limit = 10};
    const auto text = servers_table(snapshot, filter, kView);
    EXPECT_EQ(lines(text), 1U + 10 + 1);
    EXPECT_THAT(text, HasSubstr("\n... and 9990 more\n"));
    EXPECT_EQ(rows(servers_json(snapshot, filter), "\"service\":"), 10U);
    const Filter fits{.routers = {"web"}, .limit = 2};
    EXPECT_THAT(routers_table(snapshot, fits, kView), Not(HasSubstr("more")));
}

TEST(CtlLists, ACheckShowsItsLagItsAgeAndItsPast) {
    auto snapshot = status::sample();
    snapshot.services.pop_back();
    snapshot.services.edit(0).servers.resize(1);
    const auto brief = checks_table(snapshot.services[0], CheckDetail::last_result, kView);
    EXPECT_EQ(brief,
              "SERVER       CHECK  TARGET                  STATE  SINCE   TOOK   LAG  LAST RUN  RUNS  FAILED  "
              "REASON\n"
              "10.0.0.1:80  http   http://10.0.0.1/health  up     1m35s  1.2ms  56us     1m31s    50       2  "
              "200 OK\n");
    const auto full = checks_table(snapshot.services[0], CheckDetail::history, kView);
    EXPECT_EQ(lines(full), 4U);
    EXPECT_THAT(full, HasSubstr("  before                down   1m36s   99us"));
    EXPECT_THAT(full, HasSubstr("connection refused\n"));
    EXPECT_THAT(full, HasSubstr("  wrote "));
    EXPECT_THAT(full, HasSubstr("75% \xc3\xbc\n"));
    EXPECT_THAT(servers_json(snapshot, {}),
                HasSubstr("\"history\":[{\"at_us\":1700000004000000,\"state\":\"down\",\"latency_us\":99,"));
}

TEST(CtlLists, ARouterThatIsNamedShowsItsTrackers) {
    auto snapshot = status::sample();
    for (auto& instance : snapshot.routers[0].instances)
        instance.trackers = {{"ready", "down", 0, "the script exited with status 7"}, {"proxy", "up", -20, ""}};
    const auto named = routers_table(snapshot, {.routers = {"web"}}, {});
    EXPECT_NE(named.find("the script exited with status 7"), std::string::npos) << named;
    EXPECT_NE(named.find("proxy"), std::string::npos) << named;
    const auto all = routers_table(snapshot, {}, {});
    EXPECT_EQ(all.find("TRACKER"), std::string::npos) << "programs read the names from this list: " << all;
}

TEST(CtlLists, JsonRowsSayWhatTheyBelongTo) {
    const auto snapshot = status::sample();
    EXPECT_THAT(servers_json(snapshot, {.services = {"mark"}, .servers = {"10.0.0.2:80"}}),
                StartsWith("[{\"service\":\"mark\",\"address\":\"10.0.0.2:80\","));
    EXPECT_THAT(routers_json(snapshot, {}), StartsWith("[{\"router\":\"web\",\"interface\":\"eth0\",\"vrid\":51,"));
    EXPECT_EQ(servers_json(snapshot, {.services = {"none"}}), "[]");
}

TEST(CtlLists, NothingSteersTheTerminal) {
    auto snapshot = status::sample();
    change_each_server(snapshot, [](status::Server& server) {
        server.reason = "\x1b[2J";
        server.overrides[0].reason = "\x1b[2J";
        server.checks[0].history[0].reason = "\x1b[2J";
        server.checks[0].target = "\x1b[2J";
    });
    for (const auto& text :
         {servers_table(snapshot, {}, kView), checks_table(snapshot.services[0], CheckDetail::history, kView),
          render_status(snapshot, kView)})
        EXPECT_THAT(text, Not(HasSubstr("\x1b")));
}

}  // namespace
}  // namespace lvs::ctl
