// SPDX-License-Identifier: GPL-2.0-or-later
//
// The settings that the directors of one cluster compare.
#include <fmt/core.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "tests/unit/config/kinds.hpp"

namespace lvs::config {
namespace {

using Shared = std::set<std::string>;

Shared shared_of(const std::string& text) {
    const auto loaded = parse(text, "f", test::kKinds);
    for (const auto& diagnostic : loaded.diagnostics)
        ADD_FAILURE() << to_string(diagnostic);
    Shared out;
    each_shared_setting(loaded.config.value(), test::kKinds,
                        [&out](std::string_view object, std::string_view key, std::string_view value) {
                            out.insert(fmt::format("{}: {} = {}", object, key, value));
                        });
    return out;
}

// An object that only one of them has.
Shared difference(const Shared& one, const Shared& other) {
    Shared out;
    std::ranges::set_symmetric_difference(one, other, std::inserter(out, out.end()));
    return out;
}

constexpr auto kText = R"(
[virtual_router.web]
interface = "eth0"
vrid = 51
addresses = ["192.0.2.10/24"]
[virtual_service.www]
address = "192.0.2.10:80"
servers = ["10.0.0.1:80", { address = "10.0.0.2:80", weight = 2 }]
check = "tcp"
)";

std::string with(std::string text, const std::string& before, const std::string& after) {
    const auto place = text.find(before);
    EXPECT_NE(place, std::string::npos) << before;
    return text.replace(place, before.size(), after);
}

TEST(SharedSettings, NameWhatDiffers) {
    const auto plain = shared_of(kText);
    EXPECT_TRUE(plain.contains("service www:  = ")) << "the service itself";
    EXPECT_THAT(difference(plain, shared_of(with(kText, "weight = 2", "weight = 3"))),
                testing::ElementsAre("service www: weight = 10.0.0.2:80 2", "service www: weight = 10.0.0.2:80 3"));
    EXPECT_THAT(difference(plain, shared_of(with(kText, "vrid = 51", "vrid = 52"))),
                testing::ElementsAre("router web: vrid = 51", "router web: vrid = 52"));
    EXPECT_THAT(difference(plain, shared_of(with(kText, "\"10.0.0.1:80\", ", ""))),
                testing::ElementsAre("service www: servers = 10.0.0.1:80"));
    EXPECT_FALSE(difference(plain, shared_of(with(kText, "\"tcp\"", "{ kind = \"tcp\", interval = \"9s\" }"))).empty());
}

TEST(SharedSettings, HaveTheHostNamesOfServers) {
    const auto named = with(with(kText, "10.0.0.1:80", "web-1:80"), "check = ", "resolve = \"start\"\ncheck = ");
    EXPECT_TRUE(shared_of(named).contains("service www: servers = web-1:80"));
}

// Two versions of lvsd agree as long as nobody uses what only the later one knows.
TEST(SharedSettings, DefaultsAreNotAmongThem) {
    EXPECT_EQ(shared_of(kText), shared_of(with(kText, "vrid = 51", "vrid = 51\npreempt = true\nversion = 3")));
    EXPECT_EQ(shared_of(kText), shared_of(with(kText, "check = ", "scheduler = \"wlc\"\ncheck = ")));
}

TEST(SharedSettings, WhatEachDirectorHasForItselfIsNotAmongThem) {
    const auto other =
        with(with(kText, "vrid = 51", "vrid = 51\npriority = 150\nsource4 = \"192.0.2.2\""), "eth0", "ens3");
    EXPECT_EQ(shared_of(kText), shared_of(other + "[metrics]\nlisten = \"10.0.0.2:9107\"\n[cluster]\nname = \"b\"\n"));
    EXPECT_EQ(shared_of(kText),
              shared_of(with(kText, "\"tcp\"", "{ kind = \"tcp\", source = \"10.0.0.2\", interface = \"eth1\" }")));
}

}  // namespace
}  // namespace lvs::config
