// SPDX-License-Identifier: GPL-2.0-or-later
//
// Decides when to publish a state snapshot: soon after a change, and at once when a caller asks.
// Thread: the loop.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "lvsd/base/io/timer.hpp"
#include "lvsd/status/status.hpp"

namespace lvs::director {

// The timing rules. Pure.
class PublishTimes {
public:
    static constexpr Duration kSoon = std::chrono::milliseconds(20);  // a burst of changes is shown once
    static constexpr Duration kFirst = std::chrono::seconds(5);       // at the start the kernel's table comes first
    static constexpr Duration kApplying = std::chrono::milliseconds(250);  // other directors wait for this one
    static constexpr int kRest = 5;

    // Call this after a change. Returns the delay until the next snapshot, or nothing if one with this or a shorter
    // delay is scheduled already. The delay is kFirst if the first snapshot `waits_for_kernel` to get its table,
    // kApplying if `is_applying`, and otherwise kSoon. In a burst it is at least kRest times the cost of the last one.
    [[nodiscard]] std::optional<Duration> on_change(Time now, bool waits_for_kernel, bool is_applying = false);

    // Call this when a snapshot is complete. `took` is its processor time.
    void on_shown(Time now, Duration took = {});

private:
    enum class Planned : std::uint8_t { no, first, applying, soon };
    Planned planned_ = Planned::no;
    bool has_shown_ = false;
    Time rests_until_{};
};

class StatusPublisher {
public:
    using Snapshot = std::shared_ptr<const status::Snapshot>;
    using Wanted = std::optional<status::Selection>;      // the services that a reader waits for; absent: nobody waits
    using Show = std::function<Snapshot(const Wanted&)>;  // builds a snapshot and publishes it
    StatusPublisher(asio::io_context& loop, Show show);

    // Schedules show() after the delay that PublishTimes::on_change() chooses.
    void on_change(bool waits_for_kernel, bool is_applying);

    // Calls the Show function now, and cancels a scheduled call.
    void show(const Wanted& wanted);

    [[nodiscard]] const Snapshot& shown() const { return shown_; }  // null: nothing yet

    // Cancels the scheduled show(), if there is one.
    void stop() { timer_.cancel(); }

private:
    Timer timer_;
    Show show_;
    PublishTimes times_;
    Snapshot shown_;
};

// Returns the line for `systemctl status`, such as "Master of 1/2 virtual routers, 3/4 servers up in 2 services".
// Faults of the self-check, of IPVS and of the configuration follow it.
[[nodiscard]] std::string status_line(const status::Snapshot& snapshot);

}  // namespace lvs::director
