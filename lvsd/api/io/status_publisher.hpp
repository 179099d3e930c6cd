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

    // Call this after a change. Returns the delay until the next snapshot, or nothing if one with this or a shorter
    // delay is scheduled already. The delay is kFirst if the first snapshot `waits_for_kernel` to get its table,
    // kApplying if `is_applying`, and otherwise kSoon.
    [[nodiscard]] std::optional<Duration> on_change(bool waits_for_kernel, bool is_applying = false);

    // Call this when a snapshot is complete. It stays fresh for five times the processor time that it `took`. So a
    // small one is rebuilt for almost every caller, and a large one serves many calls.
    void on_shown(Time now, Duration took = {});

    [[nodiscard]] bool is_fresh(Time now) const { return now < fresh_until_; }
    void expire() { fresh_until_ = {}; }  // the last snapshot is stale now

private:
    enum class Planned : std::uint8_t { no, first, applying, soon };
    Planned planned_ = Planned::no;
    bool has_shown_ = false;
    Time fresh_until_{};
};

class StatusPublisher {
public:
    using Snapshot = std::shared_ptr<const status::Snapshot>;
    enum class Cause : std::uint8_t { change, request };
    // Builds a snapshot and publishes it. After a change it may return null: nobody needs one yet.
    using Show = std::function<Snapshot(Cause)>;
    StatusPublisher(asio::io_context& loop, Show show);

    // Schedules show() after the delay that PublishTimes::on_change() chooses.
    void on_change(bool waits_for_kernel, bool is_applying);

    // Calls the Show function now, and cancels a scheduled call. If that returns null, shown() stays but is stale.
    void show(Cause cause);

    // Makes is_fresh() false until the next snapshot.
    void expire() { times_.expire(); }

    // Returns whether shown() may still answer a caller: it is younger than five times its cost, and has not expired.
    [[nodiscard]] bool is_fresh() const;

    // Returns whether the graphs need a new snapshot, even if nothing changes and nobody asks. They do 10 s after the
    // last show(), or after 1,000 times the cost of a snapshot if that is longer.
    [[nodiscard]] bool is_old() const;

    [[nodiscard]] const Snapshot& shown() const { return shown_; }  // null: nothing yet

    // Cancels the scheduled show(), if there is one.
    void stop() { timer_.cancel(); }

private:
    Timer timer_;
    Show show_;
    PublishTimes times_;
    Duration took_{};  // processor time to build the last snapshot
    Time built_{};
    Snapshot shown_;
};

// Returns the line for `systemctl status`, such as "Master of 1/2 virtual routers, 3/4 servers up in 2 services".
// Faults of the self-check, of IPVS and of the configuration follow it.
[[nodiscard]] std::string status_line(const status::Snapshot& snapshot);

}  // namespace lvs::director
