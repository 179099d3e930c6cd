// SPDX-License-Identifier: GPL-2.0-or-later
//
// When the state is shown: soon after a change, and at once to those who ask. Private to lvs_app. Thread: the loop.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "lvsd/runtime/asio.hpp"
#include "lvsd/state/state.hpp"

namespace lvs::app {

// Decides when. Pure.
class ShowTimes {
public:
    static constexpr Duration kSoon = std::chrono::milliseconds(20);  // a burst of changes is shown once
    static constexpr Duration kFirst = std::chrono::seconds(5);       // at the start the kernel's table comes first
    static constexpr Duration kFreshFor = std::chrono::milliseconds(100);  // who asks again sooner gets the same

    // Something changed: show it after this time. Absent: an earlier change is about to be shown, this one with it.
    // `waits_for_kernel`: the kernel's table is not written yet.
    [[nodiscard]] std::optional<Duration> on_change(bool waits_for_kernel);
    // A snapshot is fresh for ten times as long as it took, but at most kFreshFor. So a small one is never out of date.
    void on_shown(Time now, Duration took = kFreshFor);
    [[nodiscard]] bool is_fresh(Time now) const { return now < fresh_until_; }
    void expire() { fresh_until_ = {}; }  // what was shown is not fresh any more

private:
    enum class Planned : std::uint8_t { no, first, soon };
    Planned planned_ = Planned::no;
    bool has_shown_ = false;
    Time fresh_until_{};
};

class Display {
public:
    using Snapshot = std::shared_ptr<const state::Snapshot>;
    using Show = std::function<Snapshot()>;  // makes a snapshot and hands it to all who show it
    Display(asio::io_context& loop, Show show);

    void on_change(bool waits_for_kernel);
    void show();
    void expire() { times_.expire(); }
    [[nodiscard]] bool is_fresh() const;
    [[nodiscard]] const Snapshot& shown() const { return shown_; }  // null: nothing yet
    void stop() { timer_.cancel(); }

private:
    asio::steady_timer timer_;
    Show show_;
    ShowTimes times_;
    Duration took_{};  // the last snapshot
    Snapshot shown_;
};

// The line in `systemctl status`.
[[nodiscard]] std::string status_line(const state::Snapshot& snapshot);

}  // namespace lvs::app
