// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/dbus/call_queue.hpp"

#include <gtest/gtest.h>

#include <map>
#include <random>
#include <vector>

namespace lvs::dbus {
namespace {

struct ServedCall {
    CallQueue::User user;
    int number = 0;  // in the order of arrival
    Time begin{};
    Duration cost{};
};

constexpr uid_t kFloodUsers = 8;
constexpr int kFloodCalls = 200;

// Root and seven users without rights queue calls that cost from a microsecond to half a second.
std::vector<ServedCall> serve_random_flood(unsigned seed) {
    std::mt19937 random(seed);
    std::vector<ServedCall> served;
    CallQueue queue;
    Time now{};

    for (int number = 0; number < kFloodCalls; ++number) {
        const auto id = static_cast<uid_t>(random() % kFloodUsers);
        const CallQueue::User user{.id = id, .is_admin = id == 0};
        const Duration cost = std::chrono::microseconds(1 << (random() % 20));
        queue.add(user, [&, user, number, cost] { served.push_back({user, number, now, cost}); });
    }

    while (const auto deadline = queue.deadline()) {
        EXPECT_FALSE(queue.take(*deadline - Duration(1)));
        now = *deadline;
        queue.take(now)();
        queue.on_served(now + served.back().cost, served.back().cost);
    }
    return served;
}

TEST(CallQueue, NoFloodTakesMoreThanItsShare) {
    for (unsigned seed = 0; seed < 50; ++seed) {
        Duration all{};
        Duration unprivileged{};
        for (const auto& call : serve_random_flood(seed)) {
            const auto elapsed = call.begin - Time{};
            ASSERT_LE(2 * all, elapsed) << "seed " << seed;
            all += call.cost;

            if (call.user.is_admin) continue;
            ASSERT_LE(4 * unprivileged, elapsed) << "seed " << seed;
            unprivileged += call.cost;
        }
    }
}

TEST(CallQueue, EveryUserIsServedInOrderAndWaitsForAtMostOneCallOfEachReader) {
    for (unsigned seed = 0; seed < 50; ++seed) {
        const auto served = serve_random_flood(seed);
        ASSERT_EQ(std::ssize(served), kFloodCalls);

        std::map<uid_t, int> last_number;
        std::map<uid_t, uid_t> overtaken;
        for (const auto& call : served) {
            ASSERT_GE(call.number, last_number[call.user.id]) << "seed " << seed;
            ASSERT_LT(overtaken[call.user.id], kFloodUsers) << "seed " << seed;

            for (uid_t id = 0; id < kFloodUsers; ++id)
                overtaken[id] += call.user.is_admin ? 0 : 1;
            overtaken[call.user.id] = 0;
            last_number[call.user.id] = call.number;
        }
    }
}

TEST(CallQueue, InALateLoopRootGetsEverySecondTurn) {
    CallQueue queue;
    std::vector<uid_t> order;
    for (const uid_t id : {1U, 2U, 3U, 0U, 0U})
        queue.add({.id = id, .is_admin = id == 0}, [&order, id] { order.push_back(id); });

    while (const auto call = queue.take(Time::max())) {
        call();
        queue.on_served(Time{}, Duration{});
    }
    EXPECT_EQ(order, (std::vector<uid_t>{0, 1, 0, 2, 3}));
}

}  // namespace
}  // namespace lvs::dbus
