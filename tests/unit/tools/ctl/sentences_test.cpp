// SPDX-License-Identifier: GPL-2.0-or-later
//
// Nothing reads a sentence: random states get the same alerts and findings when each sentence is replaced by its hash.
// The sentences are made of the string literals of the code under test, so they contain whatever it could search for.
// tests/netns/status/test_sentences.py does the same to the answers of a real lvsd.
#include <fmt/core.h>
#include <gtest/gtest.h>

#include <fstream>
#include <set>

#include "lvsd/base/hash.hpp"
#include "lvsd/status/alerts.hpp"
#include "lvsd/tools/ctl/doctor/doctor.hpp"
#include "tests/unit/status/generated.hpp"
#include "tests/unit/status/sample.hpp"

namespace lvs::ctl {
namespace {

std::vector<std::string> string_literals() {
    std::set<std::string> out;
    for (const auto* name :
         {"status/alerts.cpp", "status/problems.cpp", "status/overview.cpp", "tools/ctl/doctor/doctor.cpp"}) {
        std::ifstream file(std::string(LVSD_SOURCES "/") + name);
        EXPECT_TRUE(file) << name;
        for (std::string code, literal; std::getline(file, code, '"') && std::getline(file, literal, '"');)
            if (!literal.empty()) out.insert(literal);
    }
    return {out.begin(), out.end()};
}

// The kinds of the alerts, and then those of the findings. The exit status of `lvsctl doctor` follows from the latter.
std::vector<status::AlertKind> kinds_with(unsigned seed, const std::string& sentence, std::string& advice) {
    const std::vector texts{sentence};
    status::Generator random(seed, texts);
    Facts facts;
    facts.earlier = facts.now = random.make<status::Snapshot>();
    status::Problems problems;
    for (int i = 0; i <= static_cast<int>(status::kLastCause); ++i)
        if (random.below(2) == 0) problems.push_back({static_cast<status::Cause>(i), sentence, "subject"});
    facts.file.warnings = {{sentence, "", "fix it", random.make<status::HostFault>()}};
    facts.now->daemon.config.path.clear();                        // commands quote it
    change_each_server(*facts.now, [&](status::Server& server) {  // the JSON lacks these facts
        server.is_primary = random.below(2) == 0;
        if (random.below(2) == 0) server.obstacle = sentence;
        if (random.below(4) == 0) server.data_loss = sentence;
    });
    sum_up_all(*facts.now, problems);
    std::vector<status::AlertKind> out;
    for (const auto& list : {facts.now->daemon.alerts, diagnose(facts)})
        for (const auto& alert : list) {
            out.push_back(alert.kind);
            advice += alert.command.substr(0, 11) + '\n';  // the rest can quote an interface
        }
    return out;
}

TEST(Sentences, CanBeReplacedByTheirHashes) {
    std::set<status::AlertKind> seen;
    unsigned seed = 0;
    for (const auto& sentence : string_literals())
        for (int round = 0; round < 6; ++round) {
            std::string advice, advice_with_hash;
            const auto kinds = kinds_with(++seed, sentence, advice);
            ASSERT_EQ(kinds_with(seed, fmt::format("{:x}", hash_of(sentence)), advice_with_hash), kinds) << sentence;
            ASSERT_EQ(advice_with_hash, advice) << sentence;
            seen.insert(kinds.begin(), kinds.end());
        }
    // The JSON lacks the fact behind this one.
    seen.insert(status::AlertKind::two_primaries);
    seen.insert(status::AlertKind::peer);  // only the view of the cluster has it
    for (const auto& kind : status::kAlertKinds)
        EXPECT_TRUE(seen.contains(kind.value)) << "no generated state has the alert " << kind.text;
}

}  // namespace
}  // namespace lvs::ctl
