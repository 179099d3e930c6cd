// SPDX-License-Identifier: GPL-2.0-or-later
//
// Runs a CallQueue on the loop, and measures the cost of each call. Private to lvs_dbus. Owner: Published.
#pragma once

#include <utility>

#include "lvsd/api/dbus/call_queue.hpp"
#include "lvsd/api/dbus/io/places.hpp"
#include "lvsd/base/io/timer.hpp"

namespace lvs::dbus {

class CallScheduler {
public:
    explicit CallScheduler(asio::io_context& loop) : timer_(loop) {}

    // Runs `call` in the turn of `caller`, from a handler of its own.
    void add(const Credentials& caller, CallQueue::Call call);

    // Lets the running call go on with `rest` in its user's next turn. Use it only inside a call.
    void add_rest(CallQueue::Call rest) { queue_.add_rest(std::move(rest)); }

    // Drops the calls that wait.
    void stop();

private:
    void arm();
    void serve_next();

    CallQueue queue_;
    Timer timer_;
};

}  // namespace lvs::dbus
