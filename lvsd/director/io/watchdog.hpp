// SPDX-License-Identifier: GPL-2.0-or-later
//
// Monitors the main loop: sends keep-alives to systemd's watchdog, and measures how late a timer fires. Thread: the
// loop.
#pragma once

#include "lvsd/base/histogram.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/io/timer.hpp"

namespace lvs::director {

class Watchdog {
public:
    Watchdog(asio::io_context& loop, ServiceManager& manager, Histogram& delay)
        : manager_(manager), delay_(delay), watchdog_(loop), probe_(loop) {}

    // Starts both timers. It sends no keep-alives unless systemd has set a watchdog. The delay is measured twice a
    // second.
    void start();

    void stop();

private:
    void answer_watchdog();
    void measure_delay();

    ServiceManager& manager_;
    Histogram& delay_;
    Timer watchdog_;
    Timer probe_;
};

}  // namespace lvs::director
