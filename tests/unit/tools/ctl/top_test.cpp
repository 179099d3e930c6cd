// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/ctl/top/top.hpp"

#include <gtest/gtest.h>

#include <random>
#include <sstream>

#include "lvsd/status/alerts.hpp"
#include "lvsd/tools/ctl/cells.hpp"
#include "lvsd/tools/ctl/lists.hpp"
#include "lvsd/tools/ctl/top/panels.hpp"
#include "tests/unit/status/sample.hpp"

namespace lvs::ctl {
namespace {

std::size_t widest_line(const std::string& text) {
    std::size_t max = 0;
    std::istringstream lines(text);
    for (std::string line; std::getline(lines, line);)
        max = std::max(max, display_width(line));
    return max;
}

void answer(Top& top, const status::Snapshot& snapshot) {
    for (std::optional<status::Selection> asked; asked != top.selection();)
        top.on_answer(overview_of(snapshot, *(asked = top.selection())));
}

TEST(Screens, NoneIsWiderThanTheTerminal) {
    auto snapshot = status::sample();
    snapshot.services.edit(0).name = snapshot.routers[0].name = std::string(64, 'n');
    for (int i = 0; i < 100; ++i)
        snapshot.services.edit(0).servers[1].reason += "ü";
    sum_up_all(snapshot);
    const auto overview = overview_of(snapshot, {.pattern = {}, .count = 1});
    for (std::size_t width = 1; width < 200; width += 3) {
        const View view{false, status::at(100), width};
        for (const auto& text :
             {render_brief(overview, view), render_status(snapshot, view), render_service(snapshot.services[0], view),
              servers_table(snapshot, {}, view), routers_table(snapshot, {}, view),
              checks_table(snapshot.services[0], CheckDetail::history, view)}) {
            ASSERT_LE(widest_line(text), width) << text;
            ASSERT_EQ(text, status::to_utf8(text)) << "a character was cut";
        }
    }
}

TEST(Screens, TheBusiestOrTheWorstServiceComesFirst) {
    auto snapshot = status::large_sample(100, 1);
    snapshot.services.edit(70).traffic.connection_rate = 1'000'000;
    snapshot.services.edit(80).state = status::ServiceState::down;
    const auto name = [&](status::SortOrder order, std::uint32_t first) {
        return overview_of(snapshot, {"", order, first, 1}).services.at(0).name;
    };
    EXPECT_EQ(name(status::SortOrder::connections, 0), "service-70");
    EXPECT_EQ(name(status::SortOrder::connections, 1), "service-0");
    EXPECT_EQ(name(status::SortOrder::health, 0), "service-80");
    const auto beyond = overview_of(snapshot, {"*-7?", status::SortOrder::name, UINT32_MAX, UINT32_MAX});
    EXPECT_EQ(beyond.matching, 10U);
    EXPECT_TRUE(beyond.services.empty());
}

TEST(Screens, ACurveShowsEveryRateThatIsNotZero) {
    EXPECT_EQ(curve_text({0, 0, 1, 0, 400, 500, 1000, 0}, true), " ▁▄█");
    EXPECT_EQ(curve_text({}, false), "");
}

TEST(Panels, AChartIsScaledToItsGreatestRate) {
    status::Service service;
    service.name = "web";
    service.recent_rates = {0, 1, 500, 1000};
    EXPECT_EQ(to_text(chart_panel(service, 7, true), false), "CONN/S~\n   █\n   █\n  ██\n ▁██\n");
    EXPECT_TRUE(chart_panel(service, 3, true).empty());
}

TEST(Panels, AShortOneLeavesItsRoomToTheOthers) {
    const auto panel = [](const char* text, std::size_t size) { return Lines(size, Line{{text}}); };
    EXPECT_EQ(to_text(stack_panels({panel("a", 50), {}, panel("b", 2), panel("c", 50)}, 11), false),
              "\na\na\na\n\nb\nb\n\nc\nc\nc\n");
    EXPECT_TRUE(stack_panels({panel("a", 50)}, 2).empty());
}

// Keys, sizes, reloads and lost calls in any order. An order needs its question on the screen, and then a "y".
TEST(Top, RandomSessions) {
    const std::array states{status::large_sample(0, 0), status::large_sample(2, 12), status::large_sample(14, 1)};
    constexpr std::array<int, 14> kKeys{
        Top::kUp, Top::kDown, Top::kPageUp, Top::kPageDown, Top::kEnter, Top::kEnter, Top::kEscape, '/', '1', 's', 'd',
        'e',      'y',        'y'};
    int orders = 0;
    for (unsigned seed = 0; seed < 1000; ++seed) {
        SCOPED_TRACE(seed);
        std::mt19937 random(seed);
        Top top(true);
        for (int step = 0; step < 15; ++step) {
            const std::size_t width = 45 + random() % 60, height = 1 + random() % 14 + (seed % 8 == 0 ? 30 : 0);
            top.resize(width, height);
            random() % 8 == 0 ? top.on_answer(fail(std::errc::timed_out, "socket"))
                              : answer(top, states.at(random() % states.size()));
            const auto screen = top.screen(status::at(100));
            ASSERT_EQ(screen.lines.size(), height);
            ASSERT_LE(widest_line(to_text(screen.lines, false)), width);
            const int key = kKeys.at(random() % kKeys.size());
            const auto order = top.on_key(key);
            if (!order) continue;
            ++orders;
            ASSERT_EQ(key, 'y');
            ASSERT_EQ(screen.lines.back().at(0).text, std::get<std::string>(order->arguments[1]) + ' ' +
                                                          std::get<std::string>(order->arguments[0]) + "? y/n");
        }
    }
    EXPECT_GT(orders, 10);
}

}  // namespace
}  // namespace lvs::ctl
