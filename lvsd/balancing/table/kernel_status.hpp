// SPDX-License-Identifier: GPL-2.0-or-later
//
// The kernel's IPVS as the reconciler reports it: its state for the snapshot, durations for the metrics, events to
// emit. Pure.
#pragma once

#include <optional>
#include <set>
#include <vector>

#include "ipvs/event.hpp"
#include "lvsd/api/metrics/metrics.hpp"
#include "lvsd/status/events.hpp"
#include "lvsd/status/snapshot/event_of.hpp"
#include "lvsd/status/status.hpp"

namespace lvs::director {

// Whether the event proves that IPVS is available. The reconciler causes such an event in every interval.
[[nodiscard]] bool shows_ipvs(const ipvs::ReconcileEvent& event);

// Whether the event only reports a read or a query, without a change.
[[nodiscard]] bool is_read_only(const ipvs::ReconcileEvent& event);

// Decides whether another program keeps changing our entries. That begins with the second repair within ten minutes. It
// ends after two minutes without a repair, or after two comparisons of the table if they take longer.
class RepeatedDrift {
public:
    // Records a repair of the table. An event without repairs is ignored.
    // `interval`: the time between two comparisons of the table.
    void on_drift(const ipvs::Drifted& drifted, Time now, Duration interval);

    // The first command of the last repair, as text. Empty: there is no repeated drift at `now`.
    [[nodiscard]] std::string last_repair(Time now) const { return now < ends_ ? repair_ : ""; }

private:
    std::optional<Time> last_;
    Time ends_ = Time::min();
    std::string repair_;
};

class KernelStatus {
public:
    // Updates the status and `stats`, and returns the events to emit. An error that repeats gives an event only once.
    [[nodiscard]] std::vector<events::Event> on_event(const ipvs::ReconcileEvent& event, status::WallTime now,
                                                      const ViaLabel& via_of, metrics::Stats& stats);

    // Whether to query the module's version after this event: it is not known yet, or IPVS has failed since.
    [[nodiscard]] bool wants_version(const ipvs::ReconcileEvent& event) const;

    // Records the module as "lvsd" or "stock", and its version. The kernel packs that as 0x010201 for 1.2.1.
    void on_version(bool is_ours, std::uint32_t version);

    // Takes the module's counters. Returns an event if connections were refused since the last one, at most one in
    // ten minutes.
    [[nodiscard]] std::optional<events::Event> on_limits(const ipvs::Limits& limits, Time now, status::WallTime wall);

    // Call this when lvsctl shows the counters. Returns true if it is time to read them again, and then counts that
    // read as begun. It returns false while IPVS fails.
    [[nodiscard]] bool begin_counting(Time now);

    // Returns whether IPVS fails because the kernel does not have it.
    [[nodiscard]] bool lacks_ipvs() const { return has_failed() && lacks_ipvs_; }

    // Returns whether the reconciler has reported a failure, and no recovery since.
    [[nodiscard]] bool has_failed() const { return !status_.last_error.empty(); }

    [[nodiscard]] const status::IpvsStatus& status() const { return status_; }

private:
    [[nodiscard]] std::vector<events::Event> unreported(std::vector<events::Event> problems);

    std::set<std::string> reported_errors_;
    Time counting_at_{};
    Duration reading_takes_{};
    status::IpvsStatus status_;
    bool lacks_ipvs_ = false;
    std::optional<std::uint64_t> reported_refused_;  // limit.refused at the last event; absent: not read yet
    std::optional<Time> reported_at_;
};

}  // namespace lvs::director
