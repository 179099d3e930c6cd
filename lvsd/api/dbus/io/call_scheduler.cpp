// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/dbus/io/call_scheduler.hpp"

#include <utility>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/cpu_time.hpp"

namespace lvs::dbus {

void CallScheduler::add(const Credentials& caller, CallQueue::Call call) {
    const auto armed_for = queue_.deadline();
    queue_.add({.id = caller.user, .is_admin = caller.is_admin()}, std::move(call));
    if (queue_.deadline() != armed_for) arm();
}

void CallScheduler::stop() {
    queue_ = CallQueue();
    timer_.cancel();
}

void CallScheduler::arm() {
    const auto deadline = queue_.deadline();
    if (!deadline) return;

    timer_.start(*deadline - monotonic_now(), [this] { serve_next(); });
}

void CallScheduler::serve_next() {
    if (const auto call = queue_.take(monotonic_now())) {
        const auto before = thread_cpu_time();
        call();
        queue_.on_served(monotonic_now(), thread_cpu_time() - before);
    }
    arm();
}

}  // namespace lvs::dbus
