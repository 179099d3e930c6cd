// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/io/change_backlog.hpp"

#include <gtest/gtest.h>

namespace lvs::director {
namespace {

using namespace std::chrono_literals;

engine::Changes many(std::size_t count) {
    engine::Changes out;
    for (std::size_t i = 0; i < count; ++i)
        out.emplace_back(engine::ServiceChanged{.service = std::to_string(i), .reason = ""});
    return out;
}

TEST(ChangeBacklog, TellsAFewAtOnceAndTheRestInLaterTurns) {
    asio::io_context loop;
    std::vector<Time> told;
    ChangeBacklog backlog(loop, [&](const events::Event&, Time when) { told.push_back(when); });
    backlog.add(Time(1s), many(ChangeBacklog::kAtOnce + 20));
    EXPECT_EQ(told.size(), ChangeBacklog::kAtOnce);
    backlog.add(Time(2s), many(1));
    EXPECT_EQ(told.size(), ChangeBacklog::kAtOnce) << "later changes wait for the earlier ones";
    EXPECT_EQ(loop.run_one(), 1U);
    EXPECT_EQ(told.size(), ChangeBacklog::kAtOnce + ChangeBacklog::kInATurn);
    loop.run();
    ASSERT_EQ(told.size(), ChangeBacklog::kAtOnce + 21);
    EXPECT_EQ(told.at(told.size() - 2), Time(1s)) << "with the time it happened";
    EXPECT_EQ(told.back(), Time(2s));
}

TEST(ChangeBacklog, AtTheEndNothingIsLeft) {
    asio::io_context loop;
    std::size_t told = 0;
    ChangeBacklog backlog(loop, [&](const events::Event&, Time) { ++told; });
    backlog.add(Time(1s), many(1000));
    backlog.emit_all();
    EXPECT_EQ(told, 1000U);
    loop.run();
    EXPECT_EQ(told, 1000U);
}

}  // namespace
}  // namespace lvs::director
