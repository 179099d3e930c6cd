// SPDX-License-Identifier: GPL-2.0-or-later
//
// Keeps the view of the cluster (lvsd/status/cluster_view.hpp) up to date, and sends this director's reports. A reader
// on one director makes all of them read their counters. A report that arrives needs no new snapshot, so it causes no
// report in turn.
//
// Owner: OperatorDriver. Thread: the loop.
#pragma once

#include <functional>
#include <vector>

#include "lvsd/api/effects.hpp"
#include "lvsd/api/io/status_publisher.hpp"
#include "lvsd/status/cluster_view.hpp"

namespace lvs::director {

class ViewPublisher {
public:
    struct Callbacks {
        std::function<void(StatusPublisher::Snapshot)> show;    // gets each new view
        std::function<void(status::MemberReport)> send;         // to all members
        std::function<void(const status::Selection&)> refresh;  // takes a snapshot with new counters for these services
    };
    ViewPublisher(asio::io_context& loop, Callbacks callbacks) : timer_(loop), callbacks_(std::move(callbacks)) {}

    // Takes a new snapshot of this director. It must not be null.
    void on_snapshot(StatusPublisher::Snapshot own);

    // Asks the members for new figures of these services, with the next report.
    void on_reader(const status::Selection& wanted);

    void on_report(ReportArrived arrived);

    // Cancels the report that is scheduled.
    void stop() { timer_.cancel(); }

    [[nodiscard]] const StatusPublisher::Snapshot& shown() const { return shown_; }  // null: nothing yet
    [[nodiscard]] const status::ClusterView& view() const { return view_; }

private:
    void refresh(const std::vector<status::Selection>& wanted);
    void show();
    void send();

    Timer timer_;
    Callbacks callbacks_;
    status::ClusterView view_;
    StatusPublisher::Snapshot own_, shown_;
    std::vector<status::Selection> wanted_;  // since the last report
    Time next_report_{};
    Time rests_until_{};  // until then, the readers of the members get no new counters
};

}  // namespace lvs::director
