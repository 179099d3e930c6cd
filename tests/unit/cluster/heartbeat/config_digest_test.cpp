// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/heartbeat/config_digest.hpp"

#include <gtest/gtest.h>

#include <map>

namespace lvs::heartbeat {
namespace {

using Where = Difference::Where;
using Texts = std::map<std::pair<std::string, std::string_view>, std::string>;

ConfigDigest digest_of(const Texts& settings) {
    ConfigDigest out;
    for (const auto& [name, text] : settings)
        out.add(name.first, name.second, text);
    out.finish();
    return out;
}

// As the channel does it: every step is a question and an answer.
std::optional<Difference> search(const ConfigDigest& ours, const ConfigDigest& theirs, int* steps = nullptr) {
    Branch branch;
    for (int step = 1; step <= 18; ++step) {
        const auto next = ours.compare(branch, theirs.sums(branch));
        if (steps != nullptr) *steps = step;
        if (const auto* found = std::get_if<Difference>(&next)) return *found;
        if (std::holds_alternative<std::monostate>(next)) return std::nullopt;
        branch = std::get<Branch>(next);
    }
    ADD_FAILURE() << "the search does not end";
    return std::nullopt;
}

Texts large(int services) {
    Texts out;
    for (int i = 0; i < services; ++i) {
        const auto name = "service s" + std::to_string(i);
        out[{name, ""}] = "";
        for (const std::string_view key : {"address", "scheduler", "servers", "weight"})
            out[{name, key}] = "value";
    }
    return out;
}

TEST(ConfigDigest, EqualSettingsHaveEqualHashesInAnyOrder) {
    ConfigDigest one, other;
    one.add("service www", "weight", "1");
    one.add("service www", "weight", "2");
    one.add("router web", "vrid", "51");
    other.add("router web", "vrid", "51");
    other.add("service www", "weight", "2");
    other.add("service www", "weight", "1");
    one.finish();
    other.finish();
    EXPECT_EQ(one.hash(), other.hash());
    EXPECT_FALSE(search(one, other));
    ConfigDigest empty;
    empty.finish();
    EXPECT_NE(empty.hash(), 0U) << "0 means that a director does not know its hash";
}

// Two versions of lvsd must come to the same hash, so it can never change.
TEST(ConfigDigest, TheHashIsTheSameInEveryVersion) {
    EXPECT_EQ(hash_of(""), 0xf52a15e9a9b5e89bU);
    EXPECT_EQ(hash_of("weight"), 0xcdf48d121f94c035U);
}

TEST(ConfigDigest, NamesTheSettingThatDiffers) {
    const auto settings = large(2000);
    const auto ours = digest_of(settings);
    for (const int which : {0, 7, 1999}) {
        auto changed = settings;
        const auto service = "service s" + std::to_string(which);
        changed[{service, "weight"}] = "other";
        int steps = 0;
        EXPECT_EQ(search(ours, digest_of(changed), &steps), (Difference{{service, "weight"}, Where::both}));
        EXPECT_LE(steps, 16);
    }
}

TEST(ConfigDigest, AnObjectThatOnlyOneHasIsNamedAsAWhole) {
    const auto settings = large(500);
    auto more = settings;
    more[{"service new", ""}] = "";
    more[{"service new", "address"}] = "192.0.2.1:80";
    const auto small = digest_of(settings), big = digest_of(more);
    EXPECT_EQ(search(small, big), (Difference{{"service new", ""}, Where::there}));
    EXPECT_EQ(search(big, small), (Difference{{"service new", ""}, Where::here}));
    const ConfigDigest nothing = digest_of({});
    EXPECT_EQ(search(nothing, big)->where, Where::there);
    EXPECT_EQ(search(big, nothing)->where, Where::here);
}

TEST(ConfigDigest, AKeyThatOnlyOneHasIsADifference) {
    const auto settings = large(500);
    auto more = settings;
    more[{"service s9", "persistence"}] = "5m";
    const auto found = search(digest_of(settings), digest_of(more));
    EXPECT_EQ(found, (Difference{{"service s9", "persistence"}, Where::there}));
}

// An answer can hold anything; the search ends all the same.
TEST(ConfigDigest, SumsOfAnotherWorldEndTheSearch) {
    const auto ours = digest_of(large(100));
    Sums wrong;
    for (auto& sum : wrong.below)
        sum = {.count = 1000, .hash = 1};
    wrong.first = {"service x", "y"};
    Branch branch;
    int steps = 0;
    for (;; ++steps) {
        const auto next = ours.compare(branch, wrong);
        if (!std::holds_alternative<Branch>(next)) break;
        branch = std::get<Branch>(next);
        ASSERT_LE(branch.digits, 16);
    }
    EXPECT_LE(steps, 16);
}

TEST(ConfigDigest, AHashForABranchWithoutSettingsNamesNoneOfOurs) {
    const auto ours = digest_of(large(1));
    for (std::size_t digit = 0; digit < 16; ++digit) {
        auto wrong = ours.sums({});
        if (wrong.below.at(digit).count != 0) continue;
        wrong.below.at(digit).hash = 1;
        EXPECT_FALSE(std::holds_alternative<Difference>(ours.compare({}, wrong))) << digit;
    }
}

}  // namespace
}  // namespace lvs::heartbeat
