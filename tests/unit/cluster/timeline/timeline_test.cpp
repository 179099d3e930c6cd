// SPDX-License-Identifier: GPL-2.0-or-later
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdlib>
#include <ctime>
#include <filesystem>

#include "lvsd/base/messages.hpp"
#include "lvsd/cluster/timeline/io/timeline.hpp"
#include "lvsd/status/user.hpp"
#include "lvsd/tools/ctl/events/timeline.hpp"

namespace lvs::timeline {
namespace {

using namespace std::chrono_literals;

TEST(Timeline, AFlappingServerFillsNoDiskAndPushesOutNoCommand) {
    const auto path = testing::TempDir() + "events-" + std::to_string(::getpid());
    constexpr std::size_t kRoom = 50'000;
    Timeline timeline(path, 1, kRoom);
    std::uint64_t sequence = 0;
    const auto add = [&](const EventId& id, const std::string& message, const events::Details& details) {
        auto event = events::daemon_event(id, Level::notice, message, details);
        event.sequence = ++sequence;
        timeline.add(record_of(event, 1, "d1"));
    };
    add(ev::override_changed, "a drain", {{"service", "web"}, {"user", "alice"}});
    add(ev::vrrp_state, "a failover", {});
    for (int i = 0; i < 5000; ++i)
        add(ev::server_state, "flap " + std::to_string(i), {{"service", "web"}});
    EXPECT_TRUE(timeline.flush({}).empty());
    const auto text = timeline.read({}, "d1", {});
    for (const auto* message : {"a drain", "a failover", "flap 4999"})
        EXPECT_TRUE(text.contains(message)) << message;
    EXPECT_FALSE(text.contains("flap 0"));
    EXPECT_LT(std::filesystem::file_size(path), 3 * kRoom);
    std::filesystem::remove(path);
    std::filesystem::remove(path + "-journal");
}

// Two members with little room. The second gets each event from the store of the first.
class FullTimeline : public testing::Test {
protected:
    static constexpr std::size_t kRoom = 50'000;

    void add(const EventId& id, const std::string& message, const events::Details& details) {
        add(events::daemon_event(id, Level::notice, message, details));
    }

    void add_state_of_server(const std::string& message, const std::string& from, const std::string& to) {
        auto event = events::daemon_event(ev::server_state, Level::notice, message, {{"service", "web"}});
        event.from = from;
        event.to = to;
        add(event);
    }

    void add(events::Event event) {
        event.sequence = ++sequence_;
        ASSERT_TRUE(first_.add({record_of(event, 1, "d1")}));

        const auto pass_on = [this](std::uint64_t, const Record& record) { return second_.add({record}).has_value(); };
        ASSERT_TRUE(first_.visit_after(sequence_ - 1, pass_on));
    }

