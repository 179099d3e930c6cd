// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/io/timer.hpp"

#include <gtest/gtest.h>
#include <sys/eventfd.h>

#include <optional>

namespace lvs {
namespace {

// Asio has queued both handlers with success before the first one runs.
TEST(Timer, ACallbackThatIsDueDoesNotRunOnceItIsCancelledOrItsTimerIsGone) {
    asio::io_context loop;
    Timer first(loop);
    Timer cancelled(loop);
    std::optional<Timer> destroyed(loop);
    int calls = 0;

    first.start(std::chrono::seconds(-1), [&] {
        cancelled.cancel();
        destroyed.reset();
    });
    cancelled.start({}, [&calls] { ++calls; });
    destroyed->start({}, [&calls] { ++calls; });
    loop.run();

    EXPECT_EQ(calls, 0);
    EXPECT_FALSE(first.is_pending());
}

TEST(Timer, AFloodOfEventsThatStartItAgainDoesNotStarveIt) {
    asio::io_context loop;
    FdWatch always_readable(loop);
    ASSERT_TRUE(always_readable.open(Fd(::eventfd(1, EFD_CLOEXEC))));
    Timer timer(loop);
    int events = 0;

    std::function<void()> on_event = [&] {
        timer.start({}, [&always_readable] { always_readable.close(); });
        if (++events < 1000) always_readable.await_readable(on_event);
    };
    on_event();
    loop.run();

    EXPECT_LT(events, 1000);
}

TEST(Timer, ANewWaitReplacesThePendingOne) {
    asio::io_context loop;
    Timer timer(loop);
    std::string calls;

    timer.start({}, [&calls] { calls += "first"; });
    timer.start({}, [&calls] { calls += "second"; });
    EXPECT_TRUE(timer.is_pending());
    loop.run();

    EXPECT_EQ(calls, "second");
}

TEST(FdWatch, ACallbackMayDestroyTheWatch) {
    asio::io_context loop;
    std::optional<FdWatch> watch(loop);
    ASSERT_TRUE(watch->open(Fd(eventfd(1, EFD_CLOEXEC))));
    int calls = 0;

    const auto on_ready = [&] {
        ++calls;
        watch.reset();
    };
    watch->await_readable(on_ready);
    watch->await_writable(on_ready);
    loop.run();

    EXPECT_EQ(calls, 1);
}

}  // namespace
}  // namespace lvs
