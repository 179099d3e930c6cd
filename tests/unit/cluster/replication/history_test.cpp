// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/replication/history.hpp"

#include <gtest/gtest.h>

#include "lvsd/cluster/replication/store.hpp"

namespace lvs::cluster {
namespace {

using namespace std::chrono_literals;

class HistoryTest : public ::testing::Test {
protected:
    HistoryTest() { history.record(now, {.id = 1}, make_blob("first")); }

    void roll_out(std::uint32_t number, const std::string& text, Duration confirm_within = {}) {
        commit(now, set, {.id = hash_of(text), .number = number, .confirm_within = confirm_within, .is_local = false},
               make_blob(text), {kSelf});
        history.update(now, set, kSelf);
    }
    [[nodiscard]] std::string head(Duration later = {}) const { return history.head(now + later)->files->text; }

    static constexpr DirectorId kSelf = 9;
    Time now{1h};
    ReplicatedSet set{1};
    History history;
};

TEST_F(HistoryTest, ARevisionIsDueUntilItsFilesAreWritten) {
    roll_out(2, "second");
    EXPECT_EQ(head(), "second");
    EXPECT_FALSE(history.is_written(now));
    EXPECT_EQ(set.all<DueRevision>().size(), 1U);
    history.on_written(*history.head(now));
    history.update(now, set, kSelf);
    EXPECT_TRUE(set.empty());
}

TEST_F(HistoryTest, ARevisionThatArrivesLateGoesBeforeANewerOne) {
    roll_out(3, "newer");
    roll_out(2, "older");
    EXPECT_EQ(head(), "newer");
    EXPECT_EQ(history.find(now, 0)->files->text, "older");
}

TEST_F(HistoryTest, UnconfirmedRevisionsNeverPushTheLastFirmOneOut) {
    for (std::uint32_t number = 2; number < 30; ++number)
        roll_out(number, std::to_string(number), 1min);
    EXPECT_EQ(history.entries().size(), kMaxRevisions);
    EXPECT_EQ(head(59s), "29");
    EXPECT_EQ(head(60s), "first");
    EXPECT_FALSE(history.confirm(now + 60s, set));
    EXPECT_TRUE(history.confirm(now + 59s, set));
    history.update(now + 59s, set, kSelf);
    EXPECT_EQ(head(1h), "29");
}

TEST_F(HistoryTest, EditsOfAnUnconfirmedRevisionLapseWithIt) {
    roll_out(2, "second", 1min);
    history.record(now + 10s, {.id = 5}, make_blob("reloaded"));
    history.record_start(now + 20s, {.id = 6}, make_blob("restarted"));

    EXPECT_EQ(head(59s), "restarted");
    EXPECT_EQ(head(60s), "first");
}

TEST_F(HistoryTest, AnEditIsConfirmedTogetherWithItsRevisionOnAnyMember) {
    roll_out(2, "second", 1min);
    History other = history;
    history.record(now + 10s, {.id = 5}, make_blob("reloaded"));

    for (const auto* confirmer : {&history, &other}) {
        ReplicatedSet confirmations{2};
        ASSERT_TRUE(confirmer->confirm(now + 20s, confirmations));
        for (auto each : {history, other}) {
            const auto before = each.head(now + 20s)->revision.id;
            each.update(now + 20s, confirmations, kSelf);
            EXPECT_EQ(each.head(now + 1h)->revision.id, before);
        }
    }
}

TEST_F(HistoryTest, AStartReplacesFilesThatHaveLapsedBeforeLvsdWroteThem) {
    history.propose(make_blob("second")->hash);
    roll_out(2, "second", 3s);

    history.record_start(now + 10s, {.id = 5}, make_blob("second"));
    EXPECT_EQ(head(10s), "first");
    EXPECT_FALSE(history.is_written(now + 10s));
}

TEST_F(HistoryTest, AStartTakesOnlyAnEditForANewRevision) {
    roll_out(2, "second");
    history.propose(make_blob("proposed")->hash);
    for (const auto* text : {"first", "proposed"}) {
        history.record_start(now, {.id = 5}, make_blob(text));
        EXPECT_EQ(head(), "second") << text;
    }
    history.record_start(now, {.id = 5}, make_blob("edited"));
    EXPECT_EQ(head(), "edited");
    EXPECT_EQ(history.head(now)->revision.number, 3U);
}

TEST_F(HistoryTest, TheStoreCountsTheTimeThatLvsdDidNotRunAndNoticesDamage) {
    roll_out(2, "second", 1min);
    constexpr std::int64_t kWall = 1'700'000'000'000'000'000;
    const auto files = print_store({now + 10s, set.state(now + 10s), history.entries(), history.disk()}, kWall);
    EXPECT_EQ(files.blobs.size(), 2U);
    const auto read_blob = [&files](std::uint64_t hash) { return files.blobs.at(hash)->text; };
    const auto lapses = [&](Duration wall_moved) {
        return parse_store(files.index, read_blob, Time(0s), kWall + (1h + wall_moved).count())
            ->history.back()
            .lapses();
    };
    EXPECT_EQ(lapses(30s), Time(30s));
    EXPECT_EQ(lapses(-24h), Time(50s));  // a clock that was set back does not prolong it
    const auto read_damaged = [&](std::uint64_t hash) { return hash == hash_of("second") ? "" : read_blob(hash); };
    EXPECT_EQ(parse_store(files.index, read_damaged, now, kWall).value().history.size(), 1U);
    for (std::size_t i = 0; i < files.index.size(); ++i) {
        auto damaged = files.index;
        damaged[i] ^= 1;
        EXPECT_FALSE(parse_store(damaged, read_blob, now, kWall)) << i;
    }
}

}  // namespace
}  // namespace lvs::cluster
