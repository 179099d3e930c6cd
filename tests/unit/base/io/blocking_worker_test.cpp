// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/io/blocking_worker.hpp"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <semaphore>
#include <thread>
#include <vector>

namespace lvs {
namespace {

using namespace std::chrono_literals;

TEST(BlockingWorker, CallsRunInOrderElsewhereAndTellTheLoop) {
    asio::io_context loop;
    BlockingWorker worker(loop);
    std::vector<int> told;
    for (int i = 0; i < 100; ++i)
        worker.run([i] { return std::pair(i, std::this_thread::get_id()); },
                   [&told](const std::pair<int, std::thread::id>& result) {
                       EXPECT_NE(result.second, std::this_thread::get_id());
                       told.push_back(result.first);
                   });
    ASSERT_TRUE(worker.wait(20s));
    EXPECT_TRUE(told.empty()) << "before the loop runs";
    loop.run();
    ASSERT_EQ(told.size(), 100U);
    EXPECT_TRUE(std::ranges::is_sorted(told));
}

TEST(BlockingWorker, ACallThatHangsHoldsUpNeitherTheLoopNorTheEnd) {
    asio::io_context loop;
    const auto begun = std::make_shared<std::binary_semaphore>(0);
    const auto release = std::make_shared<std::binary_semaphore>(0);
    const auto done = std::make_shared<std::atomic<int>>(0);
    std::optional<BlockingWorker> worker(std::in_place, loop);
    for (int i = 0; i < 2; ++i)
        worker->run(
            [begun, release, done] {
                begun->release();
                release->acquire();
                return ++*done;
            },
            [](int) { ADD_FAILURE() << "the owner is gone"; });
    begun->acquire();
    EXPECT_FALSE(worker->wait(10ms));
    loop.run();
    worker.reset();
    release->release();
    const auto limit = std::chrono::steady_clock::now() + 20s;
    while (*done == 0 && std::chrono::steady_clock::now() < limit)
        std::this_thread::yield();
    loop.restart();
    loop.run();
    EXPECT_EQ(*done, 1) << "what waited is forgotten";
}

}  // namespace
}  // namespace lvs
