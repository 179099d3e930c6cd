// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/watchdog.hpp"

namespace lvs::director {
namespace {

constexpr auto kProbeInterval = std::chrono::milliseconds(500);

}  // namespace

void Watchdog::start() {
    answer_watchdog();
    measure_delay();
}

void Watchdog::stop() {
    watchdog_.cancel();
    probe_.cancel();
}

void Watchdog::answer_watchdog() {
    const auto interval = ServiceManager::watchdog_interval();
    if (!interval) return;
    manager_.keep_alive();
    watchdog_.start(*interval, [this] { answer_watchdog(); });
}

// A late timer shows that the loop or the machine was busy.
void Watchdog::measure_delay() {
    const auto due = monotonic_now() + kProbeInterval;
    probe_.start(kProbeInterval, [this, due] {
        delay_.observe(monotonic_now() - due);
        measure_delay();
    });
}

}  // namespace lvs::director
