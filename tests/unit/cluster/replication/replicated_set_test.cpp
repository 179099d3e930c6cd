// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/replication/replicated_set.hpp"

#include <gtest/gtest.h>

#include <random>
#include <set>

#include "lvsd/cluster/replication/history.hpp"
#include "tests/unit/protobuf.hpp"

namespace lvs::cluster {
namespace {

using namespace std::chrono_literals;

std::set<RevisionId> values_of(const ReplicatedSet& set) {
    std::set<RevisionId> out;
    for (const auto& item : set.all<Confirmation>())
        out.insert(item.value.revision);
    return out;
}

// States arrive late, twice and out of order, and carry only the payloads that their receiver lacked.
TEST(ReplicatedSet, AllEndWithTheItemsThatNobodyHasErased) {
    for (unsigned seed = 0; seed < 200; ++seed) {
        std::mt19937 random(seed);
        std::array sets{ReplicatedSet(1), ReplicatedSet(2), ReplicatedSet(3)};
        std::vector<std::pair<std::size_t, std::string>> sent;
        std::set<RevisionId> expected;
        for (RevisionId step = 1; step <= 60; ++step) {
            auto& set = sets.at(random() % 3);
            const auto items = set.all<Confirmation>();
            const auto choice = random() % 4, to = random() % 3;
            if (choice == 0) set.add({}, Confirmation{*expected.insert(step).first});
            if (choice == 1 && !items.empty()) {
                const auto& item = items.at(random() % items.size());
                expected.erase(item.value.revision);
                set.erase(item.id);
            }
            if (choice == 2) sent.emplace_back(to, encode(set.state({}, sets.at(to).version())));
            if (choice != 3 || sent.empty()) continue;
            const auto& [receiver, bytes] = sent.at(random() % sent.size());
            ASSERT_TRUE(sets.at(receiver).merge({}, decode<SetState>(bytes).value())) << "seed " << seed;
        }
        for (const auto& from : sets)
            for (auto& to : sets)
                ASSERT_TRUE(to.merge({}, from.state({})));
        for (const auto& set : sets)
            ASSERT_EQ(values_of(set), expected) << "seed " << seed;
    }
}

TEST(ReplicatedSet, AnItemKeepsItsAgeOnAnotherClock) {
    ReplicatedSet from(1), to(2);
    from.add(Time(100h), Confirmation{1}, make_blob("text"));
    ASSERT_TRUE(to.merge(Time(5s), from.state(Time(100h + 2s))));
    EXPECT_EQ(to.all<Confirmation>().at(0).added, Time(3s));
    EXPECT_EQ(to.all<Confirmation>().at(0).blob->text, "text");
}

TEST(ReplicatedSet, AStateWithoutAPayloadThatIsNeededChangesNothing) {
    ReplicatedSet from(1), to(2);
    from.add({}, Confirmation{1});
    EXPECT_FALSE(to.merge({}, from.state({}, from.version())));
    EXPECT_TRUE(to.version().empty());
}

TEST(ReplicatedSet, ItPassesOnTheKindsAndMembersOfALaterVersion) {
    const SetState later{{{7, 2}},
                         {{{7, 1}, Payload{200, {}, "unknown", nullptr}},
                          {{7, 2},
                           Payload{static_cast<std::uint8_t>(Kind::confirmation),
                                   {},
                                   encode(Confirmation{5}) + bytes_field(900, "more"),
                                   nullptr}}}};
    ReplicatedSet set(1);
    ASSERT_TRUE(set.merge({}, later));
    EXPECT_EQ(values_of(set), std::set<RevisionId>{5});
    EXPECT_EQ(encode(set.state({})), encode(later));
}

}  // namespace
}  // namespace lvs::cluster