    void expect_on_both(const std::string& message, int times) {
        for (auto* store : {&first_, &second_}) {
            int found = 0;
            ASSERT_TRUE(store->visit_after(0, [&](std::uint64_t, const Record& record) {
                if (record.json.contains('"' + message + '"')) ++found;
                return true;
            }));
            EXPECT_EQ(found, times) << message;
        }
    }

private:
    Store first_{":memory:", kRoom};
    Store second_{":memory:", kRoom};
    std::uint64_t sequence_ = 0;
};

TEST_F(FullTimeline, AnAccountPushesOutOnlyItsOwnCommandsAndTheirConsequences) {
    const auto drain = [this](const std::string& message, const std::string& service, const std::string& user) {
        add(ev::override_changed, message, {{"service", service}, {"user", user}});
        for (const auto* consequence : {&ev::server_state, &ev::alert, &ev::override_changed})
            add(*consequence, message, {{"service", service}});
    };
    constexpr int kEventsOfDrain = 4;

    for (int i = 0; i < 20; ++i)
        drain("by alice", "db", "alice");
    add(ev::override_changed, "in the same service", {{"service", "web"}, {"user", "bob"}});
    add(ev::vrrp_state, "a failover", {});
    for (int i = 0; i < 500; ++i)
        drain("flood " + std::to_string(i), "web",
              status::user_for_person("deploy", std::to_string(i) + " (for alice"));

    expect_on_both("by alice", 20 * kEventsOfDrain);
    expect_on_both("in the same service", 1);
    expect_on_both("a failover", 1);
    expect_on_both("flood 0", 0);
    expect_on_both("flood 499", kEventsOfDrain);
}

TEST_F(FullTimeline, DrainsPushOutNoFailureOfTheirOwnService) {
    add_state_of_server("it has failed", "up", "down");
    add_state_of_server("it works again", "down", "up");

    const std::array states{"up", "draining", "drained", "starting", "down", "draining", "up"};
    for (int round = 0; round < 100; ++round)
        for (std::size_t i = 1; i < states.size(); ++i)
            add_state_of_server("round " + std::to_string(round), states.at(i - 1), states.at(i));

    expect_on_both("it has failed", 1);
    expect_on_both("it works again", 1);
    expect_on_both("round 0", 0);
    expect_on_both("round 99", 6);
}

TEST_F(FullTimeline, OldEventsOfManyServicesLeaveRoomForAnIncident) {
    for (int i = 0; i < 500; ++i)
        add(ev::server_state, "old " + std::to_string(i), {{"service", std::to_string(i)}});
    for (int i = 0; i < 10; ++i)
        add(ev::server_state, "incident", {{"service", "web"}});

    expect_on_both("old 0", 0);
    expect_on_both("old 499", 1);
    expect_on_both("incident", 10);
}

TEST(Timeline, FindsTheOpenAlertsAmongOtherEvents) {
    Timeline timeline(":memory:", 1);
    std::uint64_t sequence = 0;
    for (const auto* id : {&ev::alert, &ev::vrrp_state}) {
        auto event = events::daemon_event(*id, Level::notice, R"("event":"alert")", {{"id", std::string(id->name)}});
        event.sequence = ++sequence;
        event.to = "firing";
        timeline.add(record_of(event, 1, "d1"));
    }
    (void)timeline.flush({});
    const auto open = timeline.open_alerts("d1");
    ASSERT_EQ(open.size(), 1U);
    EXPECT_EQ(open[0].id, "alert");
}

TEST(Timeline, ForgetsTheOldestRuns) {
    Store store(":memory:", kQuotaBytes);
    std::vector<Record> records;
    for (std::uint64_t run = 0; run <= kMaxRuns; ++run)
        records.push_back({~run, 1, "d1", 1, 0, "{}"});
    ASSERT_TRUE(store.add(records));
    EXPECT_EQ(store.known().value().size(), kMaxRuns);
    EXPECT_FALSE(store.known().value().contains(UINT64_MAX));
}

TEST(Timeline, TellsAWrongClockFromASlowConnection) {
    const auto corrected = [](Duration held) {
        cluster::Events answer{{{7, 1, "d2", 100'000'000}, {8, 1, "d3", 5}}, 2, 7, 100'000'000, held};
        correct_times(answer, Time{}, {Time(60s), status::WallTime(160s)});
        EXPECT_EQ(answer.records[1].time, 5U) << "the sender has only passed it on";
        return answer.records[0].time;
    };
    EXPECT_EQ(corrected(0s), 100'000'000U);
    EXPECT_EQ(corrected(60s), 160'000'000U);
}

TEST(Timeline, ReadsTimesAsPeopleWriteThem) {
    ::setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
    ::tzset();
    const status::WallTime now(1'774'771'200s);  // summer time has begun in the night before
    const std::map<std::string, std::string> cases{{"now", "03-29 10:00"},
                                                   {"3am", "03-29 03:00"},
                                                   {"1 AM", "03-29 01:00"},
                                                   {"11:30pm", "03-28 23:30"},
                                                   {"12am", "03-29 00:00"},
                                                   {"9:15", "03-29 09:15"},
                                                   {"today", "03-29 00:00"},
                                                   {"yesterday 3am", "03-28 03:00"},
                                                   {"2026-01-02", "01-02 00:00"},
                                                   {"2026-01-02 03:04:05", "01-02 03:04"},
                                                   {"2026-01-02T03:04:05Z", "01-02 04:04"},
                                                   {"-2h", "03-29 08:00"},
                                                   {"10 min ago", "03-29 09:50"},
                                                   {"1d", "03-28 09:00"},
                                                   {"@1774771140", "03-29 09:59"}};
    for (const auto& [text, expected] : cases)
        EXPECT_EQ(ctl::event_time(ctl::parse_past_time(text, now).value_or(status::WallTime{})).substr(5, 11), expected)
            << text;
    for (const auto* text : {"", "3", "13pm", "25:00", "todays", "2026-13-01"})
        EXPECT_FALSE(ctl::parse_past_time(text, now)) << text;
}

}  // namespace
}  // namespace lvs::timeline
