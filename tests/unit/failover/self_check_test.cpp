// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/trackers/self_check.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/balancing/engine/builder.hpp"
#include "vrrp/vrrp.hpp"

namespace lvs::director {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

model::Config config(model::Forward forward) {
    auto web = engine::service("web", "192.0.2.10:80", {engine::server("10.0.0.1:80", 1, {})});
    web.servers.front().forward = forward;
    auto out = engine::config_of({web});
    out.routers.emplace_back().name = "web";
    return out;
}

Time at(Duration span) {
    return Time{} + 1h + span;
}

const SelfCheck::Inputs kNoIpvs{.ipvs_error = "ipvs: there is no IPVS"};
const SelfCheck::Inputs kNoForwarding{.ipvs_error = {}, .forwards4 = false};

TEST(SelfCheck, TheFirstLookDecidesAtOnce) {
    SelfCheck self_check;
    self_check.configure(config(model::Forward::dr));
    EXPECT_TRUE(self_check.update(at(0s), kNoIpvs));
    EXPECT_THAT(self_check.why(), HasSubstr("there is no IPVS"));
    EXPECT_TRUE(self_check.update(at(1s), {}));
    EXPECT_EQ(self_check.why(), "");
}

TEST(SelfCheck, LaterAFaultHasToLast) {
    SelfCheck self_check;
    self_check.configure(config(model::Forward::dr));
    EXPECT_FALSE(self_check.update(at(0s), {}));
    EXPECT_FALSE(self_check.update(at(1s), kNoIpvs));
    EXPECT_FALSE(self_check.update(at(2s), {}));
    EXPECT_FALSE(self_check.update(at(3s), kNoIpvs));
    EXPECT_FALSE(self_check.update(at(5s), kNoIpvs));
    EXPECT_TRUE(self_check.update(at(6s), kNoIpvs));
    EXPECT_FALSE(self_check.update(at(7s), kNoIpvs)) << "it is known";
}

TEST(SelfCheck, OnlyWhatTheConfigurationNeedsCounts) {
    SelfCheck self_check;
    self_check.configure(config(model::Forward::dr));
    EXPECT_FALSE(self_check.update(at(0s), kNoForwarding)) << "direct routing needs no forwarding";
    self_check.configure(config(model::Forward::nat));
    EXPECT_FALSE(self_check.update(at(1s), kNoForwarding));
    EXPECT_TRUE(self_check.update(at(5s), kNoForwarding));
    EXPECT_THAT(self_check.why(), HasSubstr("ip_forward"));
    self_check.configure({});
    EXPECT_TRUE(self_check.update(at(6s), kNoForwarding)) << "without services nothing is needed";
    auto off = config(model::Forward::nat);
    off.global.track_self_check = false;
    self_check.configure(off);
    EXPECT_FALSE(self_check.update(at(100s), kNoIpvs));
}

TEST(SelfCheck, ChecksThatCannotRunCountWhereThereAreChecks) {
    const SelfCheck::Inputs inputs{.ipvs_error = {}, .checks_run = false};
    auto checked = config(model::Forward::dr);
    SelfCheck without, with;
    without.configure(checked);
    EXPECT_FALSE(without.update(at(0s), inputs));
    checked.services.front().servers.front().checks.push_back({});
    with.configure(checked);
    EXPECT_TRUE(with.update(at(0s), inputs));
    EXPECT_THAT(with.why(), HasSubstr("the health checks cannot run"));
}

TEST(SelfCheck, AFaultOfTheProxyCountsAtOnce) {
    auto proxied = config(model::Forward::nat);
    proxied.services.front().plane = model::HttpPlane{};
    SelfCheck self_check;
    self_check.configure(proxied);
    EXPECT_FALSE(self_check.update(at(0s), kNoIpvs)) << "the proxy needs no IPVS";
    EXPECT_TRUE(self_check.update(at(1s), {.ipvs_error = {}, .proxy_error = "no port"}));
    EXPECT_EQ(self_check.why(), "no port");
    EXPECT_TRUE(self_check.update(at(1s), {}));
}

TEST(Balancing, PositiveWeightsDoNotMakeUpForIt) {
    model::Config config;
    config.routers.emplace_back().track = {{"a", 50}, {"b", -20}};
    EXPECT_EQ(with_balancing(config, true).routers.front().track.back().weight, -96 - 50);
}

TEST(Balancing, APriorityThatIsLowAlreadyGetsAFault) {
    model::Config config;
    config.routers.emplace_back().priority = *Priority::make(vrrp::kMaxPenalizedPriority);
    EXPECT_EQ(with_balancing(config, true).routers.front().track.back().weight, 0);
    EXPECT_TRUE(vrrp::with_penalty({}, *Priority::make(vrrp::kMaxPenalizedPriority)).fault);
    EXPECT_FALSE(vrrp::with_penalty({}, *Priority::make(vrrp::kMaxPenalizedPriority + 1)).fault);
}

TEST(Balancing, PrioritiesKeepTheirOrderAndAreLow) {
    model::Config config;
    for (const int priority : {1, 50, 100, 150, 254, 255}) {
        auto& router = config.routers.emplace_back();
        router.name = "r" + std::to_string(priority);
        router.priority = *Priority::make(priority);
    }
    const auto wanted = with_balancing(config, true);
    int last = 0;
    for (const auto& router : wanted.routers) {
        if (router.priority.value() == 255) {
            EXPECT_TRUE(router.track.empty()) << "the priority of an owner never changes";
            continue;
        }
        ASSERT_EQ(router.track.size(), 1U);
        const int left = router.priority.value() + router.track.front().weight;
        EXPECT_GE(left, std::max(1, last));
        EXPECT_LT(left, 10);
        last = left;
    }
    EXPECT_TRUE(with_balancing(config, false).trackers.empty());
}

}  // namespace
}  // namespace lvs::director
