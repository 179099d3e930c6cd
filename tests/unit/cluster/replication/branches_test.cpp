// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/replication/branches.hpp"

#include <gtest/gtest.h>

#include <array>
#include <memory>

#include "lvsd/cluster/replication/store.hpp"

namespace lvs::cluster {
namespace {

using namespace std::chrono_literals;

// Two directors, 0 and 1, that begin with "v1".
class BranchesTest : public ::testing::Test {
protected:
    struct Process {
        Process(Time time, DirectorId id, const Store& store)
            : replica(id, std::to_string(time.time_since_epoch().count())),
              history(store.history, store.disk),
              branches(time, replica, history) {}
        Replica replica;
        History history;
        Branches branches;
    };

    BranchesTest() {
        start(0, "v1", {});
        start(1, "v1", {});
        meet();
    }
    void start(std::size_t n, const std::string& text, const Store& store) {
        now += 1min;
        all.at(n) = std::make_unique<Process>(now, n + 1, store);
        auto& replica = all[n]->replica;
        replica.restore(Topic::shared, store.taken, store.shared);
        replica.configure(now, {.name = std::to_string(n), .key = "key"});
        replica.shared().add(now, Member{n + 1, replica.name(), {}});
        all[n]->history.record_start(now, {.id = replica.random(), .is_reload = true}, make_blob(text));
    }
    void reload(std::size_t n, const std::string& text, bool is_reload = true) {
        now += 1min;
        all[n]->history.record(now, {.id = all[n]->replica.random(), .is_reload = is_reload}, make_blob(text));
    }
    void reload_both(const std::string& text) {
        for (const std::size_t n : {1U, 0U}) {
            const auto other = head(1 - n);
            reload(n, text);
            meet();
            EXPECT_EQ(head(1 - n), other);
            EXPECT_EQ(forks(), 0U);
        }
    }
    void meet() {
        for (const std::size_t n : {0U, 1U, 0U, 1U, 0U, 1U}) {
            all[n]->branches.update(now);
            all[n]->history.on_written(*all[n]->history.head(now));
            ASSERT_TRUE(all[1 - n]->replica.shared().merge(now, all[n]->replica.shared().state(now)));
        }
    }
    [[nodiscard]] Store snapshot(std::size_t n) const {
        return {now, all[n]->replica.shared().state(now), all[n]->history.entries(), all[n]->history.disk()};
    }
    [[nodiscard]] std::string head(std::size_t n) const { return all[n]->history.head(now)->files->text; }
    [[nodiscard]] std::string heads() const { return head(0) + " " + head(1); }
    [[nodiscard]] std::size_t forks() const {
        return all[0]->branches.forks().size() + all[1]->branches.forks().size();
    }

    Time now{1h};
    std::array<std::unique_ptr<Process>, 2> all;
};

TEST_F(BranchesTest, ARevertByFileIsNewerThanTheFilesThatItUndoes) {
    reload_both("v2");
    const auto old = snapshot(0);
    reload_both("v1");
    start(0, "v2", old);
    meet();
    EXPECT_EQ(heads(), "v1 v1");
}

TEST_F(BranchesTest, ADirectorCatchesUpBeyondTheHistoryAndKnowsTheParent) {
    const auto old = snapshot(0);
    for (int i = 2; i <= 30; ++i)
        reload_both("v" + std::to_string(i));
    for (const auto& store : {old, Store()}) {
        start(0, "v1", store);
        meet();
        EXPECT_EQ(heads(), "v30 v30");
        EXPECT_EQ(all[0]->history.find(now, 0)->files->text, "v29");
    }
}

TEST_F(BranchesTest, AForgottenAncestorIsAFork) {
    const auto old = snapshot(0);
    Lineage many;
    for (std::uint64_t i = kMaxAncestors; i > 0; --i)
        many.push_back({i, i + 1, false});
    all[1]->history.record(now, {.id = 2, .lineage = many}, make_blob("much later"));
    reload(0, "last");
    reload(1, "last");
    meet();
    start(0, "v1", old);
    meet();
    EXPECT_EQ(heads(), "v1 last");
    EXPECT_TRUE(all[0]->branches.forks().at(0).is_missing);
}

TEST_F(BranchesTest, ADirectorThatDidNotRunTakesAReloadButNoLocalApply) {
    for (const bool is_reload : {true, false}) {
        reload(1, is_reload ? "v2" : "local", is_reload);
        start(0, head(0), snapshot(0));
        meet();
        EXPECT_EQ(head(0), "v2");
    }
}

TEST_F(BranchesTest, FilesOfOneDirectorStayThereAndReturnThere) {
    const auto old = snapshot(0);
    reload(1, "b1");
    meet();
    reload(1, "b2");
    start(0, "v1", old);
    meet();
    EXPECT_EQ(heads(), "v1 b2");
    reload(0, "a1");
    meet();
    start(0, "v1", {});
    meet();
    EXPECT_EQ(heads(), "a1 b2");
    EXPECT_EQ(forks(), 0U);
}

TEST_F(BranchesTest, FormerFilesAtAStartDoNotSpread) {
    reload_both("v2");
    start(1, "v1", snapshot(1));
    start(0, "v2", snapshot(0));
    meet();
    EXPECT_EQ(heads(), "v2 v1");
}

TEST_F(BranchesTest, AnEditOfAnAncestorIsAForkUntilBothHaveTheSameFiles) {
    const auto old = snapshot(0);
    reload_both("v2");
    start(0, "edited", old);
    meet();
    EXPECT_EQ(heads(), "edited v2");
    EXPECT_TRUE(all[0]->branches.forks().at(0).is_missing);
    EXPECT_FALSE(all[1]->branches.forks().at(0).is_missing);
    reload(0, "v2");
    meet();
    EXPECT_EQ(forks(), 0U);
}

TEST(Lineage, TheStoreOfAnOlderVersionGetsItFromTheNumbers) {
    const History::Entry fifth{{.id = 5, .number = 5, .is_local = false}, {}, make_blob("a")};
    const History::Entry sixth{{.id = 6, .number = 6, .is_local = false}, {}, make_blob("b")};
    const auto behind = History({{{.id = 1, .number = 1}, {}, make_blob("b")}, fifth}, {}).base({});
    const auto ahead = History({fifth, sixth}, {}).base({});
    EXPECT_TRUE(contains(ahead, behind));
    EXPECT_FALSE(contains(behind, ahead));
}

TEST(Ages, ACountedOneReplacesAnEstimateAndTheLowerEstimateWins) {
    const Time now(10h);
    ReplicatedSet running(1), ahead(2), behind(3);
    running.add(now - 1h, Confirmation{1});
    ASSERT_TRUE(ahead.merge(now - 2h, running.state(now)) && behind.merge(now + 1h, running.state(now)));
    ahead.mark_as_estimated();
    behind.mark_as_estimated();
    const auto age_after = [now](ReplicatedSet set, const ReplicatedSet& other) {
        EXPECT_TRUE(set.merge(now, other.state(now)));
        return now - set.all<Confirmation>().at(0).added;
    };
    for (const auto& wrong : {ahead, behind}) {
        EXPECT_EQ(age_after(running, wrong), 1h);
        EXPECT_EQ(age_after(wrong, running), 1h);
    }
    EXPECT_EQ(age_after(ahead, behind), 0h);
    EXPECT_EQ(age_after(behind, ahead), 0h);
}

}  // namespace
}  // namespace lvs::cluster
