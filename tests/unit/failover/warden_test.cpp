// SPDX-License-Identifier: GPL-2.0-or-later
//
// Two wardens with the same handoff, in a network namespace of their own.
#include <gtest/gtest.h>

#include <thread>

#include "lvsd/config/config.hpp"
#include "lvsd/failover/warden/io/interim_vrrp.hpp"
#include "tests/unit/rights.hpp"

namespace lvs::warden {
namespace {

// An lvsd has died after it gave the handoff to its own warden, and before the former warden has yielded.
void take_over_from_two_wardens() {
    constexpr pid_t kDead = 1;
    const auto routers =
        config::parse("[virtual_router.r]\ninterface = 'eth0'\nvrid = 51\naddresses = ['192.0.2.10/24']\n", "file", {});
    HandoffStore dead, next;
    ASSERT_TRUE(dead.open("socket"));
    const auto handoff = dead.make_handoff(routers.config.value(), {}, "");
    InterimVrrp former, own;
    for (auto* each : {&former, &own})
        send_handoff(handoff.value(), [each](auto kind, auto fds) { each->take(kind, std::move(fds)); });
    former.begin(std::chrono::seconds(30), kDead);
    std::thread waits([&] { own.begin(std::chrono::seconds(30), kDead); });
    std::thread serves([&] {
        while (former.is_active())
            former.serve(std::chrono::milliseconds(50));
    });
    EXPECT_TRUE(next.open("socket") && next.is_pending());
    next.take_over();
    serves.join();
    waits.join();
    EXPECT_FALSE(own.is_active());
    EXPECT_TRUE(vrrp::clear_leftovers()) << "the next lvsd can start its routers";
}

TEST(Warden, ASecondOneLeavesTheRoutersToTheNextLvsd) {
    LVS_NEEDS(rights::may_enter_network_namespace());
    const auto in_namespace = [] {
        if (!rights::enter_network_namespace()) ::_exit(2);
        take_over_from_two_wardens();
        ::_exit(testing::Test::HasFailure() ? 1 : 0);
    };
    EXPECT_EXIT(in_namespace(), testing::ExitedWithCode(0), "");
}

}  // namespace
}  // namespace lvs::warden
