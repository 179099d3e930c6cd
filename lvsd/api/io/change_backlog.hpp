// SPDX-License-Identifier: GPL-2.0-or-later
//
// Changes of servers and services that wait to become events. A few changes become events at once. If thousands of
// services start together, the kernel's table has priority: most events follow in later turns of the loop, each with
// the time of its change. Thread: the loop.
#pragma once

#include <deque>
#include <functional>
#include <utility>

#include "lvsd/balancing/engine/engine.hpp"
#include "lvsd/base/io/asio.hpp"
#include "lvsd/status/events.hpp"

namespace lvs::director {

class ChangeBacklog {
public:
    static constexpr std::size_t kAtOnce = 64;
    static constexpr std::size_t kInATurn = 8;

    using Emit = std::function<void(events::Event, Time)>;
    ChangeBacklog(asio::io_context& loop, Emit emit) : loop_(loop), emit_(std::move(emit)) {}

    // Queues the changes with the time `now`. If none waited before, it emits up to kAtOnce of them before it returns.
    // The others follow in their order, kInATurn in each turn of the loop.
    void add(Time now, const engine::Changes& changes);

    // Emits all waiting changes before it returns.
    void emit_all() { emit_some(changes_.size()); }

private:
    void emit_some(std::size_t max);

    asio::io_context& loop_;
    Emit emit_;
    std::deque<std::pair<engine::Change, Time>> changes_;  // in order
};

}  // namespace lvs::director
